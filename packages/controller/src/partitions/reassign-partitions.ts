import { isBalanceMove, isRunningOut, LEVEL_WITH_RELIEF } from "@ottla/metadata";
import { needsLevel16Forms, pb, ProtocolError } from "@ottla/protocol";
import { endBalance, movesInProgress } from "../balance/progress.ts";
import { metadataVersionOf } from "../cluster/metadata-version.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { Environment, Context } from "../commands/context.ts";
import { describePartitions, formatNodeIds, partitionName, writeEvent, writePartitionEvents } from "../cluster/events.ts";
import { failedOutcome, outcomeOf } from "../commands/outcome.ts";
import { findPartition } from "../topics/find-topic.ts";
import { requireGuardedStay } from "./guarded-replicas.ts";
import { writeLeaderEvents } from "./leader-events.ts";
import { changePartition, hasLeader, minInSyncOf, sameList, type PartitionChange } from "./partition-change.ts";
import { checkReplicaCount } from "../topics/placement.ts";

/**
 * Starts or cancels the reassignment of each given partition. Each partition succeeds or fails on its own: `outcomeOf` turns a thrown
 * ProtocolError into its result.
 */
export function reassignPartitions(context: Context, call: pb.ReassignPartitionsCall): pb.ReassignPartitionsAnswer {
  const { entry } = context;
  const changes: PartitionChange[] = [];
  let cancelsBalance = false;
  const partitions = call.partitions.map(({ topicId, partition, replicas, cancel, isRepair }) => ({
    topicId,
    partition,
    ...outcomeOf(() => {
      const before = findPartition(entry.state, topicId, partition);
      const change = cancel
        ? checkedCancel(context, before, replicas)
        : (isRepair ? startReassignment : assignByHand)(entry, context, before, checkedTarget(context, before, replicas), call.rate);
      if (change) changes.push(change);
      cancelsBalance ||= cancel && isBalanceMove(before);
    }),
  }));
  writeMoveEvents(entry, changes, "an operator asked for it");
  // The balance would only start the move again.
  if (cancelsBalance) cancelBalance(context, "an operator cancelled one of its moves");
  return { partitions };
}

/** Like {@link startReassignment}, but no balance moves the partition afterwards. */
function assignByHand(
  entry: PendingEntry,
  environment: Environment,
  before: pb.PartitionRecord,
  target: readonly number[],
  rate: number,
): PartitionChange | null {
  const placedBy = pb.PlacedBy.OPERATOR;
  const change = startReassignment(entry, environment, before, target, rate, placedBy);
  // An operator who names the replicas that the partition has already wants them to stay.
  if (!change && before.placedBy !== placedBy && !needsLevel16Forms(metadataVersionOf(entry.state)))
    entry.write({ case: "partition", value: { ...before, placedBy, partitionEpoch: before.partitionEpoch + 1 } });
  return change;
}

/**
 * Starts to reassign a partition to the target brokers, replacing any reassignment in progress. It completes at once if nothing has to be
 * copied.
 * @param target the replicas that the partition has once the reassignment is complete
 * @param rate bytes per second that the leader sends to each added replica, 0 for no limit
 * @param placedBy by default it stays, but `BALANCE` becomes `CONTROLLER`, or a balance would take the move for its own
 * @returns null if nothing changes
 * @throws ProtocolError NOT_ENOUGH_REPLICAS when too few replicas would stay in sync, or a guarded one would be removed
 */
export function startReassignment(
  entry: PendingEntry,
  environment: Environment,
  before: pb.PartitionRecord,
  target: readonly number[],
  rate: number,
  placedBy: pb.PartitionRecord["placedBy"] = before.placedBy === pb.PlacedBy.BALANCE ? pb.PlacedBy.CONTROLLER : before.placedBy,
): PartitionChange | null {
  const original = originalReplicas(before);
  const adding = target.filter((nodeId) => !original.includes(nodeId));
  const removing = original.filter((nodeId) => !target.includes(nodeId));
  // The replicas in `removing` stay until the reassignment is complete.
  const replicas = [...target, ...removing];
  checkRemoved(entry, environment, before, replicas);
  requireGuardedStay(entry, before, target);
  const addingRate = adding.length > 0 ? rate : 0;
  return changePartition(entry, environment, { ...before, placedBy }, { replicas, adding, removing, addingRate });
}

