import type { Admin } from "@ottla/client";
import { missingRight } from "@ottla/client/internal";
import { gatherGroupFacts, type GroupSnapshot, type GroupVerdict, judgeGroup, limitToVisibleTopics, ProtocolError } from "@ottla/protocol";
import { formatAge } from "../output/size.ts";

const GROUPS_AT_ONCE = 16;

/** Judges groups as the console does.
 * @returns the verdicts in the order of `groups` */
export async function judgeGroups(admin: Admin, groups: readonly GroupSnapshot[], signal: AbortSignal): Promise<GroupVerdict[]> {
  const judge = async (snapshot: GroupSnapshot): Promise<GroupVerdict> => {
    const facts = await gatherGroupFacts(snapshot, {
      nowMs: Date.now,
      fetchGroupOffsets: (group) => admin.fetchGroupOffsets(group, [], { signal }).catch(noneIfRefused),
      groupHistory: (group) => admin.groupHistory(group, { signal }).catch(noneIfRefused),
      groupLagHistory: (group, sinceMs) => admin.groupLagHistory(group, { sinceMs, signal }).catch(noneIfRefused),
      listStableOffsets: (queries) => admin.listOffsets(queries, { isolation: "read_committed", signal }).catch(noneIfRefused),
    });
    return judgeGroup(facts, formatAge);
  };
  const verdicts: GroupVerdict[] = [];
  for (let from = 0; from < groups.length; from += GROUPS_AT_ONCE)
    verdicts.push(...(await Promise.all(groups.slice(from, from + GROUPS_AT_ONCE).map(judge))));
  const mayHideTopics = (await missingRight(admin, { resourceType: "topic", resource: "*" }, signal)) !== null;
  return mayHideTopics ? verdicts.map(limitToVisibleTopics) : verdicts;
}

function noneIfRefused(error: unknown): [] {
  if (error instanceof ProtocolError) return [];
  throw error;
}
