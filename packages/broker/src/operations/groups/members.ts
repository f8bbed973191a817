import { requiredRights } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import { requireRight } from "../../access/checks.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { relay } from "../relay.ts";

// The controllers are the group coordinator. While a member waits for other members, its broker keeps resending the command. If the resends
// stop, the controllers consider the member gone.

/** The generation that the member has joined or, if `idRequired`, the id with which a new member has to join again. */
export type Joined = pb.AwaitGroupReply & Pick<pb.JoinGroupReply, "memberId" | "idRequired" | "skipAssignment">;

/** JoinGroup of the classic protocol. Resolves once all members have joined. */
export async function joinGroup(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  command: pb.JoinGroupCommand,
): Promise<Joined> {
  requireRight(components, context, requiredRights.joinGroup, "group", command.group);
  const { memberId, idRequired, skipAssignment } = await relay(components, context, "joinGroup", command);
  if (idRequired) return { memberId, idRequired, skipAssignment, generation: -1, protocolType: "", protocol: "", leader: "", members: [] };
  const joined = await relay(
    components,
    context,
    "awaitGroup",
    { group: command.group, memberId, instanceId: command.instanceId },
    { waitMs: Infinity },
  );
  return { ...joined, memberId, idRequired, skipAssignment };
}

/** SyncGroup of the classic protocol. Resolves once the group leader has sent the assignments. */
export async function syncGroup(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  command: pb.SyncGroupCommand,
): Promise<pb.SyncGroupReply> {
  requireRight(components, context, requiredRights.joinGroup, "group", command.group);
  return relay(components, context, "syncGroup", command, { waitMs: Infinity });
}

/**
 * The heartbeat of the consumer protocol (KIP-848). Resolves when something has changed for the consumer, or after the call's `waitMs` at
 * the latest.
 */
export async function consumerHeartbeat(
  components: Components<"access" | "clock" | "controllerLink" | "heartbeats" | "image" | "logger" | "memberConnections" | "timeouts">,
  context: RequestContext,
  call: pb.ConsumerHeartbeatCall,
): Promise<pb.ConsumerHeartbeatAnswer> {
  if (components.access.hasAuthorizer) requireConsumerRights(components, context, call);
  components.memberConnections.recordHeartbeat(components, context, call);
  const { group, memberId, memberEpoch, instanceId, waitMs } = call;
  const { subscription, held, tasks, rack, rebalanceTimeoutMs } = call;
  // An absent, empty or zero field means "unchanged", so such a plain heartbeat only keeps the session alive.
  const isPlain = (subscription ?? held ?? tasks) === undefined && rack === "" && rebalanceTimeoutMs === 0;
  // It can be batched with those of other members, unless the member is joining or leaving (its epoch is not positive) or wants to wait for
  // a change.
  if (memberEpoch > 0 && isPlain && waitMs === 0) {
    const heartbeatIntervalMs = await sendPlainHeartbeat(components, {
      group,
      memberId,
      generation: memberEpoch,
      instanceId,
      isConsumer: true,
    });
    if (heartbeatIntervalMs !== null) return { memberId, memberEpoch, heartbeatIntervalMs, assignment: undefined };
  }
  return relay(components, context, "consumerHeartbeat", call, { waitMs });
}

function requireConsumerRights(components: Components<"access" | "image">, context: RequestContext, call: pb.ConsumerHeartbeatCall): void {
  requireRight(components, context, requiredRights.consumerHeartbeat, "group", call.group);
  for (const topic of call.subscription?.topics ?? []) requireRight(components, context, requiredRights.consumerHeartbeat, "topic", topic);
  if (call.transactionalId !== "")
    requireRight(components, context, requiredRights.consumerHeartbeat, "transactionalId", call.transactionalId);
}

/**
 * Heartbeat of the classic protocol. It is first sent in a batch with those of other members, and relayed on its own only if the batch does
 * not confirm that nothing has changed for the member.
 */
export async function heartbeatGroup(
  components: Components<"access" | "clock" | "controllerLink" | "heartbeats" | "image">,
  context: RequestContext,
  command: pb.HeartbeatGroupCommand,
): Promise<void> {
  const { group, member } = command;
  requireRight(components, context, requiredRights.joinGroup, "group", group);
  const { memberId = "", generation = 0, instanceId } = member ?? {};
  const isUnchanged = (await sendPlainHeartbeat(components, { group, memberId, generation, instanceId, isConsumer: false })) !== null;
  if (!isUnchanged) await relay(components, context, "heartbeatGroup", command);
}

/**
 * Sends a heartbeat that changes nothing about the member, together with those of other members.
 * @returns the time until the next heartbeat of a consumer. Null means that a full heartbeat must be sent: something has changed for the
 * member.
 */
function sendPlainHeartbeat(
  { controllerLink, heartbeats }: Components<"controllerLink" | "heartbeats">,
  member: pb.MemberHeartbeat,
): Promise<number | null> {
  // Throws if this broker has lost contact with the controllers.
  controllerLink.contact.throwIfLost();
  return heartbeats.send(member);
}

export async function leaveGroup(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  command: pb.LeaveGroupCommand,
): Promise<pb.LeaveGroupReply> {
  requireRight(components, context, requiredRights.joinGroup, "group", command.group);
  return relay(components, context, "leaveGroup", command);
}
