import type { Uuid } from "@ottla/protocol";

/** The key of a partition in maps and sets. */
export function topicPartitionKey(topicId: Uuid, partition: number): string {
  return `${topicId}:${partition}`;
}
