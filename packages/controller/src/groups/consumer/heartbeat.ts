import { pb, ProtocolError } from "@ottla/protocol";
import { groupConfig } from "@ottla/settings";
import { type Context, RetryLaterError } from "../../commands/context.ts";
import { fencedInstance, requireGroupNotFull, staticMember, unknownMember } from "../members.ts";
import { assignTargets, assignTargetsIfOutdated } from "./assign.ts";
import { checkHeartbeat, TEMPORARY_LEAVE_EPOCH } from "./check-heartbeat.ts";
import { groupToJoin } from "./group-type.ts";
import { removeMember } from "../remove-member.ts";
import { PartitionSet } from "../../partitions/partition-set.ts";
import { reconcile } from "./reconcile.ts";
import { writeRebalanced } from "../history.ts";

const { JOINED, REPLACED, SUBSCRIBED } = pb.GroupEvent_Kind;

/**
 * Handles a consumer's heartbeat (KIP-848): adds the member to the group if it is new, restarts its session timeout, and answers with its
 * assignment.
 * @throws ProtocolError; RetryLaterError while a long-polling consumer's epoch and assignment are unchanged
 */
export function consumerHeartbeat(context: Context, call: pb.ConsumerHeartbeatCall): pb.ConsumerHeartbeatAnswer {
  checkHeartbeat(call);
  // A consumer leaves with a negative epoch, and joins with epoch 0.
  if (call.memberEpoch < 0) return leave(context, call);
  const { entry } = context;
  const recordCountBefore = entry.records.length;
  const existing = call.memberEpoch === 0 ? join(context, call) : requireKnownMember(context, call);
  updateSubscription(context, call, existing);
  const after = reconcileMember(context, call.group, call.memberId, call.held ? PartitionSet.of(call.held.topics) : null);
  context.memberWatch.restartSessionTimeout(after);
  // A full heartbeat, with all fields set, gets the assignment even if it has not changed (KIP-848).
  const isFullHeartbeat = call.subscription !== undefined && call.held !== undefined && call.rebalanceTimeoutMs > 0;
  // A member's `generation` is its member epoch.
  const hasChanged = call.memberEpoch !== after.generation || entry.records.length > recordCountBefore;
  // Long polling: with nothing new to say, hold the answer back until the assignment changes. `mayWait` turns false when the call has
  // waited long enough.
  if (!hasChanged && call.waitMs > 0 && context.mayWait) throw new RetryLaterError(assignmentKey(after));
  return {
    memberId: after.memberId,
    memberEpoch: after.generation,
    heartbeatIntervalMs: groupConfig(context.config, entry.state.groupConfigs.of(call.group)).consumerHeartbeatIntervalMs,
    assignment: isFullHeartbeat || hasChanged ? { topics: after.consumer?.assigned ?? [] } : undefined,
  };
}

/** The wait key of a long-polling heartbeat, which waits for a change of the member's assignment. */
export function assignmentKey({ group, memberId }: Pick<pb.GroupMemberRecord, "group" | "memberId">): string {
  return `assignment ${group.length} ${group} ${memberId}`;
}

/**
 * Moves the member one step towards its target assignment. Records the end of the rebalance in the group's history once all members have
 * reached theirs.
 * @param held the partitions that the member reports to own; null if it does not report them
 */
export function reconcileMember({ entry }: Context, groupId: string, memberId: string, held: PartitionSet | null): pb.GroupMemberRecord {
  const group = entry.state.groups.get(groupId);
  const before = group?.members.get(memberId);
  if (!group || !before) throw new Error(`member ${memberId} of group "${groupId}" cannot be reconciled: it does not exist`);
  const after = reconcile(group, before, held);
  if (after === before) return before;
  entry.write({ case: "groupMember", value: after });
  if (group.holdings.isReconciled) writeRebalanced(entry, groupId);
  return after;
}

