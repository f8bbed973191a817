import { type pb, ProtocolError, readBatchHeader } from "@ottla/protocol";
import type { Log } from "@ottla/log";
import { messageOf } from "@ottla/host";
import { compareTransactions, firstOffsetOf } from "../../partition/producers/compare-transactions.ts";
import { mayHaveGivenUp } from "../../partition/producers/walk-log.ts";
import type { Replica } from "../../partition/replica.ts";

/** The leader's decision on a follower's attach request (the request to start replication): how the follower has to continue. */
export type AttachAnswer =
  /** The logs agree up to the follower's end, and it gets data from there on. */
  | { readonly kind: "continue"; readonly offset: number; readonly firstOffset: number }
  /** The follower must empty its log and begin it at `offset`. */
  | { readonly kind: "reset"; readonly offset: number }
  /** The follower must truncate its log to the end of `epoch` and attach again. */
  | { readonly kind: "diverged"; readonly epoch: number; readonly endOffset: number; readonly isRefetch: boolean };

export type FollowerEnd = Pick<pb.AttachPartition, "lastEpoch" | "endOffset">;

/**
 * Makes a follower reset its log if compaction at the leader has removed tombstones that the follower never got: it may still have the
 * records that they deleted. Call this in the turn of the event loop in which the follower is attached, because only from then on does the
 * leader keep tombstones for it.
 */
export function resetIfTombstonesMissed(
  answer: AttachAnswer,
  { endOffset, tombstonesRemovedTo }: Pick<pb.AttachPartition, "endOffset" | "tombstonesRemovedTo">,
  log: Log,
): AttachAnswer {
  // Compaction has removed a log's tombstones below its `tombstonesRemovedTo`. The follower sends its own value; `log` is the leader's log.
  const missedNoTombstones = Math.max(endOffset, tombstonesRemovedTo) >= log.tombstonesRemovedTo;
  return answer.kind !== "continue" || missedNoTombstones ? answer : { kind: "reset", offset: answer.firstOffset };
}

/**
 * For a follower whose epochs agree with the leader's. It must fetch a transaction again that is open at its end, but not there in the
 * leader's log.
 * @returns null if it has none
 */
export async function answerUnmatched(replica: Replica, request: pb.AttachPartition): Promise<AttachAnswer | null> {
  const { log } = replica;
  const { open, endOffset, lastEpoch, mayHaveGivenUp: isIncomplete } = request;
  const oldest = firstOffsetOf(open);
  if (endOffset < log.tombstonesRemovedTo || !(isIncomplete || mayHaveGivenUp(log, oldest))) return null;
  // Gaps and markers are removed with the tombstones, so an earlier transaction can no longer be compared.
  if (Math.max(oldest, request.tombstonesRemovedTo) >= log.tombstonesRemovedTo) {
    const { unmatched } = await compareTransactions(replica, { open, endOffset, hasGivenUpFrom: () => Promise.resolve(isIncomplete) });
    const from = firstOffsetOf(unmatched);
    if (from === Infinity) return null;
    if (from >= Math.max(log.startOffset, request.startOffset))
      return { kind: "diverged", epoch: lastEpoch, endOffset: from, isRefetch: true };
  }
  return { kind: "reset", offset: await firstBatchOffset(log) };
}

/** Compares the end of a follower's log with the leader's by the epochs that both have seen. @see KIP-101, KIP-320 */
export async function answerAttach(log: Log, { lastEpoch, endOffset }: FollowerEnd): Promise<AttachAnswer> {
  const firstOffset = await firstBatchOffset(log);
  if (endOffset < firstOffset) return { kind: "reset", offset: firstOffset };
  // The follower's log is empty, so there is no epoch to compare. It may continue only if a batch of the leader begins at its end, or the
  // leader's log ends there too.
  if (lastEpoch < 0) {
    const offset = endOffset > log.endOffset ? firstOffset : await batchOffset(log, endOffset);
    return offset === endOffset ? { kind: "continue", offset, firstOffset } : { kind: "reset", offset };
  }
  const leaderEpochEnd = log.epochEnd(lastEpoch);
  // The leader has deleted all records of this epoch, so it cannot tell up to where the two logs agree.
  if (log.startOffset > 0 && leaderEpochEnd.epoch === lastEpoch && log.epochStart(lastEpoch) === null)
    return { kind: "reset", offset: firstOffset };
  if (leaderEpochEnd.epoch === lastEpoch && leaderEpochEnd.endOffset >= endOffset)
    return { kind: "continue", offset: endOffset, firstOffset };
  // An epoch of -1 means that the follower's last epoch is newer than all of the leader's. The leader then names its own last epoch and log
  // end.
  const { epoch, endOffset: agreed } = leaderEpochEnd.epoch < 0 ? { epoch: log.lastBatchEpoch, endOffset: log.endOffset } : leaderEpochEnd;
  return { kind: "diverged", epoch, endOffset: agreed, isRefetch: false };
}

/**
 * The offset of the log's first batch, which may be below the log's start: a deletion of records may have ended within a batch, but
 * followers get whole batches.
 */
async function firstBatchOffset(log: Log): Promise<number> {
  return log.startOffset === 0 ? 0 : batchOffset(log, log.startOffset);
}

/** The base offset of the batch that contains `offset`. */
async function batchOffset(log: Log, offset: number): Promise<number> {
  if (offset >= log.endOffset || offset < log.startOffset) return offset;
  // A gap is a range of offsets whose records were lost, so their batch cannot be read. `accepted` is false until an operator has accepted
  // the loss. Once the follower is attached, it is told to skip the gap.
  if (log.gapAt(offset)?.accepted === false) return offset;
  const { parts } = await log.read({ from: offset, until: log.endOffset, maxBytes: 1 });
  const [first] = parts;
  return first === undefined ? offset : readBatchHeader(first).baseOffset;
}

/** The response to a follower that cannot be attached. */
export function refusedPartition(
  { topicId, partition, leaderEpoch }: Pick<pb.RefusedPartition, "topicId" | "partition" | "leaderEpoch">,
  cause: unknown,
): pb.RefusedPartition {
  const message = messageOf(cause);
  const error = cause instanceof ProtocolError ? cause : new ProtocolError("KAFKA_STORAGE_ERROR", message, { cause });
  return { topicId, partition, leaderEpoch, errorCode: error.code, errorMessage: message };
}
