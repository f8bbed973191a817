import { isActive } from "@ottla/metadata";
import { pb } from "@ottla/protocol";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";
import type { Environment } from "../commands/context.ts";
import { bestSuccessor, changePartition, type PartitionChange, sameReport } from "./partition-change.ts";
import { writeLeaderEvents } from "./leader-events.ts";
import { electLongestLog } from "./unclean-election.ts";

/**
 * Removes a broker from the in-sync replicas of its partitions, and elects new leaders for those that it led. If no replica can lead, the
 * partition stays leaderless until one of the replicas that were in sync or eligible returns. Eligible replicas (`elr`, KIP-966) are out of
 * sync but have all committed records. Other brokers that the same decision has fenced leave in the same change.
 * @param uncleanReportOf returns null unless the broker's replica is unclean, that is, may lack acknowledged records. For an unclean
 *   replica it returns a report of where the log ends, by which an unclean election can later find the longest log.
 */
export function removeFromIsr(
  entry: PendingEntry,
  environment: Environment,
  nodeId: number,
  uncleanReportOf: (partition: pb.PartitionRecord) => pb.ReplicaReport | null = () => null,
  partitions: readonly pb.PartitionRecord[] = [...entry.state.partitions.onBroker(nodeId)],
): PartitionChange[] {
  const changes: PartitionChange[] = [];
  for (const partition of partitions) {
    const report = uncleanReportOf(partition);
    const isInSync = partition.isr.includes(nodeId) || partition.leader === nodeId;
    // Even if the replica is out of sync, a report changes the partition in two cases. An eligible replica must stop being eligible (P9 in
    // docs/internals/invariants.md), and a new report must be stored.
    const reportChangesPartition =
      report !== null && (partition.elr.includes(nodeId) || !partition.reports.some((known) => sameReport(known, report)));
    if (!isInSync && !reportChangesPartition) continue;
    const isr = partition.isr.filter((each) => each !== nodeId && entry.state.brokers.isActive(each));
    const change = changePartition(entry, environment, partition, { isr, ...(report ? { unclean: [nodeId], reports: [report] } : {}) });
    if (change) changes.push(change);
  }
  return changes;
}

/** Called when `broker` has become live: elects leaders for the leaderless partitions that have a replica on it. */
export function electWhereLeaderless(entry: PendingEntry, environment: Environment, broker: pb.BrokerRecord): PartitionChange[] {
  const { leaderless } = entry.state.partitions;
  const changes: PartitionChange[] = [];
  for (const partition of [...leaderless]) {
    if (!partition.replicas.includes(broker.nodeId)) continue;
    // With an empty request, `changePartition` elects a live eligible replica if there is one. If it changes nothing, try the unclean
    // replica with the longest log. That election requires that all candidates have reported and, until the wait is over, that the broker
    // with the longest log is live.
    const change =
      changePartition(entry, environment, partition, {}) ?? electLongestLog(entry, environment, partition, { isWaitOver: false });
    if (change) changes.push(change);
  }
  return changes;
}

/** Returns leadership to preferred leaders that are in sync again.
 * @param isSettled whether a broker has been live for long enough to lead again
 * @param max how many partitions may change their leader
 * @returns how many partitions changed their leader */
export function electPreferredLeaders(
  entry: PendingEntry,
  environment: Environment,
  isSettled: (nodeId: number) => boolean,
  max: number,
): number {
  const { brokers, partitions } = entry.state;
  const changes: PartitionChange[] = [];
  for (const partition of [...partitions.imbalanced]) {
    const [preferred] = partition.replicas;
    const broker = preferred === undefined ? undefined : brokers.get(preferred);
    if (!broker || broker.draining || environment.lastResortLeaders.has(broker.nodeId) || !isSettled(broker.nodeId)) continue;
    if (!partition.isr.includes(broker.nodeId) || partition.removing.includes(broker.nodeId)) continue;
    const change = changePartition(entry, environment, partition, { leader: broker.nodeId });
    if (change) changes.push(change);
    if (changes.length >= max) break;
  }
  writeLeaderEvents(entry, changes, "the preferred leader is in sync again");
  return changes.length;
}

/** Moves leadership from a broker to other replicas that have all committed records, except to those that lead only as a last resort.
 * @param why the reason given in the cluster event */
export function moveLeadersAway(entry: PendingEntry, environment: Environment, nodeId: number, why: string): PartitionChange[] {
  const changes: PartitionChange[] = [];
  for (const partition of [...entry.state.partitions.onBroker(nodeId)]) {
    const leader = partition.leader === nodeId ? successorOf(entry.state, environment, partition) : undefined;
    if (leader === undefined) continue;
    // An eligible replica can be elected only when none is in sync.
    const change = changePartition(entry, environment, partition, partition.isr.includes(leader) ? { leader } : { leader, isr: [] });
    if (change) changes.push(change);
  }
  writeLeaderEvents(entry, changes, why);
  return changes;
}

/** Whether {@link moveLeadersAway} has anything to do. */
export function canMoveLeaders(state: State, environment: Environment, nodeId: number): boolean {
  for (const partition of state.partitions.onBroker(nodeId))
    if (partition.leader === nodeId && successorOf(state, environment, partition) !== undefined) return true;
  return false;
}

/**
 * Called after min.insync.replicas has changed. Clears the eligible replicas of the partitions that now have enough in-sync replicas (P11
 * in docs/internals/invariants.md). `changePartition` derives that from an empty request.
 */
export function updateEligibleReplicas(entry: PendingEntry, environment: Environment, partitions: Iterable<pb.PartitionRecord>): void {
  for (const partition of [...partitions]) if (partition.elr.length > 0) changePartition(entry, environment, partition, {});
}

/** The replica that can take over from the current leader, if there is one. */
function successorOf(state: State, { lastResortLeaders }: Environment, partition: pb.PartitionRecord): number | undefined {
  const { replicas, removing, isr, elr, leader } = partition;
  // A leader that its followers cannot reach may have removed them all from the ISR. They still have every committed record.
  const isAloneAndUnreachable = isr.length === 1 && state.brokers.get(leader)?.demotion?.cause === pb.Demotion_Cause.UNREACHABLE;
  const complete = isAloneAndUnreachable ? elr : isr;
  const candidates = replicas
    .filter((nodeId) => nodeId !== leader && complete.includes(nodeId) && !removing.includes(nodeId) && !lastResortLeaders.has(nodeId))
    .flatMap((nodeId) => state.brokers.get(nodeId) ?? []);
  return bestSuccessor(state, partition, candidates.filter(isActive))?.nodeId;
}
