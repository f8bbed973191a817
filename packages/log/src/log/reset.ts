import { neverCompacted, type RemovedTombstones } from "../compaction/compaction-state.ts";
import { type Mark, markAtSegmentStart } from "../directory/mark.ts";
import { Segment } from "../segment/segment.ts";
import type { LogCore } from "./core.ts";
import { deleteSegments } from "./deletion.ts";
import { EpochCache } from "./epoch-cache.ts";

/**
 * Deletes every batch and starts an empty log at `offset`, durably. A power failure before the new state is saved leaves the old log or its
 * first part; after that the next open removes the remaining files. No write may be pending, and nothing may be appended meanwhile.
 * @param removed what compaction has removed in the replica from which the records will be copied
 * @returns the new synced mark: the position up to which the log is synced
 */
export async function reset(core: LogCore, offset: number, removed: RemovedTombstones): Promise<Mark> {
  // All logs of the directory share these two: `marks` is the file that stores their synced marks, and `cache` holds their recent batches.
  const { marks, cache } = core.resources;
  const end = markAtSegmentStart(offset);
  const former = core.segments;
  const first = former[0]?.base ?? offset;
  // The synced mark is lowered to the start of the old log, because until the new state is saved, recovery would still find the old log.
  // It must not lie above the new log either: replay would take that log's entries in the journal for synced, and skip them.
  if (offset < core.syncedMark.offset) await marks.lower(core.name, markAtSegmentStart(Math.min(first, offset)));
  const segment = Segment.empty(offset, core.settings.indexIntervalBytes);

  core.version++; // makes reads that are in progress retry
  core.segments = [segment];
  // The cache is cleared before the end offset is lowered, because the cache uses `writtenOffset` to tell which batches are written.
  cache.truncateTo(core.cached, 0); // removes this log's batches from offset 0 on
  core.startOffset = core.writtenOffset = core.cached.writtenOffset = offset;
  core.epochs = new EpochCache([]);
  core.damage = [];
  core.compaction = removed.tombstonesRemovedTo === 0 ? neverCompacted : { ...neverCompacted, ...removed };
  // The reset counts as a truncation at offset 0, which makes a running compaction discard its result.
  core.lowestTruncation = 0;
  core.syncedMark = end;
  core.notifyProgress();

  await core.saveState();
  core.durableStart = offset; // the new start offset now survives a power failure
  await deleteSegments(core, former);
  await marks.set(core.name, end);
  return end;
}
