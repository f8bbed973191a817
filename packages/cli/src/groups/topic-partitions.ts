import type { TopicPartition } from "@ottla/client";
import { UsageError } from "../exit-codes.ts";

const MAX_PARTITIONS = 100_000;

/** Reads topics as Kafka's tools write them: `orders` for all partitions, `orders:0,2` or `orders:0-3` for some.
 * @throws UsageError naming the option and the value */
export function parseTopics(option: string, texts: readonly string[]): (string | TopicPartition)[] {
  return texts.flatMap((text): (string | TopicPartition)[] => {
    const [topic = "", partitions, ...rest] = text.split(":");
    const invalid = new UsageError(`${option} is "${text}"; expected a topic, or some of its partitions: orders, orders:0,2 or orders:0-3`);
    if (topic === "" || rest.length > 0) throw invalid;
    if (partitions === undefined) return [topic];
    return partitions.split(",").flatMap((range) => {
      const [, first, last = first] = /^\s*(\d+)(?:\s*-\s*(\d+))?\s*$/.exec(range) ?? [];
      const count = Number(last) - Number(first) + 1;
      if (!(count >= 1 && count <= MAX_PARTITIONS)) throw invalid;
      return Array.from({ length: count }, (_, at) => ({ topic, partition: Number(first) + at }));
    });
  });
}
