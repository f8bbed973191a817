import type { pb } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { resolvedTopic, withTopics } from "../topics/resolve.ts";

/** The segment files that one broker holds of one topic, and the space on its disk. */
interface BrokerSegments {
  readonly freeBytes: number;
  readonly totalBytes: number;
  readonly partitions: readonly pb.PartitionSegments[];
}

/**
 * Lists the segment files of a topic on one broker, so that the command line can tell how much disk space a deletion frees. It works only
 * over Ottla's own protocol. This function is not a method of `Admin`, because the HTTP API exposes every method of `Admin`.
 * @returns null if the broker does not list the segments, because the topic has too many segments there
 */
export function describeSegments(cluster: Cluster, topic: string, nodeId: number, limits: CallLimits): Promise<BrokerSegments | null> {
  return withTopics(cluster, "describe the segments of", [{ topic, partition: null }], limits, async (topics) => {
    const { idBytes: topicId, partitions } = resolvedTopic(topics, topic);
    const value = { partitions: partitions.map((_, partition) => ({ topicId, partition })), withSegments: {} };
    const call = { case: "describeLogDirs", value } as const;
    const { freeBytes, totalBytes, segments } = await cluster.call("describeLogDirs", call, { ...limits, node: nodeId });
    return segments === undefined ? null : { freeBytes, totalBytes, partitions: segments.partitions };
  });
}
