import type { Log } from "@ottla/log";
import { ProtocolError } from "@ottla/protocol";
import type { Leader } from "../leader/leader.ts";
import { logNotWritable } from "../errors.ts";
import { isCompacted } from "./compaction.ts";
import { isMirror } from "../mirror.ts";

/**
 * When DeleteRecords deletes only a part of the active segment, that segment is rolled only if it has at least this many bytes. Without
 * this minimum, frequent DeleteRecords requests would each create a new segment file.
 */
const WORTH_CLOSING_BYTES = 1 << 20;

/**
 * Deletes the records below `offset` at this replica. The file of the active segment cannot be deleted, so the log first rolls a new
 * segment in two cases:
 * - All records of the active segment are deleted. Its file is then removed immediately.
 * - Some records of a large active segment are deleted. Its file is then removed by a later deletion that passes its end. Without the roll,
 *   producers would keep extending the segment, and no deletion might ever pass its end.
 */
export async function deleteUpTo(log: Log, offset: number): Promise<void> {
  const active = log.segmentSummaries().at(-1);
  const reachesLargeActive = active !== undefined && offset > active.baseOffset && active.sizeBytes >= WORTH_CLOSING_BYTES;
  if ((offset === log.endOffset || reachesLargeActive) && log.failure === null) await log.roll();
  await log.deleteRecordsTo(offset);
}

/**
 * Raises the log start offset of a partition to `before` (-1 means the high watermark) at all its replicas.
 * @param requireLeading throws if this replica is no longer the leader
 * @returns the new log start offset
 * @throws ProtocolError POLICY_VIOLATION for a compacted topic; OFFSET_OUT_OF_RANGE above the high watermark; REQUEST_TIMED_OUT when
 * another replica may still return the records
 */
export async function deleteRecords(leader: Leader, before: number, timeoutMs: number, requireLeading: () => void): Promise<number> {
  const { replica, deletions } = leader;
  const { log, producers, name, highWatermark, environment, settings } = replica;
  if (isCompacted(settings) && !settings.cleanupPolicy.includes("delete") && !isMirror(settings))
    throw new ProtocolError(
      "POLICY_VIOLATION",
      `Cannot delete records of ${name} by offset: its topic keeps the last record of each key (cleanup.policy=compact). Write a record without a value to delete a key, or set cleanup.policy=compact,delete`,
    );
  const deadlineMs = environment.clock.monotonicMs() + timeoutMs;
  const offset = before === -1 ? highWatermark : before;
  if (offset < 0 || offset > highWatermark) {
    throw new ProtocolError(
      "OFFSET_OUT_OF_RANGE",
      `Cannot delete the records of ${name} below ${before}: the offset must be from ${replica.startOffset} to ${highWatermark}, its high watermark, or -1, which stands for the high watermark`,
    );
  }
  if (offset > Math.min(replica.startOffset, log.startOffset)) {
    // The producers' state does not match the log while the log is being truncated, or after it has failed.
    if (!producers.matchesLog) throw logNotWritable(`delete records of ${name}`, log.failure);
    // The producers' state must be saved before their batches are deleted.
    await producers.save();
    if (environment.backup !== null) {
      await environment.backup.awaitBarriers();
      await environment.backup.release(leader, offset, timeoutMs);
    }
    requireLeading();
    if (leader.mayBeTiered && offset > replica.startOffset) {
      await environment.tiering.of(leader).commitStart(offset, Math.max(1, deadlineMs - environment.clock.monotonicMs()));
      requireLeading();
    }
    await deletions.deleteAtFollowers(offset);
    requireLeading();
    await deleteUpTo(log, offset);
    // The log start offset has moved, so waiting deletions may be complete now.
    deletions.resolveCompleted();
    requireLeading();
  }
  // The timeout limits only the wait for other replicas. The leader has deleted its records by now, however long that took.
  const refusal = await deletions.whenDeletedEverywhere(offset, deadlineMs - environment.clock.monotonicMs());
  if (refusal !== null) throw refusal;
  return replica.startOffset;
}
