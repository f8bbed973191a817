import { pb, ProtocolError } from "@ottla/protocol";
import { type Context, RetryLaterError } from "../commands/context.ts";
import type { Group } from "../state/groups.ts";
import type { State } from "../state/state.ts";
import { requireRoomForMember } from "./limits.ts";

/**
 * Member state that is kept only in the leading controller's memory: each member's last heartbeat, and the ids of clients that have yet to
 * join. A new leader restarts all session timeouts.
 */
export interface MemberWatch {
  /** Restarts the session timeout of a member that has sent a heartbeat. */
  restartSessionTimeout(member: pb.GroupMemberRecord): void;
  /** The time since the member's last heartbeat, or since this controller began to lead if that is shorter. */
  sinceHeartbeatMs(member: pb.GroupMemberRecord): number;
  /** Remembers a member id that was given to a client, which must rejoin with it within `withinMs` (KIP-394). */
  addPendingMemberId(group: string, memberId: string, withinMs: number): void;
  isPendingMemberId(group: string, memberId: string): boolean;
  /** Called when a member has joined a new group. Starts or extends the short wait for further members before the first generation. */
  delayFirstGeneration(group: pb.GroupRecord): void;
}

/** As {@link findMember}, and restarts the member's session timeout. */
export function requireMember(...args: Parameters<typeof findMember>): ReturnType<typeof findMember> {
  const [{ memberWatch }] = args;
  const found = findMember(...args);
  memberWatch.restartSessionTimeout(found.member);
  return found;
}

/** Returns the member that sent the command.
 * @param generation the generation that the member must have; undefined for any
 * @throws ProtocolError UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID, ILLEGAL_GENERATION, STALE_MEMBER_EPOCH */
export function findMember(
  { entry }: Context,
  groupId: string,
  { memberId, instanceId }: Pick<pb.GroupMember, "memberId" | "instanceId">,
  generation?: number,
): { group: Group; member: pb.GroupMemberRecord } {
  const group = entry.state.groups.get(groupId);
  const member = group?.members.get(memberId);
  if (group && instanceId !== undefined) {
    const instance = staticMember(group, instanceId);
    if (instance && instance.memberId !== memberId) throw fencedInstance(groupId, instanceId);
  }
  if (!group || !member) throw unknownMember(groupId, memberId);
  // In a group whose partitions the controllers assign (KIP-848), each member has `consumer` set and has its own epoch,
  // `member.generation`. In a classic group, all members share the generation in the group's metadata record.
  const expected = member.consumer ? member.generation : group.record.generation;
  // A client of the classic protocol can join a KIP-848 group too. Only such clients have `protocols`, and they expect ILLEGAL_GENERATION.
  if (generation !== undefined && generation !== expected)
    throw new ProtocolError(
      member.consumer && member.protocols.length === 0 ? "STALE_MEMBER_EPOCH" : "ILLEGAL_GENERATION",
      `Group "${groupId}" is in generation ${expected}, but member "${memberId}" is in generation ${generation}; join again`,
    );
  return { group, member };
}

/** Throws if `id` is a share group. Guards operations that share groups do not support, such as committing offsets.
 * @throws ProtocolError GROUP_ID_NOT_FOUND, as in Kafka */
export function throwIfShareGroup({ groups }: State, id: string): void {
  if (groups.get(id)?.record.type !== pb.GroupType.SHARE) return;
  throw new ProtocolError(
    "GROUP_ID_NOT_FOUND",
    `"${id}" is a share group, whose members share the records of each partition: use a share consumer, or choose another group id`,
  );
}

export function unknownMember(group: string, memberId: string): ProtocolError {
  return new ProtocolError(
    "UNKNOWN_MEMBER_ID",
    `Group "${group}" has no member "${memberId}": it left, or sent no heartbeat within its session timeout; join again`,
  );
}

export function fencedInstance(group: string, instanceId: string): ProtocolError {
  return new ProtocolError(
    "FENCED_INSTANCE_ID",
    `Another process has joined group "${group}" as static member "${instanceId}"; give each process its own instance id`,
  );
}

export function staticMember({ members }: Group, instanceId: string): pb.GroupMemberRecord | undefined {
  for (const member of members.values()) if (member.instanceId === instanceId) return member;
  return undefined;
}

/** The error that a command throws to wait until the group has changed. */
export function retryAfterGroupChange(group: string): RetryLaterError {
  return new RetryLaterError(groupChangeKey(group));
}

/** The wait key of commands that wait for a change of the group. */
export function groupChangeKey(group: string): string {
  return `group ${group}`;
}

export function rebalanceInProgress(group: string): ProtocolError {
  return new ProtocolError("REBALANCE_IN_PROGRESS", `Group "${group}" is rebalancing; join again`);
}

/** Checks that a group whose partitions the controllers assign has room for another member, of either protocol.
 * @throws ProtocolError GROUP_MAX_SIZE_REACHED */
export function requireGroupNotFull(context: Context, { record, members }: Group): void {
  const { groupConsumerMaxSize } = context.config;
  if (members.size >= groupConsumerMaxSize)
    throw new ProtocolError(
      "GROUP_MAX_SIZE_REACHED",
      `Group "${record.group}" has ${groupConsumerMaxSize} members, which is its limit (group.consumer.max.size)`,
    );
  requireRoomForMember(context, record.group);
}
