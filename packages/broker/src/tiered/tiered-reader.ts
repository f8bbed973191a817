import { copyReadResult, type ReadOptions, type ReadResult } from "@ottla/log";
import type { pb } from "@ottla/protocol";
import { abortedWithin, DamagedObjectError, extentsFrom, readManifest } from "@ottla/remote";
import { BoundedMap } from "@ottla/host";
import type { ClientWarnings } from "../client-warnings.ts";
import type { Replica } from "../partition/replica.ts";
import type { BlobCache, Download } from "./blob-cache.ts";
import { withConfirmedLoss } from "./confirmed-loss.ts";
import { DownloadPendingError, RemoteReadError } from "../partition/reading/download-errors.ts";
import { Span } from "./span.ts";

/** How far a consumer's downloads are ahead of it. Small extents, as quiet partitions have them, are limited by their number. */
const AHEAD_BYTES = 32 * 1024 * 1024;
const AHEAD_EXTENTS = 32;
/** Limit on the offsets of one partition for which readers wait, and on those whose failure is remembered. */
const OFFSETS_MAX = 16;
const RETRY_MS = 1000;
const RETRY_DAMAGED_MS = 10_000;

/** The result of a read from a partition. */
export interface PartitionRead extends ReadResult {
  /** Set if the records are from tiered storage: the aborted transactions among them, which the local log no longer knows. */
  readonly aborted?: readonly pb.AbortedRange[];
}

export interface ReaderComponents {
  readonly cache: BlobCache;
  readonly warnings: ClientWarnings;
  readonly counts: { readBytes: number };
}

interface Load {
  readonly ended: Promise<void>;
  readonly startedMs: number;
}

/** Reads a partition's records below its local start offset, for one leader epoch (B8). No read waits for the object store. */
export class TieredReader {
  readonly #replica: Replica;
  readonly #components: ReaderComponents;
  readonly #onLost: (offsets: pb.OffsetRange) => void;
  /** A span leaves with its blob's eviction. */
  readonly #spans = new Set<Span>();
  /** The last range without records that a reader has met. */
  #gap: Span | null = null;
  /** Both by the offset that a reader wants. */
  readonly #loads = new Map<number, Load>();
  readonly #failures = new BoundedMap<number, { readonly error: RemoteReadError; readonly retryMs: number }>(OFFSETS_MAX);
  #isReadingAhead = false;

  /** @param onLost called with offsets whose object is missing or damaged */
  constructor(replica: Replica, components: ReaderComponents, onLost: (offsets: pb.OffsetRange) => void) {
    this.#onLost = onLost;
    this.#replica = replica;
    this.#components = components;
  }

  /** Returns what has been downloaded from `from` on. With a `maxBytes` of 1 the read is a lookup, after which nothing is read ahead.
   * @throws DownloadPendingError, RemoteReadError */
  read({ from, until, maxBytes, maxBatchBytes = Infinity }: ReadOptions): PartitionRead {
    const { cache, counts } = this.#components;
    const isLookup = maxBytes <= 1;
    const parts: Uint8Array[] = [];
    const aborted = new Map<number, pb.AbortedRange>();
    let [bytes, at] = [0, from];
    while (at < until && bytes < maxBytes) {
      const span = this.#spanAt(at);
      if (span?.content) cache.touch(span.content.blob);
      if (span?.isReady !== true) {
        if (at === from) throw this.#miss(from);
        break;
      }
      const { bytes: part, nextOffset } = span.slice(at, until, maxBytes - bytes);
      if (bytes > 0 && bytes + part.length > maxBytes) break;
      // This comes before the extent is released, so that the read that follows with more memory still finds it.
      if (part.length > maxBatchBytes) return { parts: [], bytes: 0, nextOffset: from, withheldBytes: part.length };
      parts.push(part);
      bytes += part.length;
      if (span.content !== null) {
        for (const each of span.content.aborted)
          if (each.firstOffset < nextOffset && each.endOffset >= at) aborted.set(each.endOffset, each);
        if (nextOffset >= span.until || (isLookup && !span.hasReadAhead)) cache.release(span.content.blob);
      }
      if (!isLookup) this.#startReadAhead(span);
      at = nextOffset;
      if (at < span.until) break;
    }
    counts.readBytes += bytes;
    this.#failures.delete(from);
    // Copied, so that a response does not keep evicted extents in memory.
    return { ...copyReadResult({ parts, bytes, nextOffset: at }), aborted: [...aborted.values()] };
  }

  #spanAt(offset: number): Span | undefined {
    for (const span of this.#spans) if (span.from <= offset && offset < span.until) return span;
    return this.#gap !== null && this.#gap.from <= offset && offset < this.#gap.until ? this.#gap : undefined;
  }

