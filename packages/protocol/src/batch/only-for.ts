/**
 * The record header that addresses a record to one group, as when a dead letter is sent back. Other groups skip the record, and so
 * do consumers without a group. The value names the topic too, so the header has no effect on a record that a program derives from this one
 * and writes to another topic with the same headers.
 */
export const ONLY_FOR = "ottla-only-for";

/** The header of a copy that may be in another partition than its original, because its key was edited. The value is `PARTITION/OFFSET`. */
export const MOVED_FROM = "ottla-moved-from";

/** The topic that remembers what was sent back. */
export const SEND_BACK_TOPIC = "ottla-send-back";

/** What the command and the console tell somebody who sends dead letters back. */
export const COPY_STAYS_NOTICE =
  "Each copy stays in its topic, so a Kafka client other than Ottla's that reads the topic later gets both the original and the copy";

/** The value of the header {@link ONLY_FOR}. A topic's name has no spaces. */
export function onlyForValue(topic: string, group: string): string {
  return `${topic} ${group}`;
}

/** Whether a group skips a record of `topic`.
 * @param onlyFor the value of the record's last {@link ONLY_FOR} header; null if it has none */
export function isForAnotherGroup(onlyFor: string | null, topic: string, group: string): boolean {
  return onlyFor !== null && onlyFor.startsWith(`${topic} `) && onlyFor !== onlyForValue(topic, group);
}
