import type { Admin } from "@ottla/client";
import { findDatabaseAdvice } from "@ottla/client/internal";

export const DATABASE_FORCE_HELP = "also for a group whose offsets are in a database of @ottla/sql, where it replays nothing";

/** @returns what to tell somebody who changes or deletes the group's offsets; null if no database has them */
export async function databaseAdviceFor(admin: Admin, group: string, signal: AbortSignal): Promise<string | null> {
  // An error is ignored here, because the caller's own request to change the offsets then fails and reports it.
  return findDatabaseAdvice(group, await admin.fetchGroupOffsets(group, [], { signal }).catch(() => []));
}

/** Deleting such offsets would replay nothing. It would also erase their metadata, which alone tells a later reset about the database.
 * @throws Error if a database has the offsets of one of the groups */
export async function requireNoDatabase(admin: Admin, groups: readonly string[], signal: AbortSignal): Promise<void> {
  for (const group of groups) {
    const advice = await databaseAdviceFor(admin, group, signal);
    if (advice !== null) throw new Error(`Nothing was deleted. ${advice}. To delete the copy anyway, add --force`);
  }
}
