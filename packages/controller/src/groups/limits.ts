// The totals of groups and members in the cluster. Only the active controller checks them, and only for what is new, so a state that is
// over a limit is replayed as it is, and its groups keep working.
import { ProtocolError } from "@ottla/protocol";
import { groupLimits } from "@ottla/settings";
import type { Context } from "../commands/context.ts";
import type { State } from "../state/state.ts";
import type { ShareMembers } from "./share/members.ts";

const DELETE_SHARE_GROUPS =
  'share groups never expire, so find unused ones with "ottla group list" and remove them with "ottla group delete"';

/**
 * The state counts the groups that have a group record and the groups that have offsets, but not how many have both. So the limit applies
 * to the larger count.
 */
export function consumerGroupCount({ groups, offsets }: State): number {
  return Math.max(groups.consumerGroupCount, offsets.groupCount);
}

/**
 * Call this before a consumer joins a group or commits for it. A group that has either a record or offsets is always accepted, so whoever
 * could join can commit too.
 * @param error what the request reports at the limit
 */
export function makeRoomForConsumerGroup(
  { entry, config, unusedGroups }: Context,
  group: string,
  error: "GROUP_MAX_SIZE_REACHED" | "POLICY_VIOLATION",
): void {
  const { state } = entry;
  if (state.groups.get(group) || state.offsets.ofGroup(group)) return;
  const limit = groupLimits(config).consumerGroups;
  if (consumerGroupCount(state) < limit) return;
  unusedGroups.makeRoom(entry, { group, newOffsets: 0 });
  if (consumerGroupCount(state) < limit) return;
  throw new ProtocolError(
    error,
    `Cannot create group "${group}": the cluster has ${consumerGroupCount(state)} consumer groups, and the limit is ${limit} (group.max.count); delete unused groups with "ottla group delete --idle-for 1d", or raise that setting`,
  );
}

/**
 * No share group is ever dropped to make room: without its progress it would run its jobs again, or skip them.
 * @param topics the topics that the new group subscribes to
 * @throws ProtocolError GROUP_MAX_SIZE_REACHED
 */
export function requireRoomForShareGroup({ entry: { state }, config }: Context, group: string, topics: readonly string[]): void {
  const limits = groupLimits(config);
  const { shareGroupCount } = state.groups;
  if (shareGroupCount >= limits.shareGroups)
    throw limitReached(
      `Cannot create share group "${group}": the cluster has ${shareGroupCount} share groups, and the limit is ${limits.shareGroups} (group.share.max.count); ${DELETE_SHARE_GROUPS}`,
    );
  const stored = shareProgressCount(state);
  // Each topic takes an entry for the subscription, and one for each partition.
  const needed = [...new Set(topics)].reduce((sum, name) => sum + 1 + (state.topics.byName(name)?.partitions.length ?? 0), 0);
  if (stored + Math.max(1, needed) > limits.shareProgress)
    throw limitReached(
      `Cannot create share group "${group}": the progress of share groups has ${stored} entries, this group needs ${Math.max(1, needed)}, and the limit is ${limits.shareProgress} (it follows from group.share.max.count); ${DELETE_SHARE_GROUPS}`,
    );
}

export function shareProgressCount({ shareProgress, shareSubscriptions }: State): number {
  return shareProgress.entryCount + shareSubscriptions.count;
}

export function memberCount({ groups }: State, shareMembers: Pick<ShareMembers, "count">): number {
  return groups.memberCount + shareMembers.count;
}

/** Call this before a member joins that replaces no other.
 * @throws ProtocolError GROUP_MAX_SIZE_REACHED */
export function requireRoomForMember({ entry, config, shareMembers }: Context, group: string): void {
  const count = memberCount(entry.state, shareMembers);
  const limit = groupLimits(config).members;
  if (count < limit) return;
  throw limitReached(
    `Cannot join group "${group}": all groups together have ${count} members, and the limit is ${limit}; find the groups with many members with "ottla group list", and stop the consumers that are not needed, or give the controllers more memory`,
  );
}

/** Kafka's clients know this error in a response to a join, and report it to their application. */
function limitReached(message: string): ProtocolError {
  return new ProtocolError("GROUP_MAX_SIZE_REACHED", message);
}
