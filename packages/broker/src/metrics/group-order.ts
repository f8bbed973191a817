import { pb } from "@ottla/protocol";

/**
 * A consumer group without members counts as active for this long after a commit, or after its last member left. Its consumers may have
 * crashed, and an alert on its lag must be able to fire. Flink, Spark and consumers that assign partitions never join at all.
 */
const ACTIVE_MS = 86_400_000;

function lastActivityMs({ lastCommitMs, emptySinceMs }: pb.ListedGroup): number {
  return Math.max(lastCommitMs, emptySinceMs ?? -1);
}

/** A share group is always active: nobody knows when its last worker left, and its jobs wait until an operator deletes it. */
export function isActive(group: pb.ListedGroup, nowMs: number): boolean {
  if (group.members > 0 || group.type === pb.GroupType.SHARE) return true;
  return lastActivityMs(group) >= 0 && nowMs - lastActivityMs(group) < ACTIVE_MS;
}

/**
 * Sorts groups by how much their lag matters, for when there is no room for all: those with members, other active consumer groups, share
 * groups without workers, and then the idle groups. Groups without members are in the order of their last activity.
 */
export function mostActiveFirst(groups: readonly pb.ListedGroup[], nowMs: number): pb.ListedGroup[] {
  const rankOf = (group: pb.ListedGroup): number => {
    if (group.members > 0) return 0;
    if (group.type === pb.GroupType.SHARE) return 2;
    return isActive(group, nowMs) ? 1 : 3;
  };
  // Groups with members keep their order, so that the same ones get their series each time.
  return groups.toSorted(
    (one, other) => rankOf(one) - rankOf(other) || (one.members > 0 ? 0 : lastActivityMs(other) - lastActivityMs(one)),
  );
}

/** Members of a consumer group can have a lag before their first commit. */
export function mayHaveLag({ partitions, members, type }: pb.ListedGroup): boolean {
  return partitions > 0 || (members > 0 && type !== pb.GroupType.SHARE);
}
