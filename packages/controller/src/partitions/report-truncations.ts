import { uuidFromBytes, type pb } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import { describePartitions, partitionName, writeEvent, writePartitionEvents, type PartitionEvent } from "../cluster/events.ts";

/** Writes a cluster event for each log that a follower truncated because it was damaged or diverged from the leader's. */
export function reportTruncations({ entry, nodeId }: Context, command: pb.ReportTruncationsCommand): pb.ReportTruncationsReply {
  const events = command.truncations.flatMap(({ topicId, partition, leaderEpoch, fromEnd, toEnd }): PartitionEvent[] => {
    const partitionRecord = entry.state.topics.get(uuidFromBytes(topicId))?.partitions[partition];
    if (!partitionRecord) return [];
    const text = (): string =>
      `Broker ${nodeId} truncated its log of ${partitionName(entry, partitionRecord)} from offset ${fromEnd} to ${toEnd}, and copies the rest from the leader of epoch ${leaderEpoch}`;
    return [{ nodeId, partition: partitionRecord, text }];
  });
  // If there are too many events, the callback writes one summary instead.
  writePartitionEvents(entry, "truncated", events, () => {
    const partitionList = describePartitions(
      entry,
      events.map(({ partition }) => partition),
    );
    writeEvent(
      entry,
      "truncated",
      { nodeId },
      `Broker ${nodeId} truncated its logs of ${partitionList}, and copies the rest from their leaders`,
    );
  });
  return {};
}
