import { type pb, type Uuid, uuidFromBytes } from "@ottla/protocol";
import { askLeaders } from "../../../../membership/ask-leaders.ts";
import type { Components } from "../../../../operations/components.ts";
import { LATEST } from "../../../../partition/reading/list-offsets.ts";
import { READ_UNCOMMITTED } from "../../../../partition/reading/readable.ts";
import { topicPartitionKey } from "./topic-partition-key.ts";

/** Finds the end offsets of partitions, also of those that other brokers lead. Partitions whose leader does not answer are left out.
 * @returns the offsets, keyed by {@link topicPartitionKey} */
export async function endOffsetsOf(
  components: Components<"askBroker" | "image" | "nodeId" | "partitions">,
  partitions: readonly pb.TopicPartition[],
): Promise<ReadonlyMap<string, number>> {
  const ends = new Map<string, number>();
  const remote: { log: { topicId: Uuid; partition: number } }[] = [];
  for (const { topicId: idBytes, partition } of partitions) {
    const topicId = uuidFromBytes(idBytes);
    const isLeader = components.image.topic(topicId)?.partitions[partition]?.leader === components.nodeId;
    const localPartition = components.partitions.get(topicId, partition);
    if (isLeader && localPartition) ends.set(topicPartitionKey(topicId, partition), localPartition.highWatermark);
    else remote.push({ log: { topicId, partition } });
  }
  for (const [{ log }, offset] of await askLeaders(components, remote, { timestamp: LATEST, isolation: READ_UNCOMMITTED }))
    ends.set(topicPartitionKey(log.topicId, log.partition), offset);
  return ends;
}
