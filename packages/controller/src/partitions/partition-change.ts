import { minInSync, isActive } from "@ottla/metadata";
import { assert, uuidFromBytes, pb } from "@ottla/protocol";
import { unusedLeaderEpoch } from "../cluster/clock-counters.ts";
import { hasForgottenElection, hasUncleanEvent } from "../cluster/events.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";
import type { Environment } from "../commands/context.ts";
import { deriveGuard } from "./guarded-replicas.ts";

/** The requested change of a partition. {@link changePartition} derives everything else from it. */
interface RequestedChange {
  readonly replicas?: readonly number[];
  readonly adding?: readonly number[];
  readonly removing?: readonly number[];
  /** Bytes per second that the leader sends to each replica in `adding`, 0 for no limit. */
  readonly addingRate?: number;
  readonly isr?: readonly number[];
  /** Replicas that may lack acknowledged records and so must not be eligible as leaders (P9 in docs/internals/invariants.md). */
  readonly unclean?: readonly number[];
  /** The replica that is to lead, if it is in sync. */
  readonly leader?: number;
  /** The replica that is to lead although it may lack acknowledged records: an unclean election. */
  readonly forced?: number;
  /** Whether an operator has asked for that election, by a command or a setting. Only then do the others drop committed records. */
  readonly acceptsLoss?: boolean;
  /** Replicas that have committed records which the leader lacks. */
  readonly guarded?: readonly number[];
  /** New reports from unclean replicas about where their logs end. */
  readonly reports?: readonly pb.ReplicaReport[];
  /**
   * Whether the leader itself requests the change. That proves that it has begun to lead. Followers then truncate their logs to match the
   * leader's, so their earlier reports are obsolete.
   */
  readonly byLeader?: boolean;
}

/** A partition before and after a change. */
export interface PartitionChange {
  readonly before: pb.PartitionRecord;
  readonly after: pb.PartitionRecord;
}

/**
 * Changes a partition as requested and derives the rest: the in-sync replicas, the eligible replicas and the leader. Completes a
 * reassignment if it can. Eligible replicas (`elr`, KIP-966) are out of sync but have all committed records, so one of them can lead when
 * no replica is in sync. Writes at most one record to the pending entry.
 * @returns null when nothing changes
 */
export function changePartition(
  entry: PendingEntry,
  environment: Environment,
  before: pb.PartitionRecord,
  wanted: RequestedChange,
): PartitionChange | null {
  const { state } = entry;
  const derived = completeReassignment(state, environment, derive(state, environment, before, wanted));
  const sameLeader = derived.leader === before.leader && derived.leaderBrokerEpoch === before.leaderBrokerEpoch;
  if (sameLeader && wanted.forced === undefined && sameReplicaState(before, derived)) return null;
  // Removing a replica starts a new leader epoch, so that the leader (if there is one) forgets how far that replica had got. The replica
  // deletes its log some time later. If it were added again, the leader could otherwise count on records that are gone.
  const someRemoved = derived.leader !== -1 && !before.replicas.every((nodeId) => derived.replicas.includes(nodeId));
  const keepsLeaderEpoch = sameLeader && !someRemoved && wanted.forced === undefined;
  const nextEpoch = before.leaderEpoch + (keepsLeaderEpoch ? 0 : 1);
  // After a restore every broker registers again, which takes it out of sync. So an election among the in-sync replicas need not skip
  // epochs.
  const resumes = derived.leader !== -1 && !before.isr.includes(derived.leader);
  const leaderEpoch = resumes ? unusedLeaderEpoch(nextEpoch, entry.decidedAtMs) : nextEpoch;
  const completeSinceEpoch = wanted.forced === undefined ? completeSince(state, before) : leaderEpoch;
  const after = { ...derived, leaderEpoch, partitionEpoch: before.partitionEpoch + 1, completeSinceEpoch };
  if (wanted.forced !== undefined)
    after.guardedSinceEpoch = wanted.acceptsLoss ? undefined : (before.guardedSinceEpoch ?? completeSince(state, before));
  assertValidPartition(state, after);
  entry.write({ case: "partition", value: after });
  return { before, after };
}

/** A partition that was last changed below metadata.version 16 lacks the epoch, which then follows from the events. */
function completeSince(state: State, partition: pb.PartitionRecord): number {
  const { completeSinceEpoch, leaderEpoch } = partition;
  // A new partition has had no election, and thousands of them must not each search the events.
  if (completeSinceEpoch !== undefined || leaderEpoch === 0) return completeSinceEpoch ?? 0;
  return hasUncleanEvent(state, partition) || hasForgottenElection(state) ? leaderEpoch : 0;
}

