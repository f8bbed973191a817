import type { Codecs } from "@ottla/host";
import { readBatchHeader } from "@ottla/protocol";
import type { LogCore } from "../log/core.ts";
import type { LogMaintenance } from "../log/maintenance.ts";
import { compactedName, MAX_OFFSETS_OF_SEGMENT, type Segment } from "../segment/segment.ts";
import { compactBatch, type CompactionRules, type Producers } from "./compact-batch.ts";
import { type CompactableLimits, closedSegments, findCompactableRange } from "./compactable.ts";
import { rescanSegment } from "../log/rescan-segment.ts";
import { isBadSector } from "../segment/unreadable.ts";
import { CompactedSegment } from "./compacted-segment.ts";
import { compactedTo, tombstoneExpiryOffset } from "./compaction-state.ts";
import { type LatestOffsets, collectLatestOffsets, PACE_EVERY_BYTES } from "./latest-offsets.ts";
import { OffsetMap } from "./offset-map.ts";
import { CompactionStoppedError, type Pace } from "./pace.ts";
import { SegmentSource, UnreadableSegmentError } from "./segment-source.ts";
import { SupersededOffsets } from "./superseded-offsets.ts";

/** The fraction of `mapBytes` that is used for the bitmap of superseded offsets. */
const SUPERSEDED_PART = 1 / 16;

