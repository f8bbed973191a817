import { type pb, ProtocolError, type Uuid, uuidToText } from "@ottla/protocol";
import { messageOf } from "@ottla/host";
import type { Partition } from "../partition/partition.ts";
import type { Components } from "./components.ts";

/** Finds this broker's replica of a partition, which need not be the leader.
 * @throws ProtocolError UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER */
export function findPartition(
  { partitions, image, nodeId }: Components<"image" | "nodeId" | "partitions">,
  topicId: Uuid,
  index: number,
): Partition {
  const topic = image.topic(topicId);
  if (topic === undefined)
    throw new ProtocolError(
      "UNKNOWN_TOPIC_ID",
      `There is no topic with id ${uuidToText(topicId)}: it was deleted, or this broker's metadata does not contain it yet; refresh the metadata`,
    );
  const partition = partitions.get(topicId, index);
  if (partition !== undefined && topic.partitions[index] !== undefined) return partition;
  if (topic.partitions[index] === undefined) {
    throw new ProtocolError(
      "UNKNOWN_TOPIC_OR_PARTITION",
      `Topic ${topic.name} has no partition ${index}: its partitions are 0 to ${topic.partitions.length - 1}`,
    );
  }
  throw new ProtocolError(
    "NOT_LEADER_OR_FOLLOWER",
    `Node ${nodeId} has no open log of partition ${index} of topic ${topic.name}: refresh the metadata and ask its leader`,
  );
}

/** The partition's leader as far as this broker knows, -1 for none. Also -1 if this broker is the leader, but is cut off and may have been
 * replaced without knowing it. */
export function knownLeader(
  { partitions, nodeId }: Components<"nodeId" | "partitions">,
  topicId: Uuid,
  { partition, leader }: pb.PartitionRecord,
): number {
  return leader === nodeId && partitions.get(topicId, partition)?.leader?.mayBeDeposed === true ? -1 : leader;
}

/** The current leader and its epoch, to send along with an error that says that this broker is not the leader. */
export function leaderHint(
  components: Components<"image" | "nodeId" | "partitions">,
  topicId: Uuid,
  index: number,
): pb.LeaderHint | undefined {
  const record = components.image.topic(topicId)?.partitions[index];
  if (record === undefined) return undefined;
  const nodeId = knownLeader(components, topicId, record);
  // If this broker is unsure whether it still leads, it gives no hint. The client then refreshes its metadata, from other brokers too.
  return nodeId < 0 && record.leader >= 0 ? undefined : { nodeId, leaderEpoch: record.leaderEpoch };
}

/** Converts an error for a response. Any error other than a ProtocolError is taken to be a disk error. */
export function asProtocolError(error: unknown): ProtocolError {
  if (error instanceof ProtocolError) return error;
  return new ProtocolError("KAFKA_STORAGE_ERROR", `The broker could not use its disk: ${messageOf(error)}`, { cause: error });
}

export function isNotLeaderError(error: ProtocolError): boolean {
  return error.error === "NOT_LEADER_OR_FOLLOWER" || error.error === "FENCED_LEADER_EPOCH";
}