/** Returns to the replicas from before the reassignment and removes those that it had added.
 * @throws ProtocolError NOT_ENOUGH_REPLICAS when too few replicas would stay in sync */
function cancelReassignment(entry: PendingEntry, environment: Environment, before: pb.PartitionRecord): PartitionChange | null {
  const { adding, removing } = before;
  // A balance puts the new replica in the position of the old one, which gets it back, or the preferred leader would change.
  const replicas = isBalanceMove(before)
    ? targetReplicas(before).flatMap((nodeId) => (adding.includes(nodeId) ? removing : nodeId))
    : originalReplicas(before);
  checkRemoved(entry, environment, before, replicas);
  requireGuardedStay(entry, before, replicas);
  return changePartition(entry, environment, before, { replicas, adding: [], removing: [], addingRate: 0 });
}

/** Cancels the reassignments of the partitions. A move continues if too few replicas would stay in sync without the one that it adds. */
export function cancelMoves(entry: PendingEntry, environment: Environment, partitions: readonly pb.PartitionRecord[], why: string): void {
  const changes: PartitionChange[] = [];
  for (const before of partitions)
    try {
      const change = cancelReassignment(entry, environment, before);
      if (change) changes.push(change);
    } catch (error) {
      // `failedOutcome` is called only to rethrow any error that is not a ProtocolError.
      failedOutcome(error);
    }
  writeMoveEvents(entry, changes, why);
}

export function cancelBalance(context: Context, why: string): void {
  const { entry } = context;
  endBalance(entry, pb.Balance_Phase.CANCELLED, `The balance was cancelled: ${why}; replicas that have already moved stay where they are`);
  cancelMoves(entry, context, movesInProgress(entry.state), "the balance was cancelled");
  if (metadataVersionOf(entry.state) < LEVEL_WITH_RELIEF) return;
  // The moves off a disk that is running out would otherwise start again within seconds.
  for (const broker of entry.state.brokers.notDraining())
    if (isRunningOut(context.disks.byBroker.get(broker.nodeId))) entry.write({ case: "broker", value: { ...broker, reliefCancelled: {} } });
}

/** The replicas as they were before the reassignment in progress. */
export function originalReplicas({ replicas, adding }: pb.PartitionRecord): number[] {
  return replicas.filter((nodeId) => !adding.includes(nodeId));
}

/** The replicas as they will be after the reassignment in progress. */
export function targetReplicas({ replicas, removing }: pb.PartitionRecord): number[] {
  return replicas.filter((nodeId) => !removing.includes(nodeId));
}

/** Adds the reassignments, and the changes of leaders that they caused, to the history that `ottla cluster events` shows. */
export function writeMoveEvents(entry: PendingEntry, changes: readonly PartitionChange[], why: string): void {
  const events = changes.map(({ after }) => {
    const { adding, removing, replicas } = after;
    const inProgress = adding.length > 0 || removing.length > 0;
    const text = (): string =>
      inProgress
        ? `${partitionName(entry, after)} moves to brokers ${formatNodeIds(targetReplicas(after))}, adding ${formatNodeIds(adding)}, then removing ${formatNodeIds(removing)}: ${why}`
        : `${partitionName(entry, after)} now has replicas on brokers ${formatNodeIds(replicas)}: ${why}`;
    return { partition: after, text };
  });
  // If there are too many partitions for one event each, the callback writes a summary instead.
  writePartitionEvents(entry, "reassigned", events, () => {
    const partitionList = describePartitions(
      entry,
      changes.map(({ after }) => after),
    );
    writeEvent(entry, "reassigned", {}, `Replicas of ${partitionList} are being moved: ${why}`);
  });
  writeLeaderEvents(entry, changes, "its replicas were reassigned");
}

