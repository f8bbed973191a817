import { murmur2 } from "./batch/murmur2.ts";

/** The names of the default dead-letter topics begin with this, so that a pattern such as /^orders/ does not match them. */
export const DEAD_LETTER_TOPIC_PREFIX = "ottla-dead-letters-";
export const SENT_BACK_PREFIX = "ottla-sent-back.";

/**
 * The settings of a new dead-letter topic. A dead letter is the only lasting copy of its record, so the broker's defaults must not
 * delete it. It has more headers than the record and is not compressed, so the topic accepts the largest record that the client can send.
 */
export const DEAD_LETTER_TOPIC_CONFIGS: Readonly<Record<string, string>> = {
  "cleanup.policy": "delete",
  "retention.ms": "-1",
  "retention.bytes": "-1",
  "max.message.bytes": String(8 * 1024 * 1024),
};

/**
 * Whether a subscription's pattern leaves out a topic even if it matches the name. A pattern such as /orders/ is meant for ordinary records,
 * so it reads default dead-letter topics only if it spells out "dead-letter", however the hyphen is escaped. The same goes for the topics
 * of dead letters that were sent back, and "sent-back".
 */
export function patternSkipsTopic(pattern: string, topic: string): boolean {
  if (topic.startsWith(SENT_BACK_PREFIX)) return !/sent.{1,4}back/i.test(pattern);
  return topic.startsWith(DEAD_LETTER_TOPIC_PREFIX) && !/dead.{1,4}letter/i.test(pattern);
}

/** With the prefix and the hash, this many characters of a group's name stay within the 249 of a topic's name. */
const MAX_GROUP_CHARACTERS = 200;
const HASH_SUFFIX = /--[\da-f]{16}$/;

/** The topic for the dead jobs of a share group whose workers name none. */
export function defaultDeadLetterTopic(group: string): string {
  return DEAD_LETTER_TOPIC_PREFIX + groupInTopicName(group, MAX_GROUP_CHARACTERS);
}

/**
 * A group's name as a part of a topic's name. If it cannot be used as it is, a hash keeps the topic apart from those of similar groups.
 * That includes names with a dot, because the topics "a.b" and "a_b" cannot both exist.
 */
export function groupInTopicName(group: string, maxCharacters: number): string {
  const readable = group.slice(0, maxCharacters).replace(/[^\w.-]/g, "_");
  if (readable === group && !group.includes(".") && !HASH_SUFFIX.test(group)) return group;
  const bytes = new TextEncoder().encode(group);
  const hash = [bytes, bytes.toReversed()].map((each) => (murmur2(each) >>> 0).toString(16).padStart(8, "0")).join("");
  return `${readable}--${hash}`;
}
