import type { TopicPartitionOffset } from "@ottla/client";
import type { Offsets, TopicOffsets, TopicPartitionOffsetAndMetadata } from "../api/client.ts";
import { invalid, listOf, nameOf, wholeNumber } from "./options.ts";

export function flattenOffsets({ topics }: Offsets): TopicPartitionOffsetAndMetadata[] {
  return listOf("topics", topics).flatMap(({ topic, partitions }) => listOf("partitions", partitions).map((each) => ({ topic, ...each })));
}

export function groupOffsets(offsets: readonly TopicPartitionOffsetAndMetadata[]): Offsets {
  const topics = new Map<string, TopicOffsets>();
  for (const { topic, ...rest } of offsets)
    if (topics.get(topic)?.partitions.push(rest) === undefined) topics.set(topic, { topic, partitions: [rest] });
  return { topics: [...topics.values()] };
}

/** Of several offsets for one partition, the last one counts. */
export function parseOffsets(offsets: TopicPartitionOffsetAndMetadata[]): TopicPartitionOffset[] {
  const parsed = listOf("offsets", offsets).map(({ topic, partition, offset, metadata }) => {
    if (metadata != null && typeof metadata !== "string") throw invalid("metadata", metadata, "text or null");
    return {
      topic: nameOf("topic", topic),
      partition: wholeNumber("partition", partition),
      offset: wholeNumber("offset", offset),
      metadata: metadata ?? "",
    };
  });
  return [...new Map(parsed.map((each) => [`${each.topic}-${each.partition}`, each])).values()];
}
