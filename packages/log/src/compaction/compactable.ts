import type { LogCore } from "../log/core.ts";
import { newestMs } from "../log/maintenance.ts";
import type { Segment } from "../segment/segment.ts";
import { compactedTo, expiredTombstoneBytes } from "./compaction-state.ts";

/** The part of a log that can be compacted now. */
export interface CompactableRange {
  /** The first offset with records that were never compacted. */
  readonly from: number;
  /** Exclusive; not above `from` if there are no such records. */
  readonly until: number;
  readonly cleanBytes: number;
  /**
   * Includes expired tombstones and transaction markers. If they counted as clean, each compaction would wait for more of them than the
   * one before, and the log would grow under a steady load.
   */
  readonly dirtyBytes: number;
  /**
   * The wall-clock time of the first append to the dirty part. If only expired tombstones are dirty, it is the time of the last compaction.
   * Infinity if nothing is dirty.
   */
  readonly oldestMs: number;
}

export interface CompactableLimits {
  /** Exclusive. Records from this offset on may be uncommitted, or belong to an open transaction. */
  readonly upTo: number;
  /** Segments with records younger than this are not compacted. */
  readonly minLagMs: number;
  readonly deleteRetentionMs: number;
  readonly nowMs: number;
}

/** Finds the part of a log that can be compacted now. As in Kafka, "clean" segments were compacted before, and "dirty" ones were not. */
export function findCompactableRange(core: LogCore, limits: CompactableLimits): CompactableRange {
  const from = compactedTo(core.compaction);
  const closed = closedSegments(core, limits);
  const dirty = closed.filter(({ endOffset }) => endOffset > from);
  const sum = (segments: readonly Segment[]): number => segments.reduce((bytes, { sizeBytes }) => bytes + sizeBytes, 0);
  const compactedBytes = sum(closed) - sum(dirty);
  // Retention or a truncation may have removed some of them since they were counted.
  const expiredBytes = Math.min(compactedBytes, expiredTombstoneBytes(core.compaction, limits.nowMs, limits.deleteRetentionMs));
  const until = closed.at(-1)?.endOffset ?? 0;
  // A tombstone still holds its key, so it must also go from a log that gets no more records.
  const lastCleaning = until === from && expiredBytes > 0 ? core.compaction.cleanings.at(-1) : undefined;
  return {
    from: Math.max(from, core.startOffset),
    until,
    cleanBytes: compactedBytes - expiredBytes,
    dirtyBytes: sum(dirty) + expiredBytes,
    oldestMs: dirty[0]?.createdMs ?? lastCleaning?.timeMs ?? Infinity,
  };
}

/**
 * The segments that compaction may rewrite: they get no more appends, recovery does not scan them, and they end at or below `upTo`. The
 * list stops before the first damaged segment, because a repair may bring its records back.
 */
export function closedSegments(core: LogCore, { upTo, minLagMs, nowMs }: CompactableLimits): Segment[] {
  const { segments, syncedMark, damage, active } = core;
  // Damage whose loss an operator has accepted does not hold up compaction.
  const unreadable = damage.filter(({ status }) => status !== "accepted");
  const end = segments.findIndex(
    (segment) =>
      segment === active ||
      segment.endOffset > Math.min(upTo, syncedMark.segmentBase) ||
      (minLagMs > 0 && newestMs(segment) > nowMs - minLagMs) ||
      unreadable.some(({ from, until }) => from < segment.endOffset && until > segment.base),
  );
  return segments.slice(0, end);
}