export interface CompactionOptions extends CompactableLimits {
  /**
   * The memory for the map from each key to its last offset. If the map fills up, the log is compacted only up to the offset reached by
   * then.
   */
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
export interface CompactionResult {
  readonly from: number;
  /** Exclusive. */
  readonly until: number;
  readonly readBytes: number;
  /** The size of the segments before the compaction. */
  readonly formerBytes: number;
  /** The size of the segments after it. */
  readonly bytes: number;
}

/**
 * Compacts a log: removes each record that is superseded by a later record with the same key. Offsets never change. Each new segment
 * replaces the old ones as soon as it is written, so that little space is needed, and an interruption loses little work.
 */
export class Compaction {
  readonly #core: LogCore;
  readonly #maintenance: LogMaintenance;
  readonly #options: CompactionOptions;
  /**
   * The offset after the last tombstone or marker that this compaction has removed. It rises as soon as one is left out of a new segment,
   * before that segment replaces the old ones.
   */
  #tombstonesRemovedTo = 0;
  /** The same without the markers. Readers get it only with the new segment, because until then they still get the tombstones. */
  #deletionsRemovedTo = 0;
  /** The offset up to which this run compacts the log, exclusive. The first pass determines it. */
  #until = 0;
  /**
   * How many tombstones and transaction markers were kept because they have not expired. Those that wait for a follower do not count:
   * while it is stuck, they would cause one useless compaction after another.
   */
  #keptTombstones = 0;
  /** An estimate of their space in the new segments. */
  #tombstoneBytes = 0;
  #readBytes = 0;
  /** The segment that was opened last. */
  #reading: Segment | null = null;
  #stopped = false;
  /** Why a segment was skipped. */
  #spaceError: LackOfSpaceError | null = null;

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
  async run(): Promise<CompactionResult | null> {
    try {
      return await this.#compact();
    } catch (error) {
      // Once the damage is recorded, it is repaired from another replica.
      const segment = this.#reading;
      if (segment !== null && this.#core.has(segment) && (error instanceof UnreadableSegmentError || isBadSector(error)))
        await rescanSegment(this.#core, segment);
      throw error;
    }
  }

  async #compact(): Promise<CompactionResult | null> {
    const core = this.#core;
    const { mapBytes, secret, producers, codecs, pace, nowMs, deleteRetentionMs } = this.#options;
    const from = compactedTo(core.compaction);
    const segments = closedSegments(core, this.#options);
    const segmentsEnd = segments.at(-1)?.endOffset ?? 0;
    if (findCompactableRange(core, this.#options).oldestMs === Infinity) return null;
    // Start tracking truncations, for `#isValid`: the log keeps the lowest offset at which it is truncated from now on.
    core.lowestTruncation = Infinity;
    const firstDirtyOffset = Math.max(from, core.startOffset);
    // The first pass fills both: `map` with the last offset of each key, and `superseded` with the offsets whose key occurs again later.
    const superseded = new SupersededOffsets(firstDirtyOffset, segmentsEnd, mapBytes * SUPERSEDED_PART);
    using map = new OffsetMap(mapBytes - superseded.sizeBytes, segmentsEnd - firstDirtyOffset, secret);
    const latest = { map, superseded };
    this.#until = await this.#findLatestOffsets(segments, from, segmentsEnd, latest);
    const expiredBelowOffset = tombstoneExpiryOffset(core.compaction, nowMs, deleteRetentionMs);
    const rules: CompactionRules = {
      latestOffsets: latest,
      startOffset: core.startOffset,
      producers,
      codecs,
      pace,
      tryRemoveTombstone: (offset, kind) => {
        if (offset >= expiredBelowOffset) this.#keptTombstones++;
        if (offset >= expiredBelowOffset || !this.#options.mayRemoveTombstone(offset)) return false;
        this.#tombstonesRemovedTo = Math.max(this.#tombstonesRemovedTo, offset + 1);
        if (kind === "tombstone") this.#deletionsRemovedTo = Math.max(this.#deletionsRemovedTo, offset + 1);
        return true;
      },
    };
    // The second pass rewrites the segments, also those below `from`: newer records may have superseded some of theirs.
    const rewritten = segments.filter(({ base }) => base < this.#until);
    let bytes = 0;
    for (let at = 0; at < rewritten.length;) {
      const done = await this.#rewrite(rewritten, at, rules).catch((error: unknown) => {
        if (!(error instanceof LackOfSpaceError)) throw error;
        // Skip this segment for now: compacting the later ones may free the space that it needs.
        this.#spaceError ??= error;
        return { count: 1, bytes: 0 };
      });
      bytes += done.bytes;
      at += done.count;
    }
    if (this.#spaceError !== null) throw this.#spaceError;
    const timeMs = core.resources.clock.wallMs();
    await this.#maintenance.recordCompaction({ offset: this.#until, timeMs }, deleteRetentionMs, this.#tombstoneBytes, () => this.#isValid);
    const formerBytes = rewritten.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
    return { from, until: this.#until, readBytes: this.#readBytes, formerBytes, bytes };
  }

  /**
   * False once the compaction was stopped, or the log was truncated below `#until`. Compaction drops a record because a later one has the
   * same key, and the truncation may have removed that later record.
   */
  get #isValid(): boolean {
    return !this.#stopped && this.#core.lowestTruncation >= this.#until;
  }

  /** The first pass: fills `latest` with the last offset of each key.
   * @returns the offset up to which the log can be compacted: `until`, or the offset at which the map became full */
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

  /** Writes one new segment from as many old ones as fit into it, beginning with `segments[first]`, and replaces them with it.
   * @returns how many old segments were processed, and their size after the compaction */
  async #rewrite(segments: readonly Segment[], first: number, rules: CompactionRules): Promise<{ count: number; bytes: number }> {
    const core = this.#core;
    const { disk, space } = core.resources;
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
      // Swap if records were removed or segments were merged. A single unchanged segment stays, and its copy is discarded below.
      if (changed || former.length > 1) {
        await disk.syncDirectory(core.path);
        if (await this.#swap(former, segment)) return { count: former.length, bytes: segment.sizeBytes };
        throw new CompactionStoppedError();
      }
    } catch (error) {
      // Delete the new file, unless the swap failed halfway and the log already uses the new segment.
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
      for (let pacedPosition = 0; ;) {
        const next = source.next();
        const batch = next instanceof Promise ? await next : next;
        if (batch === null) return changed;
        const tombstonesBefore = this.#keptTombstones;
        const kept = await compactBatch(batch, rules);
        changed ||= kept !== batch.bytes;
        if (kept === null) await output.omitBatch(batch.header);
        else {
          const header = kept === batch.bytes ? batch.header : readBatchHeader(kept);
          const bytesBefore = output.sizeBytes;
          await output.add(kept, header);
          // The growth includes an empty batch before this one, which goes with it. All records of a batch are taken to be equally large.
          const tombstones = this.#keptTombstones - tombstonesBefore;
          if (tombstones > 0) this.#tombstoneBytes += Math.ceil(((output.sizeBytes - bytesBefore) * tombstones) / header.recordCount);
        }
        if (source.position - pacedPosition < PACE_EVERY_BYTES) continue;
        if (this.#core.closed || this.#core.failure !== null || !this.#isValid) throw new CompactionStoppedError();
        if (output.sizeBytes > spareBytes) throw new LackOfSpaceError(this.#core, spareBytes);
        // Counted twice, because the bytes are both read and written.
        await pace.countBytes(2 * (source.position - pacedPosition));
        pacedPosition = source.position;
      }
    } finally {
      this.#readBytes += source.position;
      await source.close();
    }
  }

  #swap(former: readonly Segment[], segment: Segment): Promise<boolean> {
    const core = this.#core;
    // A gap disappears with the markers that it held, so a follower that ends before its end must start anew. That also tells readers that
    // no aborted records precede it, which is true only if no segment was skipped.
    const gap = this.#spaceError === null ? core.damage.findLast(({ until }) => until <= segment.endOffset) : undefined;
    this.#tombstonesRemovedTo = Math.max(this.#tombstonesRemovedTo, gap?.until ?? 0);
    return this.#maintenance.swapSegments(
      former,
      segment,
      () => ({
        ...core.compaction,
        tombstonesRemovedTo: Math.max(core.compaction.tombstonesRemovedTo, this.#tombstonesRemovedTo),
        deletionsRemovedTo: Math.max(core.compaction.deletionsRemovedTo, this.#deletionsRemovedTo),
        // Unknown until this compaction has finished, which it may never do.
        tombstoneBytes: 0,
        // `sparseTo` is the offset below which a batch may have fewer records than offsets. That now includes the batches of the new
        // segment.
        sparseTo: Math.max(core.compaction.sparseTo, segment.endOffset),
      }),
      () => this.#isValid && former.every((each) => core.segments.includes(each)),
    );
  }

  #open(segment: Segment): Promise<SegmentSource> {
    this.#reading = segment;
    const { resources, epochs, damage } = this.#core;
    // The damaged ranges of this segment whose loss an operator has accepted. They are read as empty batches.
    const accepted = damage.filter(({ segmentBase, status }) => segmentBase === segment.base && status === "accepted");
    return SegmentSource.open(resources.disk, this.#core.filePath(segment), segment, epochs, accepted);
  }
}

/** Thrown when a new segment would take the space that appends to other logs need. */
class LackOfSpaceError extends Error {
  constructor({ name, resources: { path, space } }: LogCore, spareBytes: number) {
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
  // Retention deletes whole segments, so a segment that spans a long time keeps its oldest records too long. With retention, only segments
  // that were created within `segmentMs` of each other are merged.
  const hasRetention = settings.retentionMs >= 0 || settings.retentionBytes >= 0;
  return (
    next.base === former.at(-1)?.endOffset &&
    output.sizeBytes + next.sizeBytes <= Math.min(settings.segmentBytes, spareBytes) &&
    next.endOffset - first.base <= MAX_OFFSETS_OF_SEGMENT &&
    (!hasRetention || next.createdMs - first.createdMs <= settings.segmentMs)
  );
}