export function minInSyncOf(state: State, { config }: Environment, partition: pb.PartitionRecord): number {
  const configured = state.topics.of(partition).configs.get(MIN_IN_SYNC) ?? state.brokerDefaults.get(MIN_IN_SYNC);
  return minInSync(configured === undefined ? config.minInsyncReplicas : Number(configured), partition);
}

export const MIN_IN_SYNC = "min.insync.replicas";

/** Whether the partition's leader is live and still the incarnation that was elected. */
export function hasLeader(state: State, { leader, leaderBrokerEpoch }: pb.PartitionRecord): boolean {
  return state.brokers.isActive(leader) && state.brokers.get(leader)?.brokerEpoch === leaderBrokerEpoch;
}

/** Applies the request, and derives from it the in-sync and eligible replicas, the leader and the reports to keep. */
function derive(state: State, environment: Environment, before: pb.PartitionRecord, wanted: RequestedChange): pb.PartitionRecord {
  const next = { ...before };
  if (wanted.replicas) next.replicas = [...wanted.replicas];
  if (wanted.adding) next.adding = [...wanted.adding];
  if (wanted.removing) next.removing = [...wanted.removing];
  if (wanted.addingRate !== undefined) next.addingRate = wanted.addingRate;
  const onlyReplicas = (nodes: readonly number[]): number[] => nodes.filter((nodeId) => next.replicas.includes(nodeId));
  next.isr = onlyReplicas(wanted.isr ?? before.isr);
  // A replica that leaves the in-sync ones stays eligible, unless it may lack records.
  const eligible = (nodeId: number): boolean => !next.isr.includes(nodeId) && wanted.unclean?.includes(nodeId) !== true;
  next.elr = onlyReplicas([...new Set([...before.isr, ...before.elr])]).filter(eligible);
  if (wanted.forced !== undefined) {
    next.isr = [wanted.forced];
    next.elr = [];
  }
  const leader = chooseLeader(state, environment, next, wanted.forced ?? wanted.leader);
  // A leader that is chosen from the eligible replicas becomes the only in-sync replica.
  if (leader && next.isr.length === 0) {
    next.isr = [leader.nodeId];
    next.elr = next.elr.filter((nodeId) => nodeId !== leader.nodeId);
  }
  // With enough replicas in sync the high watermark advances, so the replicas that are out of sync no longer have all committed records.
  if (next.isr.length >= minInSyncOf(state, environment, next)) next.elr = [];
  next.leader = leader?.nodeId ?? -1;
  next.leaderBrokerEpoch = leader?.brokerEpoch ?? 0;
  // While there is no leader, remember which replicas were in sync or eligible under the last one. An unclean election waits for their
  // reports.
  next.lastEligible = leader ? [] : onlyReplicas(before.leader === -1 ? before.lastEligible : [...new Set([...before.isr, ...before.elr])]);
  // Discard the reports only when a leader has proved that it leads, or is forced. A normal election is not enough: the new leader may die
  // at once and come back with a shortened log. The reports are then needed to find the longest log.
  const allReports = [...(wanted.reports ?? []), ...before.reports];
  const reports = wanted.byLeader || wanted.forced !== undefined ? [] : allReports;
  // For each replica that is neither in sync nor eligible, only its newest report is kept.
  const isInSyncOrEligible = (nodeId: number): boolean => next.isr.includes(nodeId) || next.elr.includes(nodeId);
  next.reports = next.replicas.flatMap((nodeId) =>
    isInSyncOrEligible(nodeId) ? [] : (reports.find((report) => report.nodeId === nodeId) ?? []),
  );
  const guard = wanted.acceptsLoss ? { isUnconfirmed: false, guarded: [] } : deriveGuard(before, next, allReports, wanted.guarded ?? []);
  return Object.assign(next, guard);
}

/**
 * Chooses the leader from the live in-sync replicas, or from the eligible ones when none is in sync: the requested one, else the present
 * leader, else the best that is no last resort, else any.
 */
function chooseLeader(
  state: State,
  { lastResortLeaders }: Environment,
  partition: pb.PartitionRecord,
  requested: number | undefined,
): pb.BrokerRecord | undefined {
  const { replicas, isr, elr, leader, leaderBrokerEpoch } = partition;
  const candidates = replicas.flatMap((nodeId) => {
    const broker = state.brokers.get(nodeId);
    return broker && isActive(broker) && (isr.length > 0 ? isr : elr).includes(nodeId) ? [broker] : [];
  });
  return (
    candidates.find(({ nodeId }) => nodeId === requested) ??
    candidates.find(({ nodeId, brokerEpoch }) => nodeId === leader && brokerEpoch === leaderBrokerEpoch) ??
    bestSuccessor(
      state,
      partition,
      candidates.filter(({ nodeId }) => !lastResortLeaders.has(nodeId)),
    ) ??
    candidates[0]
  );
}