function checkedCancel(context: Context, before: pb.PartitionRecord, replicas: readonly number[]): PartitionChange | null {
  const { entry } = context;
  const name = partitionName(entry, before);
  if (replicas.length > 0)
    throw new ProtocolError(
      "INVALID_REQUEST",
      `Cannot cancel the reassignment of ${name} and name replicas ${formatNodeIds(replicas)} for it at once`,
    );
  if (before.adding.length === 0 && before.removing.length === 0)
    throw new ProtocolError(
      "NO_REASSIGNMENT_IN_PROGRESS",
      `${name} is not being reassigned: its replicas are ${formatNodeIds(before.replicas)}`,
    );
  return cancelReassignment(entry, context, before);
}

function checkedTarget({ entry }: Context, before: pb.PartitionRecord, target: readonly number[]): readonly number[] {
  const { state } = entry;
  checkReplicaCount(state, `move ${partitionName(entry, before)}`, target);
  const refuse = (why: string): never => {
    throw new ProtocolError(
      "INVALID_REPLICA_ASSIGNMENT",
      `Cannot move ${partitionName(entry, before)} to ${formatNodeIds(target)}: ${why}`,
    );
  };
  if (target.length === 0) refuse("it needs at least one replica");
  const duplicate = target.find((nodeId, at) => target.indexOf(nodeId) !== at);
  if (duplicate !== undefined) refuse(`broker ${duplicate} is named twice`);
  for (const nodeId of target) {
    const broker = state.brokers.get(nodeId);
    if (!broker) return refuse(`broker ${nodeId} is not registered`);
    if (broker.draining && !originalReplicas(before).includes(nodeId))
      refuse(`broker ${nodeId} is being drained; cancel the drain first or choose another broker`);
  }
  return target;
}

/** Replacing or cancelling a reassignment can remove, at once, replicas that this reassignment had added. Refuses the removal in two cases:
 * - A removed replica is an eligible leader replica (`elr`, KIP-966). It may hold acknowledged records that too few others have.
 * - A removed replica is in sync, and fewer than min.insync.replicas would stay in sync.
 * @param replicas the replicas right after the change
 * @throws ProtocolError NOT_ENOUGH_REPLICAS */
function checkRemoved(entry: PendingEntry, environment: Environment, before: pb.PartitionRecord, replicas: readonly number[]): void {
  const { isr, elr, lastEligible } = before;
  const removedEligible = [...new Set([...elr, ...lastEligible])].filter((nodeId) => !replicas.includes(nodeId));
  if (removedEligible.length > 0)
    throw new ProtocolError(
      "NOT_ENOUGH_REPLICAS",
      `Cannot remove replicas ${formatNodeIds(removedEligible)} from ${partitionName(entry, before)}: too few replicas are in sync, and acknowledged records may exist nowhere else; start ${formatNodeIds(removedEligible)} again and wait until more are in sync`,
    );
  const remainingIsr = isr.filter((nodeId) => replicas.includes(nodeId));
  if (remainingIsr.length === isr.length) return;
  const min = minInSyncOf(entry.state, environment, before);
  const name = partitionName(entry, before);
  if (remainingIsr.length < min || remainingIsr.length === 0)
    throw new ProtocolError(
      "NOT_ENOUGH_REPLICAS",
      `Cannot remove replicas ${formatNodeIds(isr.filter((nodeId) => !replicas.includes(nodeId)))} from ${name}: ${remainingIsr.length} of its in-sync replicas ${formatNodeIds(isr)} would stay, and min.insync.replicas is ${min}; wait until more are in sync`,
    );
}

/** Returns why a reassignment of the partition could not make progress now; null when it can. */
export function reassignmentObstacle(entry: PendingEntry, partition: pb.PartitionRecord): ProtocolError | null {
  if (hasLeader(entry.state, partition)) return null;
  return new ProtocolError(
    "LEADER_NOT_AVAILABLE",
    `${partitionName(entry, partition)} has no leader to copy from: it waits for one of brokers ${formatNodeIds(partition.lastEligible)}`,
  );
}

export function hasTargetReplicas(partition: pb.PartitionRecord, target: readonly number[]): boolean {
  return sameList(targetReplicas(partition), target);
}
