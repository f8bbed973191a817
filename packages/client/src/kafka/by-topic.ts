import { errors } from "@ottla/protocol";
import { errorText } from "./attempt.ts";
import type { KnownTopic, TopicIds } from "./topic-ids.ts";

export interface TopicGroup<P> extends KnownTopic {
  readonly topicId: Uint8Array;
  readonly partitions: P[];
}

/** The error fields for a partition in `unknown`. */
export const UNKNOWN_TOPIC = { errorCode: errors.UNKNOWN_TOPIC_ID.code, errorMessage: errorText(errors.UNKNOWN_TOPIC_ID.code) };

/**
 * Groups a flat list of partitions by topic, as Kafka's requests do.
 * @returns the topics by name, in the order of their first partitions, and the partitions whose topic id has no known name
 */
export function byTopic<P extends { readonly topicId: Uint8Array }>(
  ids: TopicIds,
  partitions: readonly P[],
): { topics: Map<string, TopicGroup<P>>; unknown: P[] } {
  const topics = new Map<string, TopicGroup<P>>();
  const unknown: P[] = [];
  for (const partition of partitions) {
    const topic = ids.byId(partition.topicId);
    // The topic's fields are listed, because V8 is slow to add properties after a spread, and this runs for every request.
    if (topic === undefined) unknown.push(partition);
    else if (topics.get(topic.name)?.partitions.push(partition) === undefined)
      topics.set(topic.name, {
        name: topic.name,
        id: topic.id,
        isMadeUp: topic.isMadeUp,
        topicId: partition.topicId,
        partitions: [partition],
      });
  }
  return { topics, unknown };
}
