import type { Codecs } from "@ottla/host";
import { readBatchHeader } from "@ottla/protocol";
import type { LogCore } from "../log/core.ts";
import type { LogMaintenance } from "../log/maintenance.ts";
import { compactedName, MAX_OFFSETS_OF_SEGMENT, type Segment } from "../segment/segment.ts";
import { compactBatch, type CompactionRules, type Producers } from "./compact-batch.ts";
import { type CompactableLimits, closedSegments } from "./compactable.ts";
import { CompactedSegment } from "./compacted-segment.ts";
import { compactedTo, tombstoneExpiryOffset } from "./compaction-state.ts";
import { type LatestOffsets, collectLatestOffsets, PACE_EVERY_BYTES } from "./latest-offsets.ts";
import { OffsetMap } from "./offset-map.ts";
import { CompactionStoppedError, type Pace } from "./pace.ts";
import { SegmentSource } from "./segment-source.ts";
import { SupersededOffsets } from "./superseded-offsets.ts";

/** The fraction of `mapBytes` that is used for the bitmap of superseded offsets. */
const SUPERSEDED_PART = 1 / 16;

export interface CompactionOptions extends CompactableLimits {
  readonly deleteRetentionMs: number;
  /** The memory for the map from each key to its last offset. If the map fills up, the log is compacted only up to the offset reached by then. */
  readonly mapBytes: number;
  /** 8 random bytes that seed the hash of record keys. */
  readonly secret: Uint8Array;
  /** The state of producers and transactions, which the broker provides. */
  readonly producers: Producers;
  readonly codecs: Codecs;
  /** Throttles the compaction. */
  readonly pace: Pace;
  /** Whether a tombstone or transaction marker at this offset may be removed, if it is old enough. */
  mayRemoveTombstone(offset: number): boolean;
}

/** The result of a compaction of the offsets from `from` to `until`. */
export interface Compacted {
  readonly from: number;
  /** Exclusive. */
  readonly until: number;
  readonly readBytes: number;
  /** The size of the segments before the compaction. */
  readonly formerBytes: number;
  /** The size of the segments after it. */
  readonly bytes: number;
}

/** Compacts a log: removes each record that is superseded by a later record with the same key. Offsets never change. Each new segment replaces the old ones
 * as soon as it is written, so that little space is needed, and an interruption loses little work. */
export class Compaction {
  readonly #core: LogCore;
  readonly #maintenance: LogMaintenance;
  readonly #options: CompactionOptions;
  /** The offset after the last tombstone that this compaction has left out of a new segment. That segment may not have replaced the old one yet. */
  #tombstonesRemovedTo = 0;
  /** The offset up to which this run compacts the log, exclusive. The first pass determines it. */
  #until = 0;
  #readBytes = 0;
  #stopped = false;

  constructor(core: LogCore, maintenance: LogMaintenance, options: CompactionOptions) {
    this.#core = core;
    this.#maintenance = maintenance;
    this.#options = options;
  }

  get tombstonesRemovedTo(): number {
    return this.#tombstonesRemovedTo;
  }

  stop(): void {
    this.#stopped = true;
    this.#options.pace.stop();
  }

