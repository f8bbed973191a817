import { type BoundUsage, usageOfFixed } from "@ottla/metadata";
import { ottlaCommand } from "@ottla/protocol";
import type { Partition } from "../partition.ts";

/** The latest time that a Date can hold. */
const MAX_DATE_MS = 8.64e15;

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
  const year = maxTimestamp <= MAX_DATE_MS ? `, in the year ${new Date(maxTimestamp).getUTCFullYear()}` : "";
  const others = stalled.length > 1 ? ` and in ${stalled.length - 1} more on its broker` : "";
  const trim = ottlaCommand("topic trim", [topicName], ["--partition", String(index), "--before", String(endOffset)]);
  return {
    ...usage,
    message: `Retention has stopped in partition ${index} of topic ${topicName}${others}: a record before offset ${endOffset} has a timestamp in the future (${maxTimestamp}${year}). The records up to there were written more than retention.ms ago. Delete them with \`${trim}\``,
  };
}
