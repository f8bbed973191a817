// The topics through which dead letters go back to the group that failed (docs/internals/formats/send-back.md).
import { groupInTopicName, SENT_BACK_PREFIX } from "./dead-letter-topic.ts";

/** The topic that remembers which dead letters were sent back. */
export const SEND_BACK_TOPIC = "ottla-send-back";

/** The last header of a copy has the timestamp of its original. If that were the copy's own, retention could delete the copy at once. */
export const ORIGINAL_TIMESTAMP = "ottla-original-timestamp";

/** This leaves at least 150 characters of a name's 249 to the original topic. */
const MAX_GROUP_CHARACTERS = 64;

/** The topic with the copies of the records of `topic` that were sent back to a group. */
export function sentBackTopic(group: string, topic: string): string {
  return `${SENT_BACK_PREFIX}${groupInTopicName(group, MAX_GROUP_CHARACTERS).replaceAll(".", "_")}.${topic}`;
}

/** The reverse of {@link sentBackTopic}.
 * @returns null for any other topic */
export function originalTopicOf(topic: string): string | null {
  const dot = topic.startsWith(SENT_BACK_PREFIX) ? topic.indexOf(".", SENT_BACK_PREFIX.length) : -1;
  return dot < 0 ? null : topic.slice(dot + 1);
}

/**
 * An application sees a partition of copies as one more partition of the original topic. Its number is negative, so that the offset of a
 * copy cannot be taken for an offset of the original topic, as in a commit. The function is its own reverse.
 */
export function sentBackPartition(partition: number): number {
  return -1 - partition;
}
