import { pb, ProtocolError } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { requestFromLeaders } from "../../connection/leader-requests.ts";
import type { TopicPartition } from "../../records.ts";
import { resolvedTopic, withTopics } from "./resolve.ts";
import { errorOfResponse } from "../../response-error.ts";

/** The log of a partition reached `endOffset` with records of `leaderEpoch` and earlier epochs. */
export interface PartitionHistory extends TopicPartition {
  readonly leaderEpoch: number;
  readonly endOffset: number;
  /** Whether the epoch may have had no records, so that a log can lack it without a loss. */
  readonly mayBeEmptyEpoch?: boolean;
}

/** Implements `Admin.hasHistory` with a fetch, to which the leader responds with the offset at which its log diverges (KIP-320).
 * @throws ProtocolError */
export async function hasHistory(cluster: Cluster, history: PartitionHistory, limits: CallLimits): Promise<boolean> {
  const response = await fetchAfter(cluster, history, limits);
  if (response === null) return false;
  return response.divergesAt === undefined || (history.mayBeEmptyEpoch === true && response.divergesAt >= history.endOffset);
}

/** The offset up to which the log still has that history; null if its end is out of the log's range. */
export async function survivingHistory(cluster: Cluster, history: PartitionHistory, limits: CallLimits): Promise<number | null> {
  const response = await fetchAfter(cluster, history, limits);
  // A log without records in that epoch also diverges, but not before the offset.
  return response && Math.min(response.divergesAt ?? Infinity, history.endOffset);
}

function fetchAfter(cluster: Cluster, history: PartitionHistory, limits: CallLimits): Promise<pb.FetchedPartition | null> {
  const { partition, leaderEpoch: lastEpoch, endOffset: fetchOffset } = history;
  return withTopics(cluster, "check the history of", [history], limits, async (topics) => {
    const topic = resolvedTopic(topics, history.topic);
    const send = async (
      _: unknown,
      { node = -1, timeoutMs = cluster.requestTimeoutMs, silenceMs = timeoutMs, signal }: CallLimits,
    ): Promise<pb.FetchedPartition[]> => {
      const connection = cluster.connection(node);
      if (connection === undefined) throw new ProtocolError("LEADER_NOT_AVAILABLE", `The address of broker ${node} is not known`);
      const leaderEpoch = cluster.metadata.partition(topic.id, partition)?.leaderEpoch ?? -1;
      const partitions = [
        pb.FetchPartition.create({ topicId: topic.idBytes, partition, fetchOffset, maxBytes: 1, leaderEpoch, lastEpoch }),
      ];
      const request = pb.FetchRequest.create({ maxBytes: 1, partitions });
      const untilMs = cluster.host.clock.monotonicMs() + timeoutMs;
      const response = await connection.transport.fetch(() => request, { what: "fetch", timeoutMs: silenceMs, untilMs, signal });
      if (response.errorCode !== 0) throw errorOfResponse(response);
      return response.partitions;
    };
    const [answer] = (await requestFromLeaders(cluster, [{ topic, partition }], send, limits)).values();
    if (answer instanceof ProtocolError && answer.error !== "OFFSET_OUT_OF_RANGE") throw answer;
    return answer === undefined || answer instanceof ProtocolError ? null : answer;
  });
}
