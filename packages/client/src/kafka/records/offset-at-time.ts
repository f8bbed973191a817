import { kafka, pb } from "@ottla/protocol";
import { MAX_TIMESTAMP } from "../../connection/list-offsets.ts";
import { errorText, type KafkaAttempt } from "../attempt.ts";
import { byTopic, UNKNOWN_TOPIC } from "../by-topic.ts";

const CONSUMER_REPLICA_ID = -1;

/** Sends ListOffsets to the broker of the attempt. */
export async function findTimes(
  attempt: KafkaAttempt,
  isolationLevel: number,
  wanted: pb.ListOffsetsPartition[],
): Promise<pb.ListedOffset[]> {
  const { topics, unknown } = byTopic(attempt.cluster.topicIds, wanted);
  const listed = unknown.map(({ topicId, partition }) => pb.ListedOffset.create({ topicId, partition, ...UNKNOWN_TOPIC }));
  if (topics.size === 0) return listed;
  const request = {
    replicaId: CONSUMER_REPLICA_ID,
    isolationLevel,
    timeoutMs: attempt.brokerTimeoutMs,
    topics: Array.from(topics.values(), ({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partition, leaderEpoch, timestamp }) => ({
        partitionIndex: partition,
        currentLeaderEpoch: leaderEpoch,
        timestamp,
      })),
    })),
  };
  // Version 2 brought the isolation level, and 7 the highest timestamp.
  const minVersion = wanted.some(({ timestamp }) => timestamp === MAX_TIMESTAMP) ? 7 : 2;
  const response = await attempt.request(kafka.apis.listOffsets, request, { minVersion });
  for (const { name, partitions } of response.topics) {
    const topicId = topics.get(name)?.topicId;
    if (topicId === undefined) continue;
    for (const { partitionIndex: partition, errorCode, offset, timestamp, leaderEpoch } of partitions)
      listed.push(
        pb.ListedOffset.create({ topicId, partition, errorCode, errorMessage: errorText(errorCode), offset, timestamp, leaderEpoch }),
      );
  }
  return listed;
}
