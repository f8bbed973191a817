import { kafka, pb, ProtocolError } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import type { Group } from "../state/groups.ts";
import { checkGroupId } from "./group-id.ts";
import { joinAsClassic, classicJoinResponse } from "./consumer/classic-member.ts";
import { writeGroupEvent } from "./history.ts";
import { makeRoomForConsumerGroup, requireRoomForMember } from "./limits.ts";
import { throwIfShareGroup, requireMember, requireGroupNotFull, staticMember, retryAfterGroupChange } from "./members.ts";
import { commonProtocols, completeIfAllJoined, prepareRebalance } from "./rebalance.ts";

const { CONSUMER } = pb.GroupType;
const { EMPTY, PREPARING, STABLE } = pb.GroupRecord_Phase;
const { JOINED, REPLACED, SUBSCRIBED } = pb.GroupEvent_Kind;

/**
 * Handles JoinGroup of the classic protocol: adds a member to the group, or records that it has rejoined. Changes are written to the
 * pending entry.
 * @throws ProtocolError INVALID_GROUP_ID, INVALID_SESSION_TIMEOUT, INCONSISTENT_GROUP_PROTOCOL, UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID,
 *   GROUP_MAX_SIZE_REACHED
 */
export function joinGroup(context: Context, call: pb.JoinGroupCommand): pb.JoinGroupReply {
  checkRequest(context, call);
  const group = context.entry.state.groups.get(call.group);
  if (group?.record.type === CONSUMER && group.members.size > 0) return joinConsumerGroup(context, call, group);
  checkProtocols(group, call);
  const instance = group && call.instanceId !== undefined ? staticMember(group, call.instanceId) : undefined;
  if (group && instance && call.memberId === "") return replaceStaticMember(context, call, group, instance);
  if (call.memberId === "") return joinWithoutId(context, call);
  const member = group?.members.get(call.memberId);
  if (group && member) return joinAgain(context, call, group, member);
  // An id that belongs to no member must be one that was just issued (KIP-394). For any other id, requireMember throws.
  if (!context.memberWatch.isPendingMemberId(call.group, call.memberId)) requireMember(context, call.group, call);
  // The reason is dropped: on this second JoinGroup, Kafka's clients only say that they were given a member id, which tells an operator
  // nothing.
  return addMember(context, { ...call, reason: "" }, call.memberId);
}

/**
 * The second half of JoinGroup: waits until all members have joined, then returns the new generation. The group leader also gets the member
 * list.
 * @throws ProtocolError UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID; RetryLaterError
 */
export function awaitGroup(context: Context, { group: id, memberId, instanceId }: pb.AwaitGroupCommand): pb.AwaitGroupReply {
  const { group, member } = requireMember(context, id, { memberId, instanceId });
  // A member has `consumer` if the controllers assign the partitions of its group (KIP-848).
  if (member.consumer) return classicJoinResponse(member);
  const { generation, phase, protocolType, protocol, leader } = group.record;
  // A member that has rejoined already has the next generation, and waits until the group has it too.
  if (phase === PREPARING && member.generation === generation + 1) throw retryAfterGroupChange(id);
  const members =
    leader === memberId
      ? [...group.members.values()].map((each) => ({
          memberId: each.memberId,
          instanceId: each.instanceId,
          metadata: each.protocols.find(({ name }) => name === protocol)?.metadata ?? new Uint8Array(0),
        }))
      : [];
  return { generation, protocolType, protocol, leader, members };
}

function checkRequest({ entry, config, allowEmptyGroup }: Context, call: pb.JoinGroupCommand): void {
  checkGroupId(call.group, allowEmptyGroup);
  throwIfShareGroup(entry.state, call.group);
  const { groupMinSessionTimeoutMs: min, groupMaxSessionTimeoutMs: max } = config;
  if (call.sessionTimeoutMs < min || call.sessionTimeoutMs > max)
    throw new ProtocolError(
      "INVALID_SESSION_TIMEOUT",
      `A member of group "${call.group}" asks for a session timeout of ${call.sessionTimeoutMs} ms; ${min} to ${max} are allowed (group.min.session.timeout.ms, group.max.session.timeout.ms)`,
    );
}

function checkProtocols(group: Group | undefined, { group: id, memberId, protocolType, protocols }: pb.JoinGroupCommand): void {
  const refuse = (why: string): never => refuseProtocol(id, why);
  if (protocolType === "" || protocols.length === 0) refuse("the member names no protocol");
  if (!group || group.members.size === 0) return;
  if (group.record.protocolType !== protocolType)
    refuse(`its members have protocol type ${group.record.protocolType}, but the joining member has ${protocolType}`);
  checkCommonProtocol({ group: id, memberId, protocols }, [...group.members.values()]);
}