/** @throws ProtocolError UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID, FENCED_MEMBER_EPOCH */
function requireKnownMember({ entry }: Context, call: pb.ConsumerHeartbeatCall): pb.GroupMemberRecord {
  const group = entry.state.groups.get(call.group);
  const existing = group?.members.get(call.memberId);
  // The member id is unknown but its instance id is in use: another process has replaced this static member.
  if (!existing && group && call.instanceId !== undefined && staticMember(group, call.instanceId))
    throw fencedInstance(call.group, call.instanceId);
  if (!existing?.consumer) throw unknownMember(call.group, call.memberId);
  const { generation, consumer } = existing;
  // The answer that raised the epoch may have been lost. So the previous epoch is accepted too, if the consumer holds only partitions
  // assigned to it.
  const missedEpochBump = call.memberEpoch === consumer.previousEpoch && !mayHoldUnassigned(call, consumer);
  if (call.memberEpoch !== generation && !missedEpochBump)
    throw new ProtocolError(
      "FENCED_MEMBER_EPOCH",
      `Member "${call.memberId}" of group "${call.group}" is in epoch ${generation}, not ${call.memberEpoch}; drop all partitions and join again`,
    );
  return existing;
}

/** Whether the consumer reports partitions that are not assigned to it, or does not report its partitions at all. */
function mayHoldUnassigned({ held }: pb.ConsumerHeartbeatCall, { assigned }: pb.ConsumerState): boolean {
  const assignedSet = PartitionSet.of(assigned);
  return held === undefined || PartitionSet.of(held.topics).filter((topic, partition) => !assignedSet.has(topic, partition)).size > 0;
}

function join(context: Context, call: pb.ConsumerHeartbeatCall): pb.GroupMemberRecord {
  const { entry, config, requester } = context;
  const group = groupToJoin(context, call.group);
  const former = call.instanceId === undefined ? undefined : staticMember(group, call.instanceId);
  // `former` is the member that has this instance id now. The joining consumer may replace it in three cases:
  // - `former` is a classic member (only those have `protocols`). These do not leave when they stop, so it may well be gone.
  // - `former` is `away`: it has left temporarily.
  // - The consumer sets `takesOver`, to replace a process whose session has not ended yet.
  const isInstanceIdInUse = former?.protocols.length === 0 && former.consumer?.away !== true && !call.takesOver;
  if (former && former.memberId !== call.memberId && isInstanceIdInUse)
    throw new ProtocolError(
      "UNRELEASED_INSTANCE_ID",
      `Another process is static member "${call.instanceId}" of group "${call.group}"; give each process its own instance id`,
    );
  const existing = former ?? group.members.get(call.memberId);
  if (!existing) requireGroupNotFull(context, group);
  const member: pb.GroupMemberRecord = {
    group: call.group,
    memberId: call.memberId,
    instanceId: call.instanceId,
    protocols: [],
    assignment: new Uint8Array(0),
    clientId: requester?.clientId ?? "",
    clientHost: `/${requester?.host ?? ""}`,
    sessionTimeoutMs: groupConfig(config, entry.state.groupConfigs.of(call.group)).consumerSessionTimeoutMs,
    rebalanceTimeoutMs: call.rebalanceTimeoutMs,
    generation: 0,
    consumer: {
      rack: call.rack,
      subscription: call.subscription,
      previousEpoch: 0,
      away: false,
      tasks: call.tasks,
      reader: readerOf(context, call.subscription),
      // A rejoining member holds no partitions yet, but keeps its target assignment.
      target: existing?.consumer?.target ?? [],
      assigned: [],
      revoking: [],
    },
  };
  if (existing) entry.write({ case: "removeGroupMember", value: { group: call.group, memberId: existing.memberId } });
  entry.write({ case: "groupMember", value: member });
  // A static member that returns with the same subscription and tasks causes no rebalance, even if its standby copies have changed.
  const isUnchangedRejoin =
    former !== undefined &&
    sameSubscription(former.consumer?.subscription, call.subscription) &&
    sameTasks(withoutCopies(former.consumer?.tasks), withoutCopies(call.tasks));
  if (!isUnchangedRejoin) assignTargets(entry, call.group, { kind: former ? REPLACED : JOINED, member });
  return entry.state.groups.get(call.group)?.members.get(call.memberId) ?? member;
}

/**
 * A pattern matches only topics that the user's ACLs allow, so that user is stored with the member as its `reader`. Undefined without a
 * pattern: the broker has already authorized the topics that are subscribed by name.
 */
function readerOf({ requester }: Context, subscription: pb.Subscription | undefined): pb.Reader | undefined {
  return subscription !== undefined && subscription.pattern !== "" ? requester?.reader : undefined;
}

function sameReader(one: pb.Reader | undefined, other: pb.Reader | undefined): boolean {
  return one?.principal === other?.principal && one?.host === other?.host && one?.seesWithoutRule === other?.seesWithoutRule;
}

