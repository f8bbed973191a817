import { DEAD_LETTER_TOPIC_PREFIX, patternSkipsTopic, SENT_BACK_PREFIX } from "@ottla/protocol";
import type { Traits } from "../../transport/traits.ts";

/** The regular expression in the option `topics`, as the client evaluates it. */
export class TopicPattern {
  readonly #expression: RegExp;
  /** The consumer's own dead-letter topics that the expression matches. Reading them would process each failed record again. */
  readonly leftOut = new Set<string>();

  constructor({ source, flags }: RegExp) {
    this.#expression = new RegExp(source, flags.replaceAll(/[gy]/g, ""));
  }

  /** Whether the consumer reads the topic. */
  matches(name: string, traits: Pick<Traits, "internalTopics">): boolean {
    return this.#names(name) && !traits.internalTopics.has(name) && !this.leftOut.has(name);
  }

  leaveOut(deadLetterTopic: string): void {
    if (this.#names(deadLetterTopic)) this.leftOut.add(deadLetterTopic);
  }

  /** Whether the cluster, if it evaluates the expression, may assign topics that {@link matches} leaves out. */
  clusterMayMatchMore(traits: Traits): boolean {
    const expression = this.#expression;
    if (this.leftOut.size > 0 || [...traits.internalTopics].some((name) => expression.test(name))) return true;
    if (traits.patternsSkipDeadLetters) return false;
    // The pattern's leading literal characters begin every match. A quantifier after them may make the last one optional.
    const start = /^\^([\w-]+)(?![?*{])[^|]*$/.exec(expression.source)?.[1]?.toLowerCase() ?? "";
    return [DEAD_LETTER_TOPIC_PREFIX, SENT_BACK_PREFIX].some(
      (prefix) => prefix.startsWith(start) && patternSkipsTopic(expression.source, prefix),
    );
  }

  toString(): string {
    return String(this.#expression);
  }

  #names(topic: string): boolean {
    return this.#expression.test(topic) && !patternSkipsTopic(this.#expression.source, topic);
  }
}