/** @throws ProtocolError INCONSISTENT_GROUP_PROTOCOL */
function checkCommonProtocol(
  { group, memberId, protocols }: Pick<pb.JoinGroupCommand, "group" | "memberId" | "protocols">,
  members: readonly pb.GroupMemberRecord[],
): void {
  const common = commonProtocols(members.filter((each) => each.memberId !== memberId));
  if (common && !protocols.some(({ name }) => common.has(name)))
    refuseProtocol(
      group,
      `its members all support ${[...common].join(", ")}, but the joining member supports ${protocols.map(({ name }) => name).join(", ")}; use the same partition.assignment.strategy`,
    );
}

function refuseProtocol(group: string, why: string): never {
  throw new ProtocolError("INCONSISTENT_GROUP_PROTOCOL", `Cannot join group "${group}": ${why}`);
}

/** Adds a classic-protocol client to a group whose partitions the controllers assign (KIP-848). */
function joinConsumerGroup(context: Context, call: pb.JoinGroupCommand, group: Group): pb.JoinGroupReply {
  const { entry, memberWatch } = context;
  // Only members that use the classic protocol list `protocols`.
  const classicMembers = [...group.members.values()].filter(({ protocols }) => protocols.length > 0);
  checkCommonProtocol(call, classicMembers);
  // The static member with the same instance id, whose place the joining client takes.
  const former = call.instanceId === undefined ? undefined : staticMember(group, call.instanceId);
  if (!former && !group.members.has(call.memberId)) requireGroupNotFull(context, group);
  // `knowsRequiredId`: the client understands MEMBER_ID_REQUIRED, so it can be told to join again with a new id (KIP-394).
  if (call.memberId === "" && call.instanceId === undefined && call.knowsRequiredId) return joinWithoutId(context, call);
  // An id that was not just issued must belong to a member; if it does not, requireMember throws.
  if (call.memberId !== "" && !memberWatch.isPendingMemberId(call.group, call.memberId)) requireMember(context, call.group, call);
  const memberId = call.memberId === "" ? newMemberId(context, call) : call.memberId;
  if (former && former.memberId !== memberId)
    entry.write({ case: "removeGroupMember", value: { group: call.group, memberId: former.memberId } });
  // The generation 0 is a placeholder: joinAsClassic sets the real one.
  return joinAsClassic(context, { ...memberRecord(call, memberId, 0), assignment: new Uint8Array(0) }, call);
}

function newMemberId({ entry }: Context, { clientId }: pb.JoinGroupCommand): string {
  return `${clientId === "" ? "member" : clientId}-${uuidText(entry.random.uuid())}`;
}

/** Handles a client that joins for the first time and has no member id yet. */
function joinWithoutId(context: Context, call: pb.JoinGroupCommand): pb.JoinGroupReply {
  const memberId = newMemberId(context, call);
  // Static members, and older clients that do not understand MEMBER_ID_REQUIRED, are added at once.
  if (!call.knowsRequiredId || call.instanceId !== undefined) return addMember(context, call, memberId);
  // The client must join again with the id. If it is gone by then, it leaves no member behind that the others would wait for (KIP-394).
  context.memberWatch.addPendingMemberId(call.group, memberId, call.sessionTimeoutMs);
  return { memberId, idRequired: true, generation: 0, skipAssignment: false };
}

/** Adds a new member, and creates its group if there is none. */
function addMember(context: Context, call: pb.JoinGroupCommand, memberId: string): pb.JoinGroupReply {
  const { entry, config } = context;
  const before = entry.state.groups.get(call.group);
  if ((before?.members.size ?? 0) >= config.groupMaxSize)
    throw new ProtocolError(
      "GROUP_MAX_SIZE_REACHED",
      `Group "${call.group}" has ${config.groupMaxSize} members, which is its limit (group.max.size)`,
    );
  requireRoomForMember(context, call.group);
  makeRoomForConsumerGroup(context, call.group, "GROUP_MAX_SIZE_REACHED");
  if (!before || before.record.phase === EMPTY) {
    const value = {
      group: call.group,
      generation: before?.record.generation ?? 0,
      phase: PREPARING,
      protocolType: call.protocolType,
      protocol: "",
      leader: "",
      shareMembers: undefined,
      changedMs: entry.decidedAtMs,
      type: pb.GroupType.CLASSIC,
    };
    entry.write({ case: "group", value });
  }
  return writeMember(context, call, memberId);
}

/**
 * Handles a static member that rejoins without its member id. If the group is stable and the member supports the group's protocol, it takes
 * over its old assignment without a rebalance (KIP-345). A group leader is then told not to compute a new assignment (`skipAssignment`).
 */