/**
 * Reduces the tasks that a member of a streams program reports to their topics, dropping what it says about its standby copies of state
 * stores.
 */
function withoutCopies(tasks: pb.Tasks | undefined): pb.Tasks {
  return { stages: (tasks?.stages ?? []).map(({ topics }) => ({ topics, prepared: [] })), keepsCopies: false };
}

function sameTasks(one: pb.Tasks | undefined, other: pb.Tasks | undefined): boolean {
  if (!one || !other) return one === other;
  return Buffer.compare(pb.Tasks.encode(one), pb.Tasks.encode(other)) === 0;
}

/** The subscription after this heartbeat. Parts that the heartbeat marks as unchanged are taken from `before`. */
function subscriptionOf(call: pb.ConsumerHeartbeatCall, before: pb.Subscription | undefined): pb.Subscription | undefined {
  if (!call.subscription || !before) return call.subscription ?? before;
  return {
    topics: call.sameTopics ? before.topics : call.subscription.topics,
    pattern: call.samePattern ? before.pattern : call.subscription.pattern,
    assignor: call.sameAssignor ? before.assignor : call.subscription.assignor,
  };
}

/**
 * Updates the member's subscription, rack, tasks and rebalance timeout from the heartbeat, and recomputes the target assignment if needed.
 */
function updateSubscription(context: Context, call: pb.ConsumerHeartbeatCall, { group, memberId }: pb.GroupMemberRecord): void {
  const { entry } = context;
  const member = entry.state.groups.get(group)?.members.get(memberId);
  if (!member?.consumer) return;
  const subscription = subscriptionOf(call, member.consumer.subscription);
  // In a heartbeat, a timeout of 0 and an empty rack mean "unchanged".
  const rebalanceTimeoutMs = call.rebalanceTimeoutMs || member.rebalanceTimeoutMs;
  const rack = call.rack || member.consumer.rack;
  const tasks = call.tasks ?? member.consumer.tasks;
  const isSameSubscription = sameSubscription(subscription, member.consumer.subscription);
  const reader = call.subscription ? readerOf(context, subscription) : member.consumer.reader;
  const isSameTasksAndReader = sameTasks(tasks, member.consumer.tasks) && sameReader(reader, member.consumer.reader);
  if (isSameSubscription && isSameTasksAndReader && rebalanceTimeoutMs === member.rebalanceTimeoutMs && rack === member.consumer.rack)
    return;
  const changed = { ...member, rebalanceTimeoutMs, consumer: { ...member.consumer, subscription, rack, tasks, reader } };
  entry.write({ case: "groupMember", value: changed });
  // A new subscription always bumps the group epoch. New tasks or a new reader do so only if they change some member's target.
  if (!isSameSubscription) assignTargets(entry, group, { kind: SUBSCRIBED, member: changed });
  else if (!isSameTasksAndReader) assignTargetsIfOutdated(entry, group, { kind: SUBSCRIBED, member: changed });
}

function leave({ entry }: Context, call: pb.ConsumerHeartbeatCall): pb.ConsumerHeartbeatAnswer {
  const existing = entry.state.groups.get(call.group)?.members.get(call.memberId);
  if (!existing?.consumer)
    throw new ProtocolError("UNKNOWN_MEMBER_ID", `Group "${call.group}" has no member "${call.memberId}": it has left already`);
  // A static member that will come back stays in the group as `away`: its partitions wait for it until its session times out.
  if (call.memberEpoch === TEMPORARY_LEAVE_EPOCH)
    entry.write({ case: "groupMember", value: { ...existing, consumer: { ...existing.consumer, away: true, revoking: [] } } });
  else removeMember(entry, call.group, call.memberId, pb.GroupEvent_Kind.LEFT);
  return {
    memberId: call.memberId,
    memberEpoch: call.memberEpoch,
    heartbeatIntervalMs: 0,
    assignment: undefined,
  };
}

function sameSubscription(one: pb.Subscription | undefined, other: pb.Subscription | undefined): boolean {
  if (!one || !other) return one === other;
  const names = new Set(other.topics);
  return (
    one.pattern === other.pattern &&
    one.assignor === other.assignor &&
    one.topics.length === names.size &&
    one.topics.every((name) => names.has(name))
  );
}
