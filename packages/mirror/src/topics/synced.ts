// A copy's "synced time" says how current the copy is: it has every record that was committed in the source at that wall time. A mirror
// saves this time in the topic setting `mirror.synced.ms`. The age of the saved time tells whether a mirror is running, and whether the
// copy may have missed a tombstone.
import { DivergedError } from "../records/plan-import.ts";
import { tombstoneRetentionMs, type Topic } from "../side.ts";
import { type MirroredPair, syncedMs } from "./pairs.ts";

const MAX_CLOCK_SKEW_MS = 60_000;
/** The upper limit of `maxUnsavedMs`. With a lower one, `isOverdue` would report the mirrors of the last release as not running. */
const MAX_UNSAVED_MS = 3_600_000;
/** Extra time for slow rounds, and for a mirror whose clock is behind the clock of the machine that runs `ottla mirror status`. */
const GRACE_MS = 900_000;

/** How far a running mirror lets `mirror.synced.ms` fall behind the synced time before it saves the time again. */
export function maxUnsavedMs(source: Topic): number {
  return Math.min(MAX_UNSAVED_MS, tombstoneRetentionMs(source) / 10);
}

/**
 * Whether the saved synced time is so old that a running mirror without a backlog would have saved a later one. An open transaction in the
 * source does not keep the synced time from advancing.
 */
export function isOverdue({ source, target }: MirroredPair, nowMs: number): boolean {
  return nowMs - syncedMs(target) > maxUnsavedMs(source) + GRACE_MS;
}

/**
 * Returns 0 for a time in the future. Such a time comes from a clock that was ahead, and would turn off the check for missed tombstones.
 */
export function trusted(timeMs: number, nowMs: number): number {
  return timeMs <= nowMs + MAX_CLOCK_SKEW_MS ? Math.max(0, timeMs) : 0;
}

/**
 * Decides whether compaction in the source may have removed a tombstone that the copy needs (M2 in docs/internals/invariants.md). The
 * source keeps a tombstone for delete.retention.ms after compaction first meets it. An uncopied tombstone was first met after the synced
 * time, so it is still there as long as the synced time is no older than delete.retention.ms.
 * @param lagMs the age of the synced time
 * @returns the error for a copy whose source has compacted uncopied records; null if that is harmless
 */
export function tombstoneRisk(source: Topic, lagMs: number): DivergedError | null {
  const retentionMs = tombstoneRetentionMs(source);
  return lagMs > retentionMs
    ? new DivergedError(
        `the copy lags by ${Math.round(lagMs)} ms on this machine's clock, more than the source's delete.retention.ms=${retentionMs}, so it may keep deleted keys whose tombstones the source has already removed; raising delete.retention.ms protects only a new copy`,
      )
    : null;
}
