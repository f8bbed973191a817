import { type BoundUsage, usageOfFixed } from "@ottla/metadata";
import { ottlaCommand } from "@ottla/protocol";
import type { PartitionTiering } from "../environment.ts";
import type { Partition } from "../partition.ts";

const DAY_MS = 86_400_000;

/**
 * Counts the partitions, among those that this broker leads, whose retention a timestamp in the future has stopped. As in Kafka their
 * records stay, because the timestamp may be intentional. The operator gets the command that deletes them.
 */
export function stalledRetention(partitions: readonly Partition[], tiering: PartitionTiering, nowMs: number): BoundUsage {
  const stalled = partitions.flatMap((partition) => {
    const { leader, log } = partition;
    if (leader === null) return [];
    const kept = leader.mayBeTiered ? tiering.of(leader).extentKeptByFutureTimestamp : log.segmentKeptByFutureTimestamp(nowMs);
    return kept === null ? [] : { partition, kept };
  });
  const usage = usageOfFixed("stalled_retention", stalled.length);
  const [first] = stalled;
  if (first === undefined) return usage;
  const { topicName, index } = first.partition;
  const { endOffset, maxTimestamp } = first.kept;
  const days = ((maxTimestamp - nowMs) / DAY_MS).toLocaleString("en-US", { maximumFractionDigits: 2 });
  const others = stalled.length > 1 ? ` and in ${stalled.length - 1} more on its broker` : "";
  const trim = ottlaCommand("topic trim", [topicName], ["--partition", String(index), "--before", String(endOffset)]);
  return {
    ...usage,
    message: `Retention has stopped in partition ${index} of topic ${topicName}${others}: a record before offset ${endOffset} has the timestamp ${maxTimestamp}, which is ${days} days in the future. Those records or later ones are older than retention.ms. To let retention continue, delete the records before that offset with \`${trim}\``,
  };
}
