import type { Clock } from "@ottla/host";
import { assert, batches, type BatchHeader, crc32c, emptyBatch, pb, withoutTransaction } from "@ottla/protocol";
import type { BlobReader } from "./blobs.ts";
import { describeExtent, describePage, type NewExtent, stableOffsetOf } from "./describe-extent.ts";
import { emptyChain, hasGivenUp, readPage } from "./extents.ts";
import { writeExtent } from "./mend.ts";
import { unionOf } from "./ranges.ts";
import { continuesLog, readExtent, type SourceLog } from "./source-log.ts";
import type { ObjectWriter } from "./object-writer.ts";

/**
 * Once a manifest lists this many extents of one level, the older extents move into a page (see extents.ts). With a small object size, as
 * in tests, the limit is lower.
 */
const MAX_FANOUT = 64;
const MIN_FANOUT = 4;
const OBJECT_BYTES_PER_FANOUT = 1024;

/** Extents below this size share objects, and are merged later. */
export function smallExtentBytes(objectBytes: number): number {
  return objectBytes / 8;
}

export interface ChainContext {
  readonly log: SourceLog;
  /** The offset below which compaction may have changed the log since its upload. */
  readonly rewrittenTo: () => number;
  /** The start offset of the remote log. */
  readonly startOffset: number;
  /** The prefix of the keys of the partition's objects. */
  readonly prefix: string;
  readonly objectBytes: number;
  readonly objects: ObjectWriter;
  readonly read: BlobReader;
  readonly clock: Clock;
}

/** Stores the blobs of one extent. A small extent goes into an object that partitions share, and a larger one into its own object. */
export function writeBlobs({ objects, prefix, objectBytes }: ChainContext, blobs: readonly Uint8Array[]): Promise<pb.BlobRef[]> {
  return (blobs[0]?.length ?? 0) < smallExtentBytes(objectBytes) ? objects.writeShared(blobs) : objects.writeAlone(prefix, blobs);
}

/** Makes the next version of a chain from a leader's log. A chain is the list of a partition's uploaded extents, in order of offset. */
export class ChainWriter {
  readonly #context: ChainContext;
  readonly #fanout: number;
  #extents: pb.Extent[];
  #endOffset: number;
  #open: pb.TransactionStart[];
  #tombstonesRemovedTo: number;
  #deletionsRemovedTo: number | undefined;

  constructor(context: ChainContext, chain: pb.ExtentChain = emptyChain) {
    const { startOffset, objectBytes } = context;
    this.#context = context;
    this.#fanout = Math.max(MIN_FANOUT, Math.min(MAX_FANOUT, Math.floor(objectBytes / OBJECT_BYTES_PER_FANOUT)));
    this.#extents = chain.extents.filter(({ endOffset }) => endOffset > startOffset);
    this.#endOffset = chain.endOffset;
    this.#open = chain.open;
    this.#tombstonesRemovedTo = chain.tombstonesRemovedTo;
    this.#deletionsRemovedTo = chain.deletionsRemovedTo;
    if (chain === emptyChain || chain.endOffset < startOffset) this.clear();
  }

  get extents(): readonly pb.Extent[] {
    return this.#extents;
  }

  get endOffset(): number {
    return this.#endOffset;
  }

  get open(): readonly pb.TransactionStart[] {
    return this.#open;
  }

