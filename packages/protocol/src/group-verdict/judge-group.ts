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

/** The verdict for a user from whom topics may be hidden. Brokers silently leave those out, so good news covers only the others. */
export function limitToVisibleTopics(verdict: GroupVerdict): GroupVerdict {
  if (verdict.tone !== "good") return verdict;
  return { ...verdict, text: `${verdict.text} This covers only the topics that you may see: the group may be behind in others.` };
}