function replaceStaticMember(context: Context, call: pb.JoinGroupCommand, group: Group, former: pb.GroupMemberRecord): pb.JoinGroupReply {
  const { entry, memberWatch } = context;
  const memberId = `${call.instanceId}-${uuidText(entry.random.uuid())}`;
  const { generation, phase, protocol, leader } = group.record;
  const isLeader = leader === former.memberId;
  writeGroupEvent(entry, call.group, REPLACED, former, { reason: `another process joined as ${call.instanceId}` });
  entry.write({ case: "removeGroupMember", value: { group: call.group, memberId: former.memberId } });
  if (isLeader) entry.write({ case: "group", value: { ...group.record, leader: memberId } });
  if (phase !== STABLE || !call.protocols.some(({ name }) => name === protocol))
    return writeMember(context, call, memberId, { held: former.assignment });
  const member = { ...memberRecord(call, memberId, generation), assignment: former.assignment };
  entry.write({ case: "groupMember", value: member });
  memberWatch.restartSessionTimeout(member);
  return { memberId, idRequired: false, generation, skipAssignment: isLeader };
}

/**
 * Handles a member that rejoins. If the group is preparing a rebalance, the member takes part in it. A member with a changed subscription
 * starts a rebalance, and so does the leader of a stable group. Any other member may merely have missed its last response, and gets the
 * current generation.
 */
function joinAgain(context: Context, call: pb.JoinGroupCommand, group: Group, member: pb.GroupMemberRecord): pb.JoinGroupReply {
  requireMember(context, call.group, call);
  const { generation, phase, leader } = group.record;
  const hasSameProtocols = sameProtocols(member.protocols, call.protocols);
  const leadsStableGroup = leader === member.memberId && phase === STABLE;
  if (phase !== PREPARING && hasSameProtocols && !leadsStableGroup)
    return { memberId: member.memberId, idRequired: false, generation, skipAssignment: false };
  return writeMember(context, call, member.memberId, { held: member.assignment, reason: rejoinReason(member, call) });
}

/** The reason why a member joins again, in the client's words if it gives any. */
function rejoinReason({ protocols }: pb.GroupMemberRecord, call: pb.JoinGroupCommand): string {
  if (call.reason !== "") return call.reason;
  const [before, now] = [protocols, call.protocols].map(([first]) => (first && kafka.decodeSubscription(first.metadata))?.topics ?? []);
  const topics = (now ?? []).toSorted().join(", ");
  return topics === (before ?? []).toSorted().join(", ") ? "asks for a new assignment" : `now subscribes to ${topics || "nothing"}`;
}

/** Writes the record of a member that has joined, and rebalances the group.
 * @param o.held the assignment that the member has had until now: the group's history compares it with the next one
 * @param o.reason why the member joins, for the history */
function writeMember(
  context: Context,
  call: pb.JoinGroupCommand,
  memberId: string,
  { held = new Uint8Array(0), reason = call.reason }: { held?: Uint8Array; reason?: string } = {},
): pb.JoinGroupReply {
  const { entry, memberWatch } = context;
  const group = entry.state.groups.get(call.group);
  if (!group) throw new Error(`group "${call.group}" cannot be joined: it does not exist`);
  const generation = group.record.generation + 1;
  const member = { ...memberRecord(call, memberId, generation), assignment: held };
  const isNew = !group.members.has(memberId);
  // The history gets an event for a new member, and for a known member that causes a rebalance (SUBSCRIBED), but not for one that joins a
  // running rebalance.
  if (isNew || group.record.phase !== PREPARING) writeGroupEvent(entry, call.group, isNew ? JOINED : SUBSCRIBED, member, { reason });
  prepareRebalance(entry, group);
  entry.write({ case: "groupMember", value: member });
  memberWatch.restartSessionTimeout(member);
  // A group without a protocol is new: a timer begins its first generation, so that further members can join first.
  if (group.record.protocol === "") memberWatch.delayFirstGeneration(group.record);
  completeIfAllJoined(entry, group);
  return { memberId, idRequired: false, generation, skipAssignment: false };
}

function memberRecord(call: pb.JoinGroupCommand, memberId: string, generation: number): Omit<pb.GroupMemberRecord, "assignment"> {
  const { group, instanceId, clientId, clientHost, sessionTimeoutMs, rebalanceTimeoutMs, protocols } = call;
  return {
    group,
    memberId,
    instanceId,
    clientId,
    clientHost,
    sessionTimeoutMs,
    rebalanceTimeoutMs,
    protocols,
    generation,
    consumer: undefined,
  };
}

function sameProtocols(one: readonly pb.GroupProtocol[], other: readonly pb.GroupProtocol[]): boolean {
  return (
    one.length === other.length &&
    one.every(({ name, metadata }, at) => name === other[at]?.name && Buffer.compare(metadata, other[at].metadata) === 0)
  );
}

function uuidText(bytes: Uint8Array): string {
  return Buffer.from(bytes)
    .toString("hex")
    .replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}
