import { type CompactableRange, findCompactableRange, type CompactableLimits } from "../compaction/compactable.ts";
import { compactedTo } from "../compaction/compaction-state.ts";
import { segmentName } from "../segment/segment.ts";
import type { LogCore, Recovery } from "./core.ts";
import type { EpochEnd, EpochEntry } from "./epoch-cache.ts";
import { newestMs } from "./maintenance.ts";

/** A producer whose clock is ahead by up to this much, which topics accept by default, only delays retention a little. */
export const MAX_CLOCK_LEAD_MS = 3_600_000;

/** A range of offsets that cannot be read. */
export interface DamagedOffsets {
  readonly from: number;
  /** Exclusive. */
  readonly until: number;
  readonly file: string;
}

/** A range of offsets whose records are damaged or lost in this log. */
export interface Gap {
  readonly from: number;
  /** Exclusive. */
  readonly until: number;
  /** The leader epochs that start within the range. */
  readonly epochs: readonly EpochEntry[];
  /** Whether an operator has accepted the loss of the records: then reads skip the range. */
  readonly accepted: boolean;
}

export interface SegmentSummary {
  readonly baseOffset: number;
  /** Exclusive. */
  readonly endOffset: number;
  readonly sizeBytes: number;
  /** The time from which retention counts. */
  readonly newestMs: number;
  /** When it was last written to. After a restart this may be as early as its first write. */
  readonly modifiedMs: number;
}

/** The read-only view of a log: its offsets, leader epochs, damage and compaction state. No member accesses the disk. `Log` extends it. */
export class LogStatus {
  /**
   * The mutable state of the log. Each range in its `damage` has a status: `damaged` (other replicas may have the records), `lost` (no
   * replica has them; reads fail) or `accepted` (an operator has given them up; reads skip them).
   */
  readonly #core: LogCore;

  constructor(core: LogCore) {
    this.#core = core;
  }

  get name(): string {
    return this.#core.name;
  }

  /** The absolute path of the log's own directory, which is created at the first append. */
  get directory(): string {
    return this.#core.path;
  }

  get startOffset(): number {
    return this.#core.startOffset;
  }

  /** The start offset that the log would have after a power failure. */
  get durableStart(): number {
    return this.#core.durableStart;
  }

  /** The offset that the next batch gets. */
  get endOffset(): number {
    return this.#core.endOffset;
  }

  /** Batches below this offset are written to the operating system. */
  get writtenOffset(): number {
    return this.#core.writtenOffset;
  }

  /** Batches below this offset survive a power failure: they are synced in their segments or in the journal. */
  get durableOffset(): number {
    return this.#core.durableOffset;
  }

  /**
   * Whether batches count as replicated before they are synced, as the flush policies `interval` and `os` allow. This becomes true only
   * after the log has saved a flag on disk, which tells it after a crash that it may lack acknowledged records. See `RelaxedDurability`.
   */
  get relaxedDurability(): boolean {
    return this.#core.relaxedDurability.isRecorded;
  }

  get sizeBytes(): number {
    return this.#core.segments.reduce((sum, segment) => sum + segment.sizeBytes, 0);
  }

