// A reset of a share group in one partition. The progress is more than an offset: jobs before it may be unfinished, and jobs after it finished.
import {
  decodeShareBlock,
  encodeShareBlock,
  pb,
  ProtocolError,
  shareProgressOrigin,
  shareProgressOriginFields,
  type ShareRun,
} from "@ottla/protocol";
import { metadataVersionOf } from "../../cluster/metadata-version.ts";
import type { PendingEntry } from "../../state/pending-entry.ts";
import { findPartition } from "../../topics/find-topic.ts";

/** Below this metadata.version, a reset may be relayed by an older node that drops its `mode` (rewind, skip or restart). */
export const LEVEL_WITH_RESET_MODES = 18;

const { SHARE_RESET_INFERRED, SHARE_RESET_REWIND, SHARE_RESET_SKIP, SHARE_RESET_RESTART } = pb.ShareResetMode;

/** @throws ProtocolError UNKNOWN_TOPIC_ID; POLICY_VIOLATION as {@link inferMode} does */
export function resetProgress(entry: PendingEntry, group: string, request: pb.NewShareOffset): void {
  const { topicId, partition, startOffset: offset } = request;
  const key = { group, topicId, partition };
  const { leaderEpoch } = findPartition(entry.state, topicId, partition);
  const stored = entry.state.shareProgress.get(key);
  const before = stored?.record;
  const seenEnd = before?.end ?? -1;
  const blocks = Array.from(stored?.blocks.values() ?? [], (block) => ({ block: block.block, runs: decodeShareBlock(block) }));
  const unfinished = blocks.flatMap(({ runs }) => runs);
  // A start offset of -1 deletes the progress: the group then starts like a new one. The record is still written, so that the
  // partition's leader notices the reset.
  const requested = offset < 0 || seenEnd < 0 ? SHARE_RESET_RESTART : request.mode;
  const mode = requested === SHARE_RESET_INFERRED ? inferMode(group, offset, seenEnd, unfinished) : requested;
  const end = mode === SHARE_RESET_REWIND ? Math.min(offset, seenEnd) : mode === SHARE_RESET_SKIP ? Math.max(offset, seenEnd) : offset;
  // The jobs between this offset and `end` keep their state.
  const keptFrom = mode === SHARE_RESET_REWIND ? 0 : offset;
  const keepsJobs = runsBetween(unfinished, keptFrom, end).length > 0;
  if (before && !keepsJobs) entry.write({ case: "removeShareProgress", value: key });
  // What is kept refers to the records of its own leader epoch, which an unclean election may have replaced since.
  const epoch = before && (keepsJobs || end !== offset) ? shareProgressOrigin(before).epoch : leaderEpoch;
  // Counts the resets by administrators, so that progress which a partition leader computed before this one is refused.
  const reset = (before?.reset ?? 0) + 1;
  entry.write({ case: "shareProgress", value: { ...key, end, reset, ...shareProgressOriginFields("reset", epoch) } });
  for (const { block, runs } of keepsJobs ? blocks : []) {
    const kept = runsBetween(runs, keptFrom, end);
    if (jobCount(kept) < jobCount(runs))
      entry.write({ case: "shareBlock", value: { ...key, ...encodeShareBlock(block, kept, metadataVersionOf(entry.state)) } });
  }
}

/**
 * Kafka's protocol gives only an offset, and cannot ask for a confirmation. An offset with a finished job after it is taken as a rewind,
 * which loses nothing.
 * @throws ProtocolError POLICY_VIOLATION if a skip would drop delayed jobs or retries. A rewind to a time without newer records looks the same.
 */
function inferMode(group: string, offset: number, seenEnd: number, unfinished: readonly ShareRun[]): pb.ShareResetMode {
  if (jobCount(runsBetween(unfinished, offset, seenEnd)) < seenEnd - offset) return SHARE_RESET_REWIND;
  const waiting = jobCount(runsBetween(unfinished, 0, offset).filter(({ notBeforeMs, pausedUntilMs }) => notBeforeMs + pausedUntilMs > 0));
  if (waiting === 0) return SHARE_RESET_RESTART;
  throw new ProtocolError(
    "POLICY_VIOLATION",
    `Cannot reset share group "${group}" to offset ${offset}: that would drop ${waiting} of its jobs that wait for their delivery time or a retry. To drop them, use ottla group reset-offsets --force`,
  );
}

function runsBetween(runs: readonly ShareRun[], from: number, until: number): ShareRun[] {
  return runs.flatMap((run) => {
    const offset = Math.max(run.offset, from);
    const length = Math.min(run.offset + run.length, until) - offset;
    return length > 0 ? { ...run, offset, length } : [];
  });
}

function jobCount(runs: readonly ShareRun[]): number {
  return runs.reduce((sum, { length }) => sum + length, 0);
}
