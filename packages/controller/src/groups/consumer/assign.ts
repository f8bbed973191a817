import { assert, type MemberTasks, pb, type Uuid } from "@ottla/protocol";
import type { PendingEntry } from "../../state/pending-entry.ts";
import type { Group } from "../../state/groups.ts";
import type { State } from "../../state/state.ts";
import { writeGroupEvent } from "../history.ts";
import { type Assignee, assignors, DEFAULT_ASSIGNOR, type TopicToAssign } from "./assignors.ts";
import { PartitionSet } from "../../partitions/partition-set.ts";
import { subscribedTopics } from "./subscriptions.ts";

/** Why the target assignment is recomputed. */
export interface RebalanceCause {
  readonly kind: pb.GroupEvent_Kind;
  /** The member that caused the rebalance, null for a change of topics. */
  readonly member: pb.GroupMemberRecord | null;
  readonly reason?: string;
  /**
   * How long the member's partitions have gone unread, for the group's history. By default the session timeout if the member timed out, and
   * else 0.
   */
  readonly idleMs?: number;
}

/**
 * Bumps the group epoch and computes a new target assignment for every member (KIP-848). Each member then converges on its target through
 * `reconcile`.
 */
export function assignTargets(entry: PendingEntry, groupId: string, cause: RebalanceCause): void {
  const group = entry.state.groups.get(groupId);
  assert(group !== undefined, `cannot assign the partitions of group "${groupId}": it does not exist`);
  const { record, members } = group;
  const targets = targetsOf(entry.state, group);
  const phase = members.size === 0 ? pb.GroupRecord_Phase.EMPTY : pb.GroupRecord_Phase.STABLE;
  const generation = record.generation + 1;
  entry.write({ case: "group", value: { ...record, generation, phase, protocol: assignorOf(group), changedMs: entry.decidedAtMs } });
  // Counts the partitions that get a new owner, for the group's history.
  let moved = 0;
  for (const member of [...members.values()]) {
    const { consumer } = member;
    const target = targets.get(member.memberId);
    if (!consumer || !target) continue;
    const before = PartitionSet.of(consumer.target);
    if (target.equals(before)) continue;
    moved += target.filter((topic, partition) => !before.has(topic, partition)).size;
    entry.write({ case: "groupMember", value: { ...member, consumer: { ...consumer, target: target.toTopics() } } });
  }
  writeGroupEvent(entry, groupId, cause.kind, cause.member, {
    reason: cause.reason ?? "",
    moved,
    ...(cause.idleMs !== undefined && { idleMs: cause.idleMs }),
  });
}

/** Recomputes the target assignment if subscribed topics were created or deleted, or got more partitions. */
export function reassignAfterTopicChange(entry: PendingEntry, groupId: string): void {
  assignTargetsIfOutdated(entry, groupId, { kind: pb.GroupEvent_Kind.TOPICS_CHANGED, member: null });
}

/** As {@link assignTargets}, unless every member would keep its target. */
export function assignTargetsIfOutdated(entry: PendingEntry, groupId: string, cause: RebalanceCause): void {
  const group = entry.state.groups.get(groupId);
  if (group?.record.type === pb.GroupType.CONSUMER && isOutdated(entry.state, group)) assignTargets(entry, groupId, cause);
}

function isOutdated(state: State, group: Group): boolean {
  const targets = targetsOf(state, group);
  return [...group.members.values()].some(
    ({ memberId, consumer }) => consumer && targets.get(memberId)?.equals(PartitionSet.of(consumer.target)) === false,
  );
}

/** Runs the group's assignor. Returns the new target assignment by member id. */
function targetsOf(state: State, group: Group): Map<string, PartitionSet> {
  const members = [...group.members.values()].map(({ memberId, consumer }): Assignee => ({
    id: memberId,
    rack: consumer?.rack ?? "",
    topics: consumer ? subscribedTopics(state, consumer) : new Set(),
    currentTarget: PartitionSet.of(consumer?.target ?? []),
    tasks: consumer?.tasks ? tasksOf(state, consumer.tasks) : null,
  }));
  const subscribedIds = new Set(members.flatMap(({ topics }) => [...topics]));
  const topics = [...subscribedIds].sort().flatMap((id): TopicToAssign[] => {
    const topic = state.topics.get(id);
    if (!topic) return [];
    // The first replica of a partition is its preferred leader.
    return [{ id, racks: topic.partitions.map(({ replicas }) => state.brokers.get(replicas[0] ?? -1)?.rack ?? "") }];
  });
  const assignor = assignors.get(assignorOf(group)) ?? assignors.get(DEFAULT_ASSIGNOR);
  assert(assignor !== undefined, `there is no assignor ${DEFAULT_ASSIGNOR}`);
  return assignor(members, topics);
}

/** Resolves the topic names in the tasks of a stream program's member to topic ids. A stage is a sub-topology. */
function tasksOf({ topics }: State, { stages, keepsCopies }: pb.Tasks): MemberTasks<Uuid> {
  return {
    stages: stages.map(({ topics: names, prepared }) => ({
      topics: names.flatMap((name) => topics.byName(name)?.id ?? []),
      prepared: new Set(prepared),
    })),
    keepsCopies,
  };
}

/** The assignor that most members ask for, or the default one if no member asks for one. */
function assignorOf({ members }: Group): string {
  const votes = new Map<string, number>();
  for (const { consumer } of members.values()) {
    const assignor = consumer?.subscription?.assignor ?? "";
    if (assignor !== "") votes.set(assignor, (votes.get(assignor) ?? 0) + 1);
  }
  let best = DEFAULT_ASSIGNOR;
  for (const [assignor, count] of votes) if (count > (votes.get(best) ?? 0)) best = assignor;
  return best;
}
