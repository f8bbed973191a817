const LISTED_UNUSED_GROUPS_MAX = 10;

/**
 * The groups that a list shows unless the user asks for all. A few unused groups are probably paused, and somebody may look for them. Many
 * come from an application that takes a new group id at each start, and would bury the groups that matter.
 */
export function withoutManyUnused<Group extends { readonly unused?: true }>(groups: readonly Group[]): readonly Group[] {
  const inUse = groups.filter(({ unused }) => unused !== true);
  return groups.length - inUse.length > LISTED_UNUSED_GROUPS_MAX ? inUse : groups;
}
