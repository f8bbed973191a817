import { kafka, pb } from "@ottla/protocol";
import { EARLIEST_LOCAL_TIMESTAMP, LATEST_TIERED_TIMESTAMP, MAX_TIMESTAMP } from "../../transport/timestamps.ts";
import { errorText, type KafkaAttempt } from "../attempt.ts";
import { byTopic, UNKNOWN_TOPIC } from "../by-topic.ts";

const CONSUMER_REPLICA_ID = -1;
/** The first version of ListOffsets that knows each of the newer special timestamps. */
const firstVersions: ReadonlyMap<number, number> = new Map([
  [MAX_TIMESTAMP, 7],
  [EARLIEST_LOCAL_TIMESTAMP, 8],
  [LATEST_TIERED_TIMESTAMP, 9],
]);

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
  // Version 2 brought the isolation level.
  const minVersion = wanted.reduce((version, { timestamp }) => Math.max(version, firstVersions.get(timestamp) ?? 0), 2);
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
