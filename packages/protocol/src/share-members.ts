import type { ShareMemberList } from "./grpc/generated/metadata.ts";

/**
 * A member of a share group whose id starts with this promises to send ShareReclaim to every new leader, which therefore waits for it. The
 * promise is part of the id because the ids are all that a newly elected controller knows of the members.
 *
 * Such a member also counts the attempts of its records and dead-letters them itself, so the group's delivery limit does not apply to it.
 */
export const RECLAIMING_MEMBER_PREFIX = "ottla.";

/** The id of a lock that a member has reclaimed from a new leader. A lock that a fetch has taken never has this id. */
export const RECLAIMED_LOCK_ID = 0;

/** Limit on the lost fetches that one share fetch reports. */
export const MAX_LOST_FETCHES = 16;

/** Up to metadata.version 16 a list of members is only their ids, and the empty id stands for members that are not listed. */
export function shareMembersAtLevel16({ ids, hasUnlisted }: ShareMemberList): string[] {
  return hasUnlisted ? [""] : ids;
}

/** @returns undefined if there are no members */
export function shareMembersFromLevel16(ids: string[]): ShareMemberList | undefined {
  if (ids.includes("")) return { ids: [], hasUnlisted: true };
  return ids.length === 0 ? undefined : { ids, hasUnlisted: false };
}
