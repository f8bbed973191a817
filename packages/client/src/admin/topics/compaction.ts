import { ProtocolError } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { requestFromLeaders } from "../../connection/leader-requests.ts";
import { listOffsets } from "../../connection/list-offsets.ts";
import type { Compaction } from "../../consumer/fetch/missed-tombstones.ts";
import type { TopicPartition } from "../../records.ts";
import { LATEST_TIMESTAMP } from "../../transport/timestamps.ts";
import { resolvedTopic, withTopics } from "./resolve.ts";

/**
 * Asks the leaders how far some partitions of one topic are compacted. Only the answer to a fetch says that, so this fetches at the ends of
 * the logs, where there is nothing to transfer.
 * @param highWatermarks by partition, if the caller has just listed them
 * @returns the answers by partition, without the partitions that failed; none from Apache Kafka, which does not tell
 */
export async function describeCompaction(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
  limits: CallLimits,
  highWatermarks: ReadonlyMap<number, number>,
): Promise<Map<number, Compaction>> {
  if (!cluster.isOttla || partitions.length === 0) return new Map();
  return await withTopics(cluster, "read", partitions, limits, async (topics) => {
    const queries = partitions.map(({ topic, partition }) => ({
      topic: resolvedTopic(topics, topic),
      partition,
      timestamp: LATEST_TIMESTAMP,
    }));
    const unknown = queries.filter(({ partition }) => !highWatermarks.has(partition));
    const listed = await listOffsets(cluster, unknown, 0, limits);
    const ends = queries.flatMap((query) => {
      const end = listed.get(query);
      const offset = end instanceof ProtocolError ? undefined : (end?.offset ?? highWatermarks.get(query.partition));
      return offset === undefined ? [] : { topic: query.topic, partition: query.partition, offset };
    });
    const answers = await requestFromLeaders(
      cluster,
      ends,
      async (batch, limitsOfBatch) => {
        const wanted = batch.map(({ topic, partition, offset }) => ({
          topicId: topic.idBytes,
          partition,
          fetchOffset: offset,
          maxBytes: 1,
          leaderEpoch: cluster.metadata.partition(topic.id, partition)?.leaderEpoch ?? -1,
          lastEpoch: undefined,
          fromLeader: true,
        }));
        const request = { maxWaitMs: 0, minBytes: 0, maxBytes: 1, isolation: 0, rack: "", partitions: wanted };
        return (
          await cluster.retry("fetch", limitsOfBatch, (transport, attempt) => transport.fetch(() => request, { ...attempt, what: "Fetch" }))
        ).partitions;
      },
      limits,
    );
    return new Map(
      [...answers].flatMap(([{ partition }, answer]) => (answer instanceof ProtocolError ? [] : [[partition, answer] as const])),
    );
  });
}
