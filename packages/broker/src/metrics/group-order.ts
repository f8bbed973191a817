import { pb } from "@ottla/protocol";

/** A group without members counts as active for this long after a commit: Flink, Spark and consumers that assign partitions never join. */
const ACTIVE_MS = 600_000;

export function isActive({ members, lastCommitMs }: pb.ListedGroup, nowMs: number): boolean {
  return members > 0 || (lastCommitMs >= 0 && nowMs - lastCommitMs < ACTIVE_MS);
}

/**
 * Sorts groups by how much their lag matters, for when there is no room for all: those with members, other active ones, share groups (whose
 * last activity is unknown), and then the rest by their last commit.
 */
export function mostActiveFirst(groups: readonly pb.ListedGroup[], nowMs: number): pb.ListedGroup[] {
  const rankOf = (group: pb.ListedGroup): number => {
    if (group.members > 0) return 0;
    if (isActive(group, nowMs)) return 1;
    return group.type === pb.GroupType.SHARE ? 2 : 3;
  };
  // Groups with members keep their order, so that the same ones get their series each time.
  return groups.toSorted((one, other) => rankOf(one) - rankOf(other) || (one.members > 0 ? 0 : other.lastCommitMs - one.lastCommitMs));
}