  /** @returns null if there is nothing to compact
   * @throws CompactionStoppedError; UnreadableSegmentError; ProtocolError UNSUPPORTED_COMPRESSION_TYPE; DiskError; LackOfSpaceError */
  async run(): Promise<Compacted | null> {
    const core = this.#core;
    const { mapBytes, secret, producers, codecs, pace, nowMs, deleteRetentionMs } = this.#options;
    const from = compactedTo(core.compaction);
    const segments = closedSegments(core, this.#options);
    const until = segments.at(-1)?.endOffset ?? 0;
    if (until <= from) return null;
    // From here on every truncation of the log lowers this value, which `#isValid` checks.
    core.lowestTruncation = Infinity;
    const firstDirtyOffset = Math.max(from, core.startOffset);
    // The first pass fills both: `map` with the last offset of each key, and `superseded` with the offsets whose key occurs again later.
    const superseded = new SupersededOffsets(firstDirtyOffset, until, mapBytes * SUPERSEDED_PART);
    using map = new OffsetMap(mapBytes - superseded.sizeBytes, until - firstDirtyOffset, secret);
    const latest = { map, superseded };
    this.#until = await this.#findLatestOffsets(segments, from, until, latest);
    const expiredBelowOffset = tombstoneExpiryOffset(core.compaction, nowMs, deleteRetentionMs);
    const rules: CompactionRules = {
      latest,
      startOffset: core.startOffset,
      producers,
      codecs,
      pace,
      removesTombstone: (offset) => {
        if (offset >= expiredBelowOffset || !this.#options.mayRemoveTombstone(offset)) return false;
        this.#tombstonesRemovedTo = Math.max(this.#tombstonesRemovedTo, offset + 1);
        return true;
      },
    };
    const rewritten = segments.filter(({ base }) => base < this.#until);
    let bytes = 0;
    let spaceError: LackOfSpaceError | null = null;
    for (let at = 0; at < rewritten.length;) {
      const done = await this.#rewrite(rewritten, at, rules).catch((error: unknown) => {
        if (!(error instanceof LackOfSpaceError)) throw error;
        // Skip this segment for now: compacting the later ones may free the space that it needs.
        spaceError ??= error;
        return { count: 1, bytes: 0 };
      });
      bytes += done.bytes;
      at += done.count;
    }
    if (spaceError !== null) throw spaceError;
    const timeMs = core.shared.clock.wallMs();
    await this.#maintenance.recordCompaction({ offset: this.#until, timeMs }, () => this.#isValid);
    const formerBytes = rewritten.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    return { from, until: this.#until, readBytes: this.#readBytes, formerBytes, bytes };
  }

  /** False once the compaction was stopped, or the log was truncated below `#until`. Compaction drops a record because a later one has the same
   * key, and the truncation may have removed that later record. */
  get #isValid(): boolean {
    return !this.#stopped && this.#core.lowestTruncation >= this.#until;
  }

  /** The first pass: fills `latest` with the last offset of each key.
   * @returns the offset up to which the log can be compacted */
  async #findLatestOffsets(segments: readonly Segment[], from: number, until: number, latest: LatestOffsets): Promise<number> {
    for (const segment of segments) {
      if (segment.endOffset <= from) continue;
      const source = await this.#open(segment);
      try {
        if (segment.base < from) await source.skipTo(from);
        const fullAtOffset = await collectLatestOffsets(source, latest, this.#options);
        if (fullAtOffset === null) continue;
        if (fullAtOffset > from) return fullAtOffset;
        throw new Error(
          `Cannot compact log ${this.#core.name}: the batch at offset ${fullAtOffset} has more than ${latest.map.size} keys, for which log.cleaner.dedupe.buffer.size=${this.#options.mapBytes} is too small; raise it`,
        );
      } finally {
        this.#readBytes += source.position;
        await source.close();
      }
    }
    return until;
  }

  /** Writes one new segment from as many old ones as fit into it.
   * @returns how many old segments were processed, and their size after the compaction */
  async #rewrite(segments: readonly Segment[], first: number, rules: CompactionRules): Promise<{ count: number; bytes: number }> {
    const core = this.#core;
    const { disk, space } = core.shared;
    const spareBytes = await space.spareBytes();
    const former: Segment[] = [];
    const base = segments[first]?.base ?? 0;
    const output = await CompactedSegment.create(disk, `${core.path}/${compactedName(base)}`, base, core.settings.indexIntervalBytes);
    let changed = false;
    try {
      for (
        let next = segments[first];
        next !== undefined && fits(next, former, output, core, spareBytes);
        next = segments[first + former.length]
      ) {
        changed = (await this.#copy(next, output, rules, spareBytes)) || changed;
        former.push(next);
      }
      const segment = await output.finish();
      segment.createdMs = former[0]?.createdMs ?? 0;
      segment.modifiedMs = Math.max(...former.map(({ modifiedMs }) => modifiedMs));
      // A single segment that has not changed stays as it is, and its copy is discarded.
      if (changed || former.length > 1) {
        await disk.syncDirectory(core.path);
        if (await this.#swap(former, segment)) return { count: former.length, bytes: segment.sizeBytes };
        throw new CompactionStoppedError();
      }
    } catch (error) {
      // Once the log has the new segment, its file is needed, even if the swap failed halfway.
      if (!core.segments.includes(output.segment)) await output.discard();
      throw error;
    }
    await output.discard();
    return { count: former.length, bytes: output.sizeBytes };
  }

  /** Compacts the batches of one old segment into `output`.
   * @param spareBytes the most that the new segment may take on the disk
   * @returns whether anything was left out or changed */
  async #copy(segment: Segment, output: CompactedSegment, rules: CompactionRules, spareBytes: number): Promise<boolean> {
    const { pace } = this.#options;
    const source = await this.#open(segment);
    let changed = false;
    try {
      for (let counted = 0; ;) {
        const next = source.next();
        const batch = next instanceof Promise ? await next : next;
        if (batch === null) return changed;
        const kept = await compactBatch(batch, rules);
        changed ||= kept !== batch.bytes;
        if (kept === null) await output.remove(batch.header);
        else await output.add(kept, kept === batch.bytes ? batch.header : readBatchHeader(kept));
        if (source.position - counted < PACE_EVERY_BYTES) continue;
        if (this.#core.closed || this.#core.failure !== null || !this.#isValid) throw new CompactionStoppedError();
        if (output.sizeBytes > spareBytes) throw new LackOfSpaceError(this.#core, spareBytes);
        // Counted twice, because the bytes are both read and written.
        await pace.countBytes(2 * (source.position - counted));
        counted = source.position;
      }
    } finally {
      this.#readBytes += source.position;
      await source.close();
    }
  }

  #swap(former: readonly Segment[], segment: Segment): Promise<boolean> {
    const core = this.#core;
    return this.#maintenance.swapSegments(
      former,
      segment,
      () => ({
        ...core.compaction,
        tombstonesRemovedTo: Math.max(core.compaction.tombstonesRemovedTo, this.#tombstonesRemovedTo),
        // Below `sparseTo` batches may lack records, as those of the new segment do.
        sparseTo: Math.max(core.compaction.sparseTo, segment.endOffset),
      }),
      () => this.#isValid && former.every((each) => core.segments.includes(each)),
    );
  }

  #open(segment: Segment): Promise<SegmentSource> {
    const { shared, epochs, damage } = this.#core;
    // The damaged ranges of this segment whose loss an operator has accepted. They are read as empty batches.
    const accepted = damage.filter(({ segmentBase, status }) => segmentBase === segment.base && status === "accepted");
    return SegmentSource.open(shared.disk, this.#core.filePath(segment), segment, epochs, accepted);
  }
}

/** Thrown when a new segment would take the space that appends to other logs need. */
class LackOfSpaceError extends Error {
  constructor({ name, shared: { path, space } }: LogCore, spareBytes: number) {
    const { freeBytes, limitBytes } = space.space;
    super(
      `Cannot compact all of log ${name}: a segment needs more than the ${Math.round(spareBytes / 1e6)} MB that ${path} can spare (${freeBytes} bytes are free, log.min.free.bytes is ${limitBytes}); free some space`,
    );
    this.name = "LackOfSpaceError";
  }
}

/** Whether `next` can be merged into `output`, which already holds the segments in `former`. */
function fits(next: Segment, former: readonly Segment[], output: CompactedSegment, { settings }: LogCore, spareBytes: number): boolean {
  const [first] = former;
  if (first === undefined) return true;
  // Retention deletes a segment when its newest record expires, so a merged one must not span more time than any other.
  const hasRetention = settings.retentionMs >= 0 || settings.retentionBytes >= 0;
  return (
    next.base === former.at(-1)?.endOffset &&
    output.sizeBytes + next.sizeBytes <= Math.min(settings.segmentBytes, spareBytes) &&
    next.endOffset - first.base <= MAX_OFFSETS_OF_SEGMENT &&
    (!hasRetention || next.createdMs - first.createdMs <= settings.segmentMs)
  );
}