  /** Starts the download if one is due. A failure is reported until a retry succeeds, because the reader may not be back in between. */
  #miss(offset: number): Error {
    const nowMs = this.#replica.environment.clock.monotonicMs();
    const failure = this.#failures.get(offset);
    if (failure !== undefined && nowMs < failure.retryMs) return failure.error;
    // At the limit the reader waits for the end of another load.
    let load = this.#loads.size < OFFSETS_MAX ? this.#loads.get(offset) : this.#loads.values().next().value;
    if (load === undefined) {
      const ended = this.#load(offset).then(() => {
        this.#loads.delete(offset);
        this.#replica.onDownloadEnded();
      });
      this.#loads.set(offset, (load = { ended, startedMs: nowMs }));
    }
    return failure?.error ?? new DownloadPendingError(this.#replica.name, offset, load);
  }

  async #load(offset: number): Promise<void> {
    let span: Span | undefined;
    try {
      await withConfirmedLoss(async () => {
        // A span whose download has failed is gone.
        span = this.#spanAt(offset);
        span ??= await this.#locate(offset);
        await span.content?.download.done;
      });
      this.#failures.delete(offset);
    } catch (cause) {
      const { name, environment } = this.#replica;
      // Without a span it is the manifest or a page that cannot be read.
      const { from, until } = span ?? { from: offset, until: Math.max(this.#replica.log.startOffset, offset + 1) };
      const error = new RemoteReadError(`read offset ${offset} of ${name}`, cause, { from, until });
      if (cause instanceof DamagedObjectError) this.#onLost(span === undefined ? { from, until: from + 1 } : { from, until });
      const retryMs = environment.clock.monotonicMs() + (cause instanceof DamagedObjectError ? RETRY_DAMAGED_MS : RETRY_MS);
      this.#failures.set(offset, { error, retryMs });
      this.#components.warnings.warn("read", { partition: name, offset }, error.message);
    }
  }

  /** Finds the first extent with records at or after the offset, and requests it. */
  async #locate(offset: number): Promise<Span> {
    const { cache } = this.#components;
    const localStart = this.#replica.log.startOffset;
    const { log: chain } = await readManifest(cache.read, this.#replica.remoteLog?.upload);
    for await (const extent of extentsFrom(cache.read, chain.extents, offset, ({ baseOffset }) => baseOffset < localStart)) {
      if (extent.blob === undefined) continue;
      const range = { from: Math.min(offset, extent.baseOffset), until: Math.min(extent.endOffset, localStart) };
      const aborted = await this.#abortedWithin(chain, range);
      return this.#add(range, extent.blob, cache.hold(extent.blob), aborted);
    }
    return (this.#gap = new Span(offset, localStart, null));
  }

  #abortedWithin(
    { extents, tombstonesRemovedTo }: pb.ExtentChain,
    { from, until }: Pick<Span, "from" | "until">,
  ): Promise<pb.AbortedRange[]> {
    // Where compaction has removed an abort marker, a client would take the producer's later records for aborted.
    return abortedWithin(this.#components.cache.read, extents, Math.max(from, tombstonesRemovedTo, this.#replica.startOffset), until);
  }

  #add({ from, until }: Pick<Span, "from" | "until">, blob: pb.BlobRef, download: Download, aborted: pb.AbortedRange[]): Span {
    for (const known of this.#spans) if (known.content?.download === download && known.from <= from && known.until >= until) return known;
    const span = new Span(from, until, { blob, download, aborted });
    this.#spans.add(span);
    download.onDropped.add(() => this.#spans.delete(span));
    return span;
  }

  #startReadAhead(span: Span): void {
    if (span.hasReadAhead || this.#isReadingAhead) return;
    span.hasReadAhead = this.#isReadingAhead = true;
    void this.#readAhead(span.until)
      // The reader meets the failure itself when it gets there.
      .catch(() => {})
      .finally(() => (this.#isReadingAhead = false));
  }

  async #readAhead(from: number): Promise<void> {
    const { cache } = this.#components;
    const localStart = this.#replica.log.startOffset;
    if (from >= localStart) return;
    const { log: chain } = await readManifest(cache.read, this.#replica.remoteLog?.upload);
    let [bytes, count] = [0, 0];
    for await (const { blob, baseOffset, endOffset } of extentsFrom(cache.read, chain.extents, from)) {
      if (baseOffset >= localStart || bytes >= AHEAD_BYTES || count++ === AHEAD_EXTENTS) return;
      bytes += blob?.length ?? 0;
      if (blob === undefined || this.#spanAt(Math.max(from, baseOffset)) !== undefined) continue;
      const download = cache.readAhead(blob);
      if (download === null) return;
      let isDropped = false;
      download.onDropped.add(() => (isDropped = true));
      const range = { from: baseOffset, until: Math.min(endOffset, localStart) };
      const aborted = await this.#abortedWithin(chain, range);
      if (isDropped) return;
      this.#add(range, blob, download, aborted);
    }
  }
}
