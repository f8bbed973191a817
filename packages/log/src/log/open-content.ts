import type { DirectoryResources } from "../directory/directory-resources.ts";
import type { LogState } from "../directory/log-state.ts";
import { Segment } from "../segment/segment.ts";
import { SegmentIndex } from "../segment/segment-index.ts";
import type { LogSettings } from "../settings.ts";
import type { LogContent } from "./core.ts";
import { EpochCache } from "./epoch-cache.ts";
import { recover } from "./recover.ts";
import { isRestorable } from "./restored-files.ts";

/**
 * Loads the content of a log. After a clean shutdown the saved state is enough and no file is read. Otherwise, or if files may be missing,
 * the log is recovered.
 * @param clean whether the last shutdown was clean
 * @returns the content, and whether the log has a directory on disk yet
 */
export async function openContent(
  resources: DirectoryResources,
  name: string,
  settings: LogSettings,
  clean: boolean,
): Promise<{ content: LogContent; onDisk: boolean }> {
  const state = resources.states.get(name);
  const canUseSavedState =
    clean &&
    !resources.states.damaged &&
    state !== null &&
    !isDamaged(state) &&
    endsAtRecoveryPoint(state) &&
    // No compacted segment was in the middle of replacing older ones.
    state.compaction.swap === null &&
    // The synced mark, stored separately, says how far the log was synced. If it is beyond the recovery point, the log has batches that
    // the saved state does not cover.
    (resources.marks.get(name)?.offset ?? 0) <= state.recoveryPoint.offset;
  if (canUseSavedState)
    return { content: contentFromSavedState(state, settings), onDisk: state.segments.some((segment) => segment.sizeBytes > 0) };
  return recover({ resources, name, indexIntervalBytes: settings.indexIntervalBytes, statesDamaged: resources.states.damaged });
}

function isDamaged({ damage }: LogState): boolean {
  return damage.some((range) => range.status === "damaged" || isRestorable(range));
}

function endsAtRecoveryPoint({ recoveryPoint, segments }: LogState): boolean {
  return segments.at(-1)?.endOffset === recoveryPoint.offset;
}

function contentFromSavedState(state: LogState, settings: LogSettings): LogContent {
  const segments = state.segments.map((summary) => Segment.fromSummary(summary));
  const active = segments.at(-1);
  for (const segment of segments) segment.bytesCoveredByIndexFiles = segment.sizeBytes;
  if (active !== undefined) active.index = new SegmentIndex(active.sizeBytes, settings.indexIntervalBytes);
  return {
    segments,
    startOffset: state.startOffset,
    syncedMark: { ...state.recoveryPoint, headerCrc: null },
    epochs: new EpochCache(state.epochs),
    damage: [...state.damage],
    // Whether unsynced batches may have been acknowledged.
    relaxedDurability: state.relaxedDurability,
    compaction: state.compaction,
    recovery: { tornBytes: 0, damaged: false, scannedBatches: 0 },
  };
}
