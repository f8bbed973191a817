import type { Admin, GroupListing } from "@ottla/client";
import { ProtocolError, withoutManyUnused } from "@ottla/protocol";
import type { Terminal } from "../terminal.ts";

/** The most requests for committed offsets at a time. */
const PARALLEL_REQUESTS = 16;

/** A number is null if Kafka does not tell it, or not to this user. */
export type ListedGroup = Omit<GroupListing, "partitions" | "members" | "lastCommitMs"> &
  Readonly<Record<"partitions" | "members" | "lastCommitMs", number | null>>;

/** Lists the groups. Kafka's list does not say how many offsets a group has committed, so there they are fetched and counted. */
export async function listGroups(admin: Admin, signal: AbortSignal): Promise<ListedGroup[]> {
  const groups = await admin.listGroups({ signal });
  const complete = async (one: GroupListing): Promise<ListedGroup> => {
    if (one.partitions >= 0) return one;
    const partitions = one.type === "share" ? null : await countOffsets(admin, one.group, signal);
    return { ...one, partitions, members: one.members < 0 ? null : one.members, lastCommitMs: null };
  };
  const listed: ListedGroup[] = [];
  for (let from = 0; from < groups.length; from += PARALLEL_REQUESTS)
    listed.push(...(await Promise.all(groups.slice(from, from + PARALLEL_REQUESTS).map(complete))));
  return listed;
}

/** Leaves out the unused groups if there are many, and tells the user so. */
export function withoutClutter<Group extends Pick<GroupListing, "unused">>(groups: readonly Group[], terminal: Terminal): readonly Group[] {
  const shown = withoutManyUnused(groups);
  if (shown.length < groups.length)
    terminal.error(
      `${groups.length - shown.length} groups are left out, because they have been unused for offsets.retention.minutes; ottla group list --all shows them\n`,
    );
  return shown;
}

async function countOffsets(admin: Admin, group: string, signal: AbortSignal): Promise<number | null> {
  try {
    return (await admin.fetchGroupOffsets(group, undefined, { signal })).length;
  } catch (error) {
    if (error instanceof ProtocolError && (error.error === "GROUP_AUTHORIZATION_FAILED" || error.error === "GROUP_ID_NOT_FOUND"))
      return null;
    throw error;
  }
}

/** Calls `describe` again without the groups that it does not find. A listed group may be deleted meanwhile, or be of Kafka Streams' own type. */
export async function withoutUnknownGroups<T>(groups: readonly string[], describe: (groups: readonly string[]) => Promise<T>): Promise<T> {
  try {
    return await describe(groups);
  } catch (error) {
    const { AdminError } = await import("@ottla/client");
    if (!(error instanceof AdminError) || error.failures.some((one) => one.error !== "GROUP_ID_NOT_FOUND")) throw error;
    const unknown = new Set(error.failures.map(({ resource }) => resource));
    return await describe(groups.filter((group) => !unknown.has(group)));
  }
}

/** Null for a time that is unknown. */
export function commitTime(timeMs: number | null): string | null {
  return timeMs === null || timeMs < 0 ? null : new Date(timeMs).toISOString();
}
