import { type BoundUsage, usageOfFixed } from "@ottla/metadata";
import { ottlaCommand } from "@ottla/protocol";
import type { Partition } from "../partition.ts";

const DAY_MS = 86_400_000;

/**
 * Counts the partitions, among those that this broker leads, whose retention a timestamp in the future has stopped. As in Kafka their
 * records stay, because the timestamp may be meant. The operator gets the command that deletes them.
 */
export function stalledRetention(partitions: readonly Partition[], nowMs: number): BoundUsage {
  const stalled = partitions.flatMap((partition) => {
    // A tiered partition frees its disk by the time of the write.
    const segment = partition.leader?.mayBeTiered === false ? partition.log.segmentKeptByFutureTimestamp(nowMs) : null;
    return segment === null ? [] : { partition, segment };
  });
  const usage = usageOfFixed("stalled_retention", stalled.length);
  const [first] = stalled;
  if (first === undefined) return usage;
  const { topicName, index } = first.partition;
  const { endOffset, maxTimestamp } = first.segment;
  const days = ((maxTimestamp - nowMs) / DAY_MS).toLocaleString("en-US", { maximumFractionDigits: 2 });
  const others = stalled.length > 1 ? ` and in ${stalled.length - 1} more on its broker` : "";
  const trim = ottlaCommand("topic trim", [topicName], ["--partition", String(index), "--before", String(endOffset)]);
  return {
    ...usage,
    message: `Retention has stopped in partition ${index} of topic ${topicName}${others}: a record before offset ${endOffset} has the timestamp ${maxTimestamp}, which is ${days} days in the future. The records up to there were written more than retention.ms ago. Delete them with \`${trim}\``,
  };
}
