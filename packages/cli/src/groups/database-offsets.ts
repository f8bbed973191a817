import type { Admin } from "@ottla/client";
import { findDatabaseAdvice } from "@ottla/client/internal";

export const DATABASE_FORCE_HELP = "also for a group whose offsets are in a database of @ottla/sql, where it replays nothing";

/** @returns what to tell somebody who changes or deletes the group's offsets; null if no database has them */
export async function databaseAdviceFor(admin: Admin, group: string, signal: AbortSignal): Promise<string | null> {
  // The change itself reports what is wrong with the group or the cluster.
  return findDatabaseAdvice(group, await admin.fetchGroupOffsets(group, [], { signal }).catch(() => []));
}

/** Deleting the offsets would replay nothing, and would erase the only sign by which a later reset is refused.
 * @throws Error if a database has the offsets of one of the groups */
export async function requireNoDatabase(admin: Admin, groups: readonly string[], signal: AbortSignal): Promise<void> {
  for (const group of groups) {
    const advice = await databaseAdviceFor(admin, group, signal);
    if (advice !== null) throw new Error(`Nothing was deleted. ${advice}. To delete the copy anyway, add --force`);
  }
}
