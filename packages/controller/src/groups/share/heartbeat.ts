import { ottlaCommand, type pb, ProtocolError } from "@ottla/protocol";
import { type GroupConfig, groupConfig } from "@ottla/settings";
import type { Context } from "../../commands/context.ts";
import { checkGroupId } from "../group-id.ts";
import { requireRoomForMember } from "../limits.ts";
import { unknownMember } from "../members.ts";
import { shareAssignment } from "./assign.ts";
import { createShareGroup, shareGroupExists } from "./group.ts";
import type { ShareMember } from "./members.ts";
import { storeMembers } from "./stored-members.ts";
import { storeSubscriptions } from "./subscriptions.ts";

/** The epoch with which a member leaves, as in Kafka. */
const LEAVE_EPOCH = -1;

/** Handles the heartbeat of a share group's member: it joins or leaves, and learns from which partitions it is to fetch.
 * @throws ProtocolError INVALID_GROUP_ID, INVALID_REQUEST, GROUP_ID_NOT_FOUND for a group of another type,
 * INCONSISTENT_GROUP_PROTOCOL, UNKNOWN_MEMBER_ID, GROUP_MAX_SIZE_REACHED */
export function shareHeartbeat(context: Context, call: pb.ShareHeartbeatCall): pb.ShareHeartbeatAnswer {
  const { entry, config, shareMembers } = context;
  const { group, memberId, memberEpoch, topics } = call;
  checkGroupId(group);
  if (memberId === "")
    throw new ProtocolError("INVALID_REQUEST", "A member of a share group must send a member id: a UUID that it generates");
  if (memberEpoch === LEAVE_EPOCH) {
    shareMembers.leave(group, memberId);
    storeMembers(entry, shareMembers, group);
    return { memberId, memberEpoch, heartbeatIntervalMs: 0, assignment: undefined };
  }
  const existing = shareMembers.get(group, memberId);
  // An unknown member that names its topics joins instead of being refused, because a newly elected controller knows no members.
  if (!existing && memberEpoch !== 0 && topics.length === 0) throw unknownMember(group, memberId);
  // Epoch 0 asks to join, even if the member is already known.
  const member = existing && memberEpoch !== 0 ? existing : join(context, call);
  shareMembers.recordHeartbeat(group, member, topics);
  storeSubscriptions(context, group, member.topics);
  const settings = groupConfig(config, entry.state.groupConfigs.of(group));
  // A change of topics or partitions raises the group's epoch, so that the members get new assignments. So does a leader change: a member
  // refreshes its metadata with each assignment, and has no other way to notice that a leader which still responds was replaced.
  const { revision, leaderRevision } = entry.state.topics;
  const epoch = shareMembers.refreshEpoch(group, revision + leaderRevision);
  const isOutdated = member.epoch !== epoch || memberEpoch !== epoch;
  member.epoch = epoch;
  return {
    memberId,
    memberEpoch: epoch,
    heartbeatIntervalMs: settings.shareHeartbeatIntervalMs,
    assignment: isOutdated ? { topics: shareAssignment(entry.state, shareMembers, group, member) } : undefined,
  };
}

function join(context: Context, call: pb.ShareHeartbeatCall): ShareMember {
  const { entry, config, requester, shareMembers } = context;
  const { group, memberId, rack, topics } = call;
  if (topics.length === 0)
    throw new ProtocolError("INVALID_REQUEST", `Member "${memberId}" cannot join share group "${group}" without a topic`);
  const isNew = !shareGroupExists(entry, group);
  if (!shareMembers.get(group, memberId) && shareMembers.countOf(group) >= config.groupShareMaxSize)
    throw new ProtocolError(
      "GROUP_MAX_SIZE_REACHED",
      `Share group "${group}" has ${config.groupShareMaxSize} members, which is its limit (group.share.max.size)`,
    );
  // A member with an epoch was admitted before, by this controller or an earlier one, and may be running jobs.
  if (call.memberEpoch === 0 && !shareMembers.get(group, memberId)) requireRoomForMember(context, group);
  if (isNew) createShareGroup(context, call);
  // Only a first join is checked. A member that rejoins after a controller election continues, even if an administrator has changed
  // share.order meanwhile.
  if (call.memberEpoch === 0) requireOrder(groupConfig(config, entry.state.groupConfigs.of(group)), call);
  const { clientId = "", host = "" } = requester ?? {};
  const member = shareMembers.join(group, { memberId, rack, topics, clientId, clientHost: `/${host}` });
  storeMembers(entry, shareMembers, group);
  return member;
}

/** @throws ProtocolError INCONSISTENT_GROUP_PROTOCOL if the member requires per-key ordering and its group does not provide it. The member
 * requires it through `initialConfigs`, the settings that it wants for the group if the group is new. */
function requireOrder({ shareOrder }: GroupConfig, { group, initialConfigs }: pb.ShareHeartbeatCall): void {
  if (shareOrder === "key" || !initialConfigs.some(({ name, value }) => name === "share.order" && value === "key")) return;
  throw new ProtocolError(
    "INCONSISTENT_GROUP_PROTOCOL",
    `The member requires per-key ordering, but the group has share.order=${shareOrder}; choose another group, or run: ${ottlaCommand("group config", [group], ["--set", "share.order=key"])}`,
  );
}
