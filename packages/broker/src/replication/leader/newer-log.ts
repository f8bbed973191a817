// A snapshot of a running node's disk that is put back looks like the disk of a node that has just crashed, so the controllers may elect
// it. Only the log of another replica shows that it is old. Invariant P25 in docs/internals/invariants.md says what happens then.

import { needsLevel16Forms, type pb, ProtocolError } from "@ottla/protocol";
import type { Leader } from "../../partition/leader/leader.ts";

/**
 * What becomes of a follower whose log does not fit the leader's.
 * - follows: it drops what the leader does not have.
 * - leads: its committed records are the later ones, or it has the leader's whole log and more. The leader hands the partition over to it.
 * - may lead: it leads if it confirms that it has the leader's whole log.
 * - keeps its log: it may have committed records that the leader lacks, and the leader has later ones. It stays out of sync until an operator chooses.
 */
type Verdict = "follows" | "leads" | "may lead" | "keeps its log";

/** Decides whether a follower may drop the records that its leader lacks. */
export function judgeNewerLog(leader: Leader, nodeId: number, request: pb.AttachPartition, metadataVersion: number): Verdict {
  const canHandOver = !needsLevel16Forms(metadataVersion);
  if (!lacksCommitted(leader, request)) {
    // A guarded follower drops nothing but offsets that the partition has deleted, so it is not asked a question that it could fail.
    const isGuarded =
      leader.record.guarded.includes(nodeId) && request.endOffset > Math.max(request.startOffset, leader.replica.startOffset);
    if (!canHandOver || !mayExtendRecoveredLog(leader, nodeId, request)) return isGuarded ? "keeps its log" : "follows";
    return request.extendsLeader || isGuarded || leader.startOffset === 0 ? "leads" : "may lead";
  }
  // Epochs follow the clock (ADR 0022), so what was written since the old copy came back has a later epoch than the follower's records.
  const { log, highWatermark } = leader.replica;
  const maybeCommittedTo = Math.max(highWatermark, leader.startOffset);
  const lastEpoch = log.epochAt(maybeCommittedTo - 1) ?? -1;
  const isNewer = (request.committedEpoch - lastEpoch || request.committedOffset - maybeCommittedTo) > 0;
  return canHandOver && isNewer ? "leads" : "keeps its log";
}

/** Whether the leader lacks a record that the follower knows to be committed, although no operator has accepted a loss since. */
function lacksCommitted({ record, replica: { log } }: Leader, { committedOffset, committedEpoch }: pb.AttachPartition): boolean {
  if (committedOffset <= log.startOffset || committedEpoch < (record.guardedSinceEpoch ?? record.completeSinceEpoch ?? Infinity))
    return false;
  const { epoch, endOffset } = log.epochEnd(committedEpoch);
  return epoch !== committedEpoch || endOffset < committedOffset;
}

/**
 * Whether the leader's log is still as this process found it, but for uncommitted markers, and the follower's is longer. Its further
 * records may be committed without proof, because a high watermark is saved only every few seconds. Keeping them does no harm if they are not.
 */
function mayExtendRecoveredLog(leader: Leader, nodeId: number, request: pb.AttachPartition): boolean {
  const { log, openedEndOffset, highWatermark } = leader.replica;
  const { epoch, endOffset } = electedLogEnd(leader);
  const isAsFound = endOffset === openedEndOffset && highWatermark <= endOffset && !leader.hasTakenRecords;
  // After an ordinary failover, an in-sync follower often has a longer log than the new leader.
  if (!isAsFound || leader.inSync.committed.includes(nodeId)) return false;
  const isLonger = (epoch >= 0 || endOffset === 0) && request.lastEpoch >= epoch && request.endOffset > endOffset;
  // The follower must be fit to join the ISR (P8). Where offsets were given up, equal epochs do not prove equal transactions.
  const isFit = !request.damaged && !request.refusesWrites && request.durableOffset >= endOffset;
  const hasGaps = request.mayHaveGivenUp || log.hasGapWithin(log.startOffset, log.endOffset);
  return isLonger && isFit && !hasGaps && request.startOffset >= log.startOffset;
}

/** The end of the leader's log when it was elected. The epoch is -1 if none of those records is left. */
export function electedLogEnd({ startOffset, replica: { log } }: Leader): { epoch: number; endOffset: number } {
  return { epoch: startOffset > log.startOffset ? (log.epochAt(startOffset - 1) ?? -1) : -1, endOffset: startOffset };
}

/** The refusal for a follower that keeps its log. Its broker logs it, and `ottla cluster status` prints it. */
export function keptRecordsError({ replica }: Leader, nodeId: number, { endOffset }: pb.AttachPartition): ProtocolError {
  const { name, topicName, index, environment } = replica;
  const elect = `ottla partition elect-leader ${topicName} ${index} --unclean --broker`;
  return new ProtocolError(
    "KAFKA_STORAGE_ERROR",
    `Broker ${nodeId} keeps records of ${name}, before offset ${endOffset}, that its leader lacks and that may have been acknowledged. Probably an old copy of a data directory was put back. To keep these records and lose the leader's later ones, run "${elect} ${nodeId}". To keep the leader's instead, run "${elect} ${environment.nodeId}"`,
  );
}
