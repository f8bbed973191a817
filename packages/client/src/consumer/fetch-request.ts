import type { pb } from "@ottla/protocol";
import type { Cluster } from "../connection/cluster.ts";
import type { Partition } from "./partition.ts";
import type { ConsumerSettings } from "./settings.ts";

/** Builds the fetch request for some partitions of one broker. */
export function fetchRequest(
  cluster: Cluster,
  { maxWaitMs, minBytes, isolation, maxPartitionBytes, rack }: ConsumerSettings,
  correlationId: number,
  maxBytes: number,
  partitions: readonly Partition[],
): pb.FetchRequest {
  // The leader epoch of the record before the fetch offset (Kafka's `lastFetchedEpoch`); undefined if the consumer does not know it.
  const lastEpoch = (partition: Partition): number | undefined => {
    const epoch = partition.epochBefore(partition.fetchOffset);
    return epoch < 0 ? undefined : epoch;
  };
  const nowMs = cluster.host.clock.monotonicMs();
  return {
    correlationId,
    maxWaitMs,
    minBytes,
    maxBytes,
    isolation,
    rack,
    partitions: partitions.map((each) => ({
      topicId: each.topic.idBytes,
      partition: each.partition,
      fetchOffset: each.fetchOffset,
      maxBytes: maxPartitionBytes,
      leaderEpoch: cluster.metadata.partition(each.topic.id, each.partition)?.leaderEpoch ?? -1,
      lastEpoch: lastEpoch(each),
      // If true, the leader must answer itself instead of naming a preferred read replica (KIP-392).
      fromLeader: each.fetchState.readReplica.mustFetchFromLeader(nowMs),
    })),
  };
}
