// A snapshot of a running broker looks like a broker that has crashed, so it may be elected although it lacks acknowledged records. A
// replica that may have the only copy of them is *guarded* until it is in sync again, or an operator has chosen which log stays (P25 in
// docs/internals/invariants.md).

import { type pb, ProtocolError } from "@ottla/protocol";
import { partitionName } from "../cluster/events.ts";
import type { PendingEntry } from "../state/pending-entry.ts";

/**
 * Derives which replicas are guarded after a change. A leader names those that prove that it lacks committed records. Without such proof,
 * a longer log is what every crash leaves behind. It counts only if a data directory was replaced while no replica stayed in sync.
 * @param reports the reports before the change and those that come with it, since `next` may have discarded them
 */
export function deriveGuard(
  before: pb.PartitionRecord,
  next: pb.PartitionRecord,
  reports: readonly pb.ReplicaReport[],
  namedByLeader: readonly number[],
): Pick<pb.PartitionRecord, "isUnconfirmed" | "guarded"> {
  const { replicas, isr, leader } = next;
  const wasUnconfirmed = before.isUnconfirmed || !before.isr.includes(leader);
  const replaced = reports.flatMap(({ nodeId, isReplaced }) => (isReplaced ? nodeId : []));
  const isDoubted = wasUnconfirmed && replaced.length > 0;
  // A replica that has just been in sync, such as a leader that hands over, has nothing that the others lack.
  const mayHaveOnlyCopy = (nodeId: number): boolean =>
    !replaced.includes(nodeId) && (before.guarded.includes(nodeId) || (isDoubted && !before.isr.includes(nodeId)));
  return {
    isUnconfirmed: wasUnconfirmed && isr.length < 2,
    guarded: replicas.filter((nodeId) => !isr.includes(nodeId) && (namedByLeader.includes(nodeId) || mayHaveOnlyCopy(nodeId))),
  };
}

/** @param target the replicas that the partition is to have
 * @throws ProtocolError NOT_ENOUGH_REPLICAS if that would delete a guarded replica */
export function requireGuardedStay(entry: PendingEntry, partition: pb.PartitionRecord, target: readonly number[]): void {
  const nodeId = partition.guarded.find((each) => !target.includes(each));
  if (nodeId === undefined) return;
  const elect = `ottla partition elect-leader ${entry.state.topics.of(partition).name} ${partition.partition} --unclean --broker`;
  const keepOthers = partition.leader === -1 ? "" : `, or "${elect} ${partition.leader}" to keep the leader's`;
  throw new ProtocolError(
    "NOT_ENOUGH_REPLICAS",
    `Cannot remove replica ${nodeId} from ${partitionName(entry, partition)}: it may have the only copy of acknowledged records. Start broker ${nodeId}, with an empty data directory if its disk is lost. If it stays out of sync, run "${elect} ${nodeId}" to keep its records${keepOthers}`,
  );
}
