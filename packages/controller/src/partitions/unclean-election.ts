import type { pb } from "@ottla/protocol";
import { mergeTopicSettings, topicSettings } from "@ottla/settings";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";
import type { Environment } from "../commands/context.ts";
import { partitionName, writeEvent } from "../cluster/events.ts";
import { changePartition, type PartitionChange } from "./partition-change.ts";

/**
 * A leaderless partition waits for its candidates (`lastEligible`): the replicas that were last known to have all committed records. When a
 * replica comes back and may have lost records, it reports where its log ends (`reports`).
 * @returns whether all of them have reported. One that is still away may have the only intact copy (P21 in docs/internals/invariants.md)
 */
function haveAllCandidatesReported({ reports, lastEligible }: pb.PartitionRecord): boolean {
  return lastEligible.length > 0 && lastEligible.every((candidate) => reports.some(({ nodeId }) => nodeId === candidate));
}

/**
 * Elects the replica with the longest reported log, and writes an event that acknowledged records may be lost. A replica that proves
 * such a loss keeps its records (P25). The longest log is the one with the latest epoch and then the highest end offset; a damaged log counts
 * up to its first damage. The winner need not be a candidate. It may have lost records earlier, but if its log is the longest, it has every
 * committed record that the others have. An empty log wins only if all replicas are empty, because the others would delete the only copies.
 * @param isWaitOver false: the broker with the longest log must be live. True: only the logs of live brokers are compared.
 * @returns null when no replica can be elected yet
 */
export function electLongestLog(
  entry: PendingEntry,
  environment: Environment,
  partition: pb.PartitionRecord,
  { isWaitOver }: { readonly isWaitOver: boolean },
): PartitionChange | null {
  const { state } = entry;
  if (!haveAllCandidatesReported(partition)) return null;
  const isLive = ({ nodeId }: pb.ReplicaReport): boolean => state.brokers.isActive(nodeId);
  const longest = longestLog(partition, (report) => !isWaitOver || isLive(report));
  if (!longest || !isLive(longest)) return null;
  const holders = possibleHolders(partition);
  const acceptsLoss = allowsUncleanElection(state, environment, partition);
  if (longest.endOffset === 0 && holders.length > 0) {
    const why = "the candidates that are back have empty logs, so a replica that was out of sync leads";
    const isHolderLive = holders.some((nodeId) => state.brokers.isActive(nodeId));
    return isHolderLive ? electUnclean(entry, environment, partition, why, { acceptsLoss }) : null;
  }
  const change = changePartition(entry, environment, partition, { forced: longest.nodeId, acceptsLoss });
  if (change)
    writeLossEvent(
      entry,
      change,
      `the logs of all candidates were truncated, damaged or replaced, and broker ${longest.nodeId} has the most complete log`,
      longest,
    );
  return change;
}

/**
 * Whether {@link electAfterWait} should be tried if the partition stays leaderless. That requires either reports from all its
 * candidates, or a live replica and a topic that allows unclean elections.
 */
export function canElectUnclean(state: State, environment: Environment, partition: pb.PartitionRecord): boolean {
  if (haveAllCandidatesReported(partition)) return true;
  return allowsUncleanElection(state, environment, partition) && liveReplicas(state, partition).length > 0;
}

/** Elects a leader that may lack acknowledged records, after the wait for a better one is over. */
export function electAfterWait(entry: PendingEntry, environment: Environment, partition: pb.PartitionRecord): PartitionChange | null {
  const recovered = electLongestLog(entry, environment, partition, { isWaitOver: true });
  if (recovered || !allowsUncleanElection(entry.state, environment, partition)) return recovered;
  const why = `no broker that was in sync came back in time, and ${UNCLEAN_ELECTION} is true`;
  return electUnclean(entry, environment, partition, why, { acceptsLoss: true });
}

/** Elects any live replica, and an empty one last: the one with the longest reported log, else an established replica, else one that is
 * still being added.
 * @param why the reason given in the cluster event
 * @returns null when none of the replicas is live */
export function electUnclean(
  entry: PendingEntry,
  environment: Environment,
  partition: pb.PartitionRecord,
  why: string,
  { acceptsLoss }: { readonly acceptsLoss: boolean },
): PartitionChange | null {
  const live = liveReplicas(entry.state, partition);
  const holders = possibleHolders(partition).filter((nodeId) => live.includes(nodeId));
  const choices = holders.length > 0 ? holders : live;
  const longest = longestLog(partition, ({ nodeId }) => choices.includes(nodeId));
  const elected = longest?.nodeId ?? choices.find((nodeId) => !partition.adding.includes(nodeId)) ?? choices[0];
  if (elected === undefined) return null;
  const change = changePartition(entry, environment, partition, { forced: elected, acceptsLoss });
  if (change) writeLossEvent(entry, change, why, longest);
  return change;
}

const UNCLEAN_ELECTION = "unclean.leader.election.enable";

function allowsUncleanElection({ topics, brokerDefaults }: State, { config }: Environment, partition: pb.PartitionRecord): boolean {
  // Only a partition that has had no leader since its restore is in this state. Its other replicas are empty.
  if (partition.elr.length > 0 && partition.lastEligible.length === 0) return false;
  const { configs } = topics.of(partition);
  if (!configs.has(UNCLEAN_ELECTION) && !brokerDefaults.has(UNCLEAN_ELECTION)) return false;
  return topicSettings(config, mergeTopicSettings(brokerDefaults, configs)).uncleanLeaderElectionEnable;
}

function liveReplicas({ brokers }: State, { replicas }: pb.PartitionRecord): number[] {
  return replicas.filter((nodeId) => brokers.isActive(nodeId));
}

/** The replicas that may have records. An intact replica makes no report, even if it is out of sync. */
function possibleHolders({ replicas, reports }: pb.PartitionRecord): number[] {
  return replicas.filter((replica) => !reports.some(({ nodeId, endOffset }) => nodeId === replica && endOffset === 0));
}

function longestLog(partition: pb.PartitionRecord, counts: (report: pb.ReplicaReport) => boolean): pb.ReplicaReport | undefined {
  const reports = partition.reports.filter(counts);
  // A log whose records are all deleted or tiered may know no epoch. They were committed, so a log that ends earlier would reuse offsets.
  const emptied = reports.filter(({ nodeId, lastEpoch }) => lastEpoch < 0 && partition.lastEligible.includes(nodeId));
  const committedTo = Math.max(0, ...emptied.map(({ endOffset }) => endOffset));
  return reports
    .filter(({ endOffset }) => endOffset >= committedTo)
    .sort((a, b) => b.lastEpoch - a.lastEpoch || b.endOffset - a.endOffset)[0];
}

function writeLossEvent(entry: PendingEntry, { before, after }: PartitionChange, why: string, report: pb.ReplicaReport | undefined): void {
  const candidates = [...new Set([...before.lastEligible, ...before.reports.map(({ nodeId }) => nodeId)])];
  const logEndText = report ? `; its log ends at offset ${report.endOffset} of epoch ${report.lastEpoch}` : "";
  writeEvent(
    entry,
    "unclean",
    { nodeId: after.leader, partition: after },
    `Broker ${after.leader} leads ${partitionName(entry, after)} in leader epoch ${after.leaderEpoch}: ${why}${logEndText}. Acknowledged records that the new leader lacks may be lost; candidates were [${candidates.join(", ")}]`,
  );
}