  get stableOffset(): number {
    return stableOffsetOf({ open: this.#open, endOffset: this.#endOffset });
  }

  /**
   * Whether the chain must be uploaded again from the start, because compaction has removed tombstones or markers that were never uploaded.
   * The chain would otherwise keep deleted keys.
   * It is also true if a transaction has been open in the chain since before the log's `tombstonesRemovedTo`. Below that offset the log no
   * longer knows which offsets it has given up, so the transaction cannot be compared with the log.
   */
  get hasMissedTombstones(): boolean {
    return this.#context.log.tombstonesRemovedTo > Math.max(this.stableOffset, this.#tombstonesRemovedTo);
  }

  /** Empties the chain, so that the upload begins again at the remote log's start offset. */
  clear(): void {
    this.#extents = [];
    this.#endOffset = this.#context.startOffset;
    this.#open = [];
    this.#tombstonesRemovedTo = this.#context.log.tombstonesRemovedTo;
    this.#deletionsRemovedTo = this.#context.log.deletionsRemovedTo;
  }

  /** Removes the extents at the end whose records the leader's log does not have, as after an unclean election. */
  async dropDiverged(): Promise<void> {
    const { log, read, startOffset, clock } = this.#context;
    for (let last = this.#extents.at(-1); last !== undefined && !continuesLog(last, log); last = this.#extents.at(-1)) {
      this.#extents.pop();
      if (last.level > 0) {
        await this.#appendContentOf(last);
        continue;
      }
      this.#endOffset = last.baseOffset;
      this.#open = last.open;
      const until = log.startOffset;
      if (Math.max(startOffset, last.baseOffset) >= until) continue;
      // The extent's records below the local start offset exist nowhere else, so they are kept in a shorter extent.
      const kept = [...batches(await read(last.blob))].filter(({ header }) => header.lastOffset < until);
      const { lastOffset = last.baseOffset - 1, leaderEpoch = -1 } = kept.at(-1)?.header ?? {};
      const range = { from: last.baseOffset, until: lastOffset + 1, open: last.open };
      if (kept.length > 0)
        await this.#add(describeExtent(Buffer.concat(kept.map(({ bytes }) => bytes)), range, leaderEpoch, clock.wallMs()));
      return;
    }
    if (this.#extents.length === 0) this.clear();
  }

  /** Appends one extent that ends at or below `until`.
   * @returns false if the chain's end, or `until`, is inside a batch that compaction has made */
  async append(until: number): Promise<boolean> {
    const { log, objectBytes, clock } = this.#context;
    const next = await readExtent(log, { from: this.#endOffset, until, open: this.#open }, objectBytes, clock.wallMs());
    if (next === null || (next.extent.baseOffset < this.#endOffset && this.#extents.length > 0)) return false;
    await this.#add(next);
    return true;
  }

  /** Whether the chain lacks any offsets from `offset` on, because they were given up before their upload or their objects are lost. */
  hasGivenUpFrom(offset: number): Promise<boolean> {
    const { read, startOffset } = this.#context;
    return hasGivenUp(read, this.#extents, { from: Math.max(offset, startOffset), until: this.#endOffset });
  }

  /**
   * Ends the open transactions `settled` without markers, by writing again the extents that have their batches. As in a compaction, a
   * committed batch becomes a batch that is not transactional, and an aborted batch is replaced by an empty batch.
   * @returns the offsets that were emptied because their outcome is unknown
   */
  async settleTransactions(
    settled: readonly pb.TransactionStart[],
    outcomeOf: (batch: BatchHeader) => "committed" | "aborted" | "open" | "unknown",
  ): Promise<pb.OffsetRange[]> {
    const firstOffsets = new Map(settled.map(({ producerId, firstOffset }) => [producerId, firstOffset]));
    const from = Math.min(...firstOffsets.values());
    const rewritten: pb.Extent[] = [];
    for (let last = this.#extents.at(-1); last !== undefined && last.endOffset > from; last = this.#extents.at(-1)) {
      this.#extents.pop();
      if (last.level > 0) await this.#appendContentOf(last);
      else rewritten.unshift(last);
    }
    // The settled transactions are removed from the open ones explicitly, because they may have begun in an extent that is already deleted.
    this.#open = (rewritten[0]?.open ?? this.#open).filter(({ producerId, firstOffset }) => firstOffsets.get(producerId) !== firstOffset);
    const dropped: pb.OffsetRange[] = [];
    for (const { blob, baseOffset, endOffset, lastEpoch, newestMs } of rewritten) {
      const parts = [...batches(await this.#context.read(blob))].map(({ header, bytes }) => {
        const isSettled = header.isTransactional && header.baseOffset >= (firstOffsets.get(header.producerId) ?? Infinity);
        const outcome = isSettled ? outcomeOf(header) : "open";
        if (outcome === "unknown") dropped.push({ from: header.baseOffset, until: header.lastOffset + 1 });
        if (outcome === "open") return bytes;
        return outcome === "committed" ? withoutTransaction(bytes) : emptyBatch(header);
      });
      await this.#add(describeExtent(Buffer.concat(parts), { from: baseOffset, until: endOffset, open: this.#open }, lastEpoch, newestMs));
    }
    return unionOf(dropped);
  }

  /**
   * Forgets the chain's open transactions, except those of the producers in `transactions`. The leader knows that the other transactions
   * have ended, so their markers must have been lost. Left open, they would hold back the stable offset forever.
   */
  keepOpen(transactions: readonly pb.OpenTransaction[]): void {
    const producerIds = new Set(transactions.map(({ producerId }) => producerId));
    this.#open = this.#open.filter(({ producerId }) => producerIds.has(producerId));
  }

  /**
   * Replaces a run of small extents at the end by a single extent, so that reading a quiet partition does not take a request for each
   * minute of its history. An extent is merged only if the later extents together are at least as large, so each record is uploaded again
   * only a few times.
   */
  async mergeSmall(): Promise<void> {
    const { log, objectBytes, clock } = this.#context;
    const isMergeable = ({ level, sizeBytes, baseOffset }: pb.Extent): boolean =>
      level === 0 && sizeBytes < smallExtentBytes(objectBytes) && baseOffset >= Math.max(log.startOffset, this.#context.rewrittenTo());
    let run = this.#extents.slice(this.#extents.findLastIndex((extent) => !isMergeable(extent)) + 1);
    if (run.length < Math.max(2, this.#fanout / 4)) return;
    const fits = ([first, ...later]: pb.Extent[]): boolean =>
      first === undefined || (first.sizeBytes <= totalBytes(later) && first.sizeBytes + totalBytes(later) <= objectBytes / 2);
    while (!fits(run)) run = run.slice(1);
    const [first] = run;
    if (first === undefined) return;
    const range = { from: first.baseOffset, until: this.#endOffset, open: first.open };
    // The records may be deleted or compacted during the read. Then the extents stay as they are.
    const merged = await readExtent(log, range, objectBytes, clock.wallMs()).catch(() => null);
    if (merged?.extent.endOffset !== this.#endOffset || !hasBytesOf(run, merged.bytes) || !isMergeable(first)) return;
    this.#extents.length -= run.length;
    await this.#add(merged);
  }

  /**
   * Returns the finished chain. Older extents are moved into pages first, so that the chain grows only with the logarithm of the log's
   * size.
   */
  async finish(): Promise<pb.ExtentChain> {
    const { objects, prefix } = this.#context;
    for (let level = 0; level <= (this.#extents[0]?.level ?? -1); level++) {
      // Older extents never have a lower level than newer ones, so the extents of one level are adjacent.
      while (this.#extents.filter((extent) => extent.level === level).length >= this.#fanout) {
        const at = this.#extents.findIndex((extent) => extent.level === level);
        const extents = this.#extents.slice(at, at + Math.ceil((this.#fanout * 3) / 4));
        const [blob] = await objects.writeAlone(prefix, [pb.ExtentPage.encode({ extents })]);
        this.#extents.splice(at, extents.length, describePage(extents, level + 1, blob));
      }
    }
    return {
      extents: this.#extents,
      endOffset: this.#endOffset,
      open: this.#open,
      tombstonesRemovedTo: this.#tombstonesRemovedTo,
      deletionsRemovedTo: this.#deletionsRemovedTo,
    };
  }

  async #appendContentOf(page: pb.Extent): Promise<void> {
    const { read, startOffset } = this.#context;
    this.#extents.push(...(await readPage(read, page)).filter(({ endOffset }) => endOffset > startOffset));
  }

  async #add(next: NewExtent): Promise<void> {
    const { extent, openAtEnd } = next;
    const previousEnd = this.#extents.at(-1)?.endOffset ?? extent.baseOffset;
    assert(
      extent.baseOffset === previousEnd,
      `an extent from offset ${extent.baseOffset} would follow one that ends at ${previousEnd} (B1)`,
    );
    this.#extents.push(await writeExtent(next, (blobs) => writeBlobs(this.#context, blobs)));
    this.#endOffset = extent.endOffset;
    this.#open = openAtEnd;
  }
}

/**
 * Whether `bytes` is exactly what the extents contain. Comparing sizes is not enough: the extents may have come from another replica, which
 * had different batches of the same size at offsets that were given up.
 */
export function hasBytesOf(extents: readonly pb.Extent[], bytes: Uint8Array): boolean {
  let at = 0;
  return extents.every(({ sizeBytes, blob }) => crc32c(bytes.subarray(at, (at += sizeBytes))) === (blob?.crc ?? 0)) && at === bytes.length;
}

function totalBytes(extents: readonly pb.Extent[]): number {
  return extents.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
}
