import type { Admin } from "@ottla/client";
import type { CommandContext } from "../invocation.ts";

/** Changes or deletes the committed offsets of groups. Then says for which of them that replays nothing, because a database decides. */
export async function withDatabaseNotice(
  admin: Admin,
  groups: readonly string[],
  { terminal, signal }: CommandContext,
  change: () => Promise<void>,
): Promise<void> {
  const { findDatabaseAdvice } = await import("@ottla/client/internal");
  const notices: string[] = [];
  for (const group of groups) {
    // The change reports what is wrong with the group or the cluster.
    const advice = findDatabaseAdvice(group, await admin.fetchGroupOffsets(group, [], { signal }).catch(() => []));
    if (advice !== null) notices.push(advice);
  }
  await change();
  for (const notice of notices) terminal.error(`${notice}\n`);
}
