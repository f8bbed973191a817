import { judgeConsumerGroup } from "./consumer-group.ts";
import type { GroupFacts } from "./facts.ts";
import { judgeShareGroup } from "./share-group.ts";
import type { DurationText, GroupVerdict } from "./verdict.ts";

/**
 * The verdict on a group, which `ottla group describe` and the console show. It depends only on what the cluster knows, so it is the same
 * for someone who has just arrived as for someone who has been watching.
 */
export function judgeGroup(facts: GroupFacts, durationText: DurationText): GroupVerdict {
  return facts.described.type === "share" ? judgeShareGroup(facts, durationText) : judgeConsumerGroup(facts, durationText);
}
