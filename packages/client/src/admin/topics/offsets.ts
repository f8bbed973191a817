import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { requestFromLeaders } from "../../connection/leader-requests.ts";
import { type Isolation, listOffsets } from "../../connection/list-offsets.ts";
import type { TopicInfo } from "../../connection/topics.ts";
import {
  EARLIEST_LOCAL_TIMESTAMP,
  EARLIEST_TIMESTAMP,
  LATEST_TIERED_TIMESTAMP,
  LATEST_TIMESTAMP,
  MAX_TIMESTAMP,
} from "../../transport/timestamps.ts";
import { requireResponses } from "../results.ts";
import type { DeletedRecords, DeleteRecordsBefore, ListedOffset, OffsetQuery } from "./api.ts";
import { resolvedTopic, withTopics } from "./resolve.ts";

const specialTimestamps = {
  earliest: EARLIEST_TIMESTAMP,
  latest: LATEST_TIMESTAMP,
  max: MAX_TIMESTAMP,
  "earliest-local": EARLIEST_LOCAL_TIMESTAMP,
  "latest-tiered": LATEST_TIERED_TIMESTAMP,
};

/** Implements `Admin.listOffsets`: resolves the topic names, and asks the partition leaders for the offsets.
 * @throws AdminError naming each topic or partition that failed */
export function listPartitionOffsets(
  cluster: Cluster,
  queries: readonly OffsetQuery[],
  isolation: Isolation,
  limits: CallLimits,
): Promise<ListedOffset[]> {
  const action = "list the offsets of"; // for error messages, where the topics or partitions follow
  return withTopics(cluster, action, queries, limits, async (topics) => {
    const requests = queries.map(({ topic, partition, at }) => ({
      topic: resolvedTopic(topics, topic),
      partition,
      timestamp: typeof at === "number" ? at : specialTimestamps[at],
    }));
    const answers = requireResponses(action, await listOffsets(cluster, requests, isolation, limits), label);
    return [...answers].map(([{ topic, partition }, { offset, timestamp, leaderEpoch }]) => ({
      topic: topic.name,
      partition,
      offset,
      timestamp,
      leaderEpoch,
    }));
  });
}

export function deleteRecords(cluster: Cluster, partitions: readonly DeleteRecordsBefore[], limits: CallLimits): Promise<DeletedRecords[]> {
  const action = "delete records of"; // for error messages, where the topics or partitions follow
  return withTopics(cluster, action, partitions, limits, async (topics) => {
    const requests = partitions.map(({ topic, partition, before }) => ({
      topic: resolvedTopic(topics, topic),
      partition,
      // -1 stands for the high watermark.
      beforeOffset: before === "end" ? -1 : before,
    }));
    const answers = await requestFromLeaders(
      cluster,
      requests,
      async (batch, attemptLimits) => {
        const value = {
          partitions: batch.map(({ topic, partition, beforeOffset }) => ({ topicId: topic.idBytes, partition, beforeOffset })),
        };
        return (await cluster.call("deleteRecords", { case: "deleteRecords", value }, attemptLimits)).partitions;
      },
      limits,
    );
    return [...requireResponses(action, answers, label)].map(([{ topic, partition }, { logStartOffset }]) => ({
      topic: topic.name,
      partition,
      logStartOffset,
    }));
  });
}

function label({ topic, partition }: { topic: TopicInfo; partition: number }): string {
  return `${topic.name}-${partition}`;
}