  /** Oldest first. */
  segmentSummaries(): SegmentSummary[] {
    return this.#core.segments.map((segment) => ({
      baseOffset: segment.base,
      endOffset: segment.endOffset,
      sizeBytes: segment.sizeBytes,
      newestMs: newestMs(segment),
      modifiedMs: segment.modifiedMs,
    }));
  }

  /**
   * The oldest segment, if only a timestamp in the future keeps retention from deleting it: it is closed, and was last written to more than
   * the retention time ago. Otherwise null.
   */
  segmentKeptByFutureTimestamp(nowMs: number): { readonly endOffset: number; readonly maxTimestamp: number } | null {
    const { retentionMs } = this.#core.settings;
    const [oldest, next] = this.#core.segments;
    if (retentionMs < 0 || oldest === undefined || next === undefined || oldest.maxTimestamp <= nowMs + MAX_CLOCK_LEAD_MS) return null;
    // A restart forgets the time of a segment's last write, but that was before the first write to the next segment.
    const lastWriteMs = Math.max(oldest.modifiedMs, next.createdMs);
    return nowMs - lastWriteMs > retentionMs ? { endOffset: oldest.endOffset, maxTimestamp: oldest.maxTimestamp } : null;
  }

  /** The newest leader epoch, even if it has no batch yet; -1 if there is none. */
  get lastEpoch(): number {
    return this.#core.epochs.lastEpoch;
  }

  /** Why the log refuses appends; null while it accepts them. */
  get failure(): Error | null {
    return this.#core.failure;
  }

  get isDamaged(): boolean {
    return this.#core.damage.some(({ status }) => status === "damaged");
  }

  /** The damaged ranges, in order of offset. Other replicas may still have the records. */
  get damagedRanges(): readonly DamagedOffsets[] {
    return this.#ranges((status) => status === "damaged");
  }

  /** The ranges for which reads fail, in order of offset: damaged ones, and lost ones that no replica has. */
  get unreadableRanges(): readonly DamagedOffsets[] {
    return this.#ranges((status) => status !== "accepted");
  }

  /**
   * All ranges that are damaged, lost or given up, in order of offset. `file` is empty if the range has no bytes in a segment file, as when
   * this replica never got the records because its leader lacked them too.
   */
  get gaps(): (DamagedOffsets & { readonly lost: boolean; readonly givenUp: boolean })[] {
    const { damage, path } = this.#core;
    return damage.map(({ from, until, status, segmentBase, startPosition, endPosition }) => ({
      from,
      until,
      lost: status === "lost",
      givenUp: status === "accepted",
      file: endPosition > startPosition ? `${path}/${segmentName(segmentBase)}` : "",
    }));
  }

  /** The gap from an offset to the next readable one; null if the offset can be read. */
  gapAt(offset: number): Gap | null {
    const range = this.#core.damage.find(({ from, until }) => from <= offset && offset < until);
    if (range === undefined) return null;
    return { from: offset, until: range.until, epochs: this.epochsWithin(offset, range.until), accepted: range.status === "accepted" };
  }

  /** The leader epochs that start at these offsets.
   * @param until exclusive */
  epochsWithin(from: number, until: number): EpochEntry[] {
    return this.#core.epochs.entries.filter(({ startOffset }) => startOffset >= from && startOffset < until);
  }

  /** The range of `damage`, of any status, that contains an offset, and its size in the segment file; null if the offset can be read. */
  damageAt(offset: number): { readonly from: number; readonly until: number; readonly bytes: number } | null {
    const range = this.#core.damage.find(({ from, until }) => from <= offset && offset < until);
    return range === undefined ? null : { from: range.from, until: range.until, bytes: range.endPosition - range.startPosition };
  }

  /** Whether some of these offsets are damaged, lost or given up.
   * @param until exclusive */
  hasGapWithin(from: number, until: number): boolean {
    return this.#core.damage.some((range) => range.from < until && from < range.until);
  }

  /** Whether an operator has given up some of the offsets from this one on. */
  hasAcceptedGapFrom(offset: number): boolean {
    return this.#core.damage.some(({ until, status }) => status === "accepted" && offset < until);
  }

  /** Whether the record at an offset is lost: no replica has it. */
  isLost(offset: number): boolean {
    return this.#core.damage.some(({ from, until, status }) => status !== "damaged" && from <= offset && offset < until);
  }

  /**
   * Below this offset compaction has removed tombstones and transaction markers, or is removing them now. A follower whose log ends below
   * this offset would never get those tombstones, and would keep the records that they delete. It must therefore discard its log before it
   * catches up from this one.
   */
  get tombstonesRemovedTo(): number {
    return Math.max(this.#core.compaction.tombstonesRemovedTo, this.#core.runningCompaction?.tombstonesRemovedTo ?? 0);
  }

  /** The offset after the last tombstone that compaction has removed. Unlike {@link tombstonesRemovedTo}, it ignores markers. */
  get deletionsRemovedTo(): number {
    return this.#core.compaction.deletionsRemovedTo;
  }

  /** Below this offset all records were compacted: only the last record of each key is left. */
  get compactedTo(): number {
    return compactedTo(this.#core.compaction);
  }

  /** Below this offset batches may be empty or lack some of their records, because of compaction, or be recovered markers. */
  get sparseTo(): number {
    return this.#core.compaction.sparseTo;
  }

  /** The part of the log that can be compacted now. */
  compactable(limits: CompactableLimits): CompactableRange {
    return findCompactableRange(this.#core, limits);
  }

  /**
   * The wall-clock time of the first append that compaction cannot reach, because the synced mark has not left its segment; Infinity if
   * there is none.
   */
  get unsealedSinceMs(): number {
    const { segments, syncedMark } = this.#core;
    return segments.find(({ endOffset, sizeBytes }) => endOffset > syncedMark.segmentBase && sizeBytes > 0)?.createdMs ?? Infinity;
  }

  /** What recovery found when the log was opened. */
  get recovery(): Recovery {
    return this.#core.recovery;
  }

  /** The leader epoch of the last batch; -1 if the log is empty. */
  get lastBatchEpoch(): number {
    const { endOffset, startOffset, epochs } = this.#core;
    return endOffset === startOffset ? -1 : (epochs.at(endOffset - 1) ?? -1);
  }

  /** The largest known epoch that is not above the given one, and its end offset. A follower uses them to find where its log diverges.
   * Both are -1 when the epoch is above all known ones. @see KIP-101, KIP-320 */
  epochEnd(epoch: number): EpochEnd {
    return this.#core.epochs.endOfEpoch(epoch, this.endOffset);
  }

  epochStart(epoch: number): number | null {
    return this.#core.epochs.start(epoch);
  }

  /** The leader epoch of the batch at an offset. */
  epochAt(offset: number): number | null {
    return this.#core.epochs.at(offset);
  }

  #ranges(wanted: (status: string) => boolean): DamagedOffsets[] {
    const { damage, path } = this.#core;
    return damage
      .filter(({ status }) => wanted(status))
      .map(({ from, until, segmentBase }) => ({ from, until, file: `${path}/${segmentName(segmentBase)}` }));
  }
}
