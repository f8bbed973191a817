import type { pb, ProtocolError } from "@ottla/protocol";
import { requestFromLeaders, type PartitionRequest } from "./leader-requests.ts";
import type { CallLimits, Cluster } from "./cluster.ts";

export interface OffsetRequest extends PartitionRequest {
  /** Milliseconds since the Unix epoch, or one of the special timestamps. */
  readonly timestamp: number;
  /** Instead of a time: the first record at or after this offset, to learn its timestamp. */
  readonly atOffset?: number;
}

/** 0: read uncommitted, 1: read committed. */
export type Isolation = 0 | 1;

/** Sends ListOffsets to the leaders of the partitions, with retries. Returns the offset or the error for each request. */
export function listOffsets<Q extends OffsetRequest>(
  cluster: Cluster,
  requests: readonly Q[],
  isolation: Isolation,
  limits: CallLimits,
): Promise<Map<Q, pb.ListedOffset | ProtocolError>> {
  return requestFromLeaders(
    cluster,
    requests,
    async (batch, limitsOfBatch) => {
      const partitions = batch.map(({ topic, partition, timestamp, atOffset }) => ({
        topicId: topic.idBytes,
        partition,
        timestamp,
        atOffset,
        leaderEpoch: cluster.metadata.partition(topic.id, partition)?.leaderEpoch ?? -1,
      }));
      return (await cluster.call("listOffsets", { case: "listOffsets", value: { isolation, partitions } }, limitsOfBatch)).partitions;
    },
    limits,
  );
}
