import { DEAD_LETTER_TOPIC_PREFIX, patternSkipsTopic } from "@ottla/protocol";
import type { Traits } from "../../transport/traits.ts";

/** Whether a consumer whose option `topics` is this regular expression reads the topic. */
export function matchesTopic(expression: RegExp, name: string, traits: Pick<Traits, "internalTopics">): boolean {
  return expression.test(name) && !traits.internalTopics.has(name) && !patternSkipsTopic(expression.source, name);
}

/** Whether the cluster, if it evaluates the expression, may assign topics that {@link matchesTopic} leaves out. */
export function clusterMayMatchMore(expression: RegExp, traits: Traits): boolean {
  if ([...traits.internalTopics].some((name) => expression.test(name))) return true;
  if (traits.patternsSkipDeadLetters || !patternSkipsTopic(expression.source, DEAD_LETTER_TOPIC_PREFIX)) return false;
  // These are the characters with which every match begins, as far as that is plain to see. A quantifier may make the last one optional.
  const start = /^\^([\w-]+)(?![?*{])[^|]*$/.exec(expression.source)?.[1]?.toLowerCase() ?? "";
  return DEAD_LETTER_TOPIC_PREFIX.startsWith(start);
}
