import { gatherGroupFacts, type GroupSnapshot, type GroupVerdict, judgeGroup } from "@ottla/protocol";
import { callAdmin, noneIfRefused, serverNowMs } from "../api.ts";
import { durationText } from "../format.ts";

/** Judges a group as `ottla group describe` does. */
export async function loadVerdict(snapshot: GroupSnapshot): Promise<GroupVerdict> {
  const facts = await gatherGroupFacts(snapshot, {
    nowMs: serverNowMs,
    fetchGroupOffsets: (group) => callAdmin("fetchGroupOffsets", group).catch(noneIfRefused),
    groupHistory: (group) => callAdmin("groupHistory", group).catch(noneIfRefused),
    groupLagHistory: (group, sinceMs) => callAdmin("groupLagHistory", group, { sinceMs }).catch(noneIfRefused),
    listStableOffsets: (queries) => callAdmin("listOffsets", queries, { isolation: "read_committed" }).catch(noneIfRefused),
  });
  return judgeGroup(facts, durationText);
}
