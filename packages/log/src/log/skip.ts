import { assert } from "@ottla/protocol";
import { type Mark, markAtSegmentStart } from "../directory/mark.ts";
import { Segment } from "../segment/segment.ts";
import type { LogCore } from "./core.ts";
import { deleteSegments } from "./deletion.ts";
import type { Gap } from "./log-status.ts";

/**
 * Continues the log after a gap of offsets that no replica has: records the range as lost and starts a new segment after it, durably.
 * Everything before the gap must be durable. After a power failure at any point the log ends either before the gap or after it.
 * @returns the new synced mark: the position up to which the log is synced
 */
export async function skipOverGap(core: LogCore, { from, until, epochs, accepted }: Gap): Promise<Mark> {
  assert(
    core.syncedMark.offset === from,
    `cannot skip to offset ${until} in log ${core.name}: it is durable up to ${core.syncedMark.offset}, but the gap begins at ${from}`,
  );
  const end = markAtSegmentStart(until);
  const segment = Segment.empty(until, core.settings.indexIntervalBytes);
  const emptySegments = core.segments.filter(({ sizeBytes }) => sizeBytes === 0);

  // A new version makes running reads retry.
  core.version++;
  core.segments = [...core.segments.filter(({ sizeBytes }) => sizeBytes > 0), segment];
  core.writtenOffset = core.cached.writtenOffset = until;
  // Drop all batches of this log from the batch cache, and replace the leader epochs from the start of the gap on.
  core.resources.cache.truncateTo(core.cached, 0);
  core.epochs.truncateFromEnd(from);
  for (const { epoch, startOffset } of epochs) if (epoch > core.epochs.lastEpoch) core.epochs.begin(epoch, startOffset);
  // The gap is a damaged range without bytes. If an operator has accepted the loss, reads skip the range; otherwise they fail.
  core.damage = [
    ...core.damage,
    { from, until, segmentBase: from, startPosition: 0, endPosition: 0, status: accepted ? "accepted" : "lost" },
  ];
  core.syncedMark = end;
  core.notifyProgress();

  // Save the log's state, which includes the gap, and then the new synced mark.
  await core.saveState();
  await deleteSegments(core, emptySegments);
  await core.resources.marks.set(core.name, end);
  return end;
}