/**
 * The preferred replica if it is among the candidates, or else the one that leads the fewest partitions. Each election changes that count,
 * so the partitions of a failed broker are spread over the others. Replicas that an operator has assigned take over in their order, as
 * in Kafka: the last one may be far away, and would always lead the fewest.
 * @param candidates in the order of the replicas, which breaks ties
 */
export function bestSuccessor(
  { partitions }: State,
  { replicas, removing, placedBy }: pb.PartitionRecord,
  candidates: readonly pb.BrokerRecord[],
): pb.BrokerRecord | undefined {
  const cost = ({ nodeId }: pb.BrokerRecord): number => {
    if (removing.includes(nodeId)) return Number.MAX_SAFE_INTEGER;
    return nodeId === replicas[0] || placedBy === pb.PlacedBy.OPERATOR ? -1 : partitions.load(nodeId).leaders;
  };
  return candidates.toSorted((a, b) => cost(a) - cost(b))[0];
}

/**
 * Completes a reassignment once all added replicas are in sync, by removing the old ones. Returns the partition unchanged if too few
 * replicas would stay in sync, or if an old one is guarded.
 */
function completeReassignment(state: State, environment: Environment, partition: pb.PartitionRecord): pb.PartitionRecord {
  const { adding, removing, replicas, isr, elr, leader } = partition;
  if (adding.length === 0 && removing.length === 0) return partition;
  if (leader === -1 || !adding.every((nodeId) => isr.includes(nodeId))) return partition;
  if (partition.guarded.some((nodeId) => removing.includes(nodeId))) return partition;
  const kept = { ...partition, replicas: replicas.filter((nodeId) => !removing.includes(nodeId)), adding: [] };
  const inSync = isr.filter((nodeId) => kept.replicas.includes(nodeId));
  const keepsMinIsr = inSync.length >= minInSyncOf(state, environment, kept);
  // A partition that is already below min.insync.replicas may complete too, provided that it loses no copy of its committed records:
  // neither an in-sync replica nor an eligible one.
  const keepsSmallIsr = isr.length < minInSyncOf(state, environment, partition) && inSync.length === isr.length;
  const removesEligible = elr.some((nodeId) => removing.includes(nodeId));
  if (inSync.length === 0 || !(keepsMinIsr || (keepsSmallIsr && !removesEligible))) return partition;
  return derive(state, environment, partition, { replicas: kept.replicas, adding: [], removing: [], addingRate: 0, isr: inSync });
}

function sameReplicaState(a: pb.PartitionRecord, b: pb.PartitionRecord): boolean {
  return (
    a.addingRate === b.addingRate &&
    sameList(a.replicas, b.replicas) &&
    sameMembers(a.isr, b.isr) &&
    sameMembers(a.elr, b.elr) &&
    sameMembers(a.adding, b.adding) &&
    sameMembers(a.removing, b.removing) &&
    sameMembers(a.lastEligible, b.lastEligible) &&
    sameMembers(a.guarded, b.guarded) &&
    a.reports.length === b.reports.length &&
    a.reports.every((report, at) => sameReport(report, b.reports[at]))
  );
}

export function sameReport(a: pb.ReplicaReport, b: pb.ReplicaReport | undefined): boolean {
  return a.nodeId === b?.nodeId && a.lastEpoch === b.lastEpoch && a.endOffset === b.endOffset;
}

export function sameList(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((each, at) => each === b[at]);
}

function sameMembers(a: readonly number[], b: readonly number[]): boolean {
  return a.length === b.length && a.every((each) => b.includes(each));
}

/**
 * Asserts that no replica is both in sync and eligible (P11 in docs/internals/invariants.md), that only live brokers are in sync, and that
 * the leader is in sync.
 */
function assertValidPartition(state: State, record: pb.PartitionRecord): void {
  const { replicas, isr, elr, leader } = record;
  const live = isr.every((nodeId) => state.brokers.isActive(nodeId));
  const isrAndElrValid =
    isr.every((nodeId) => replicas.includes(nodeId) && !elr.includes(nodeId)) && elr.every((nodeId) => replicas.includes(nodeId));
  const leaderValid = leader === -1 ? isr.length === 0 : isr.includes(leader);
  // The text is made only if it is needed: thousands of partitions may change at once.
  if (!live || !isrAndElrValid || !leaderValid)
    assert(false, `a partition became ${JSON.stringify({ ...record, topicId: uuidFromBytes(record.topicId) })} (P11)`);
}
