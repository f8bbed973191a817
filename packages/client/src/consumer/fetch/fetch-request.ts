import type { Cluster } from "../../connection/cluster.ts";
import type { FetchRequest } from "../../transport/transport.ts";
import type { FetchSize } from "./fetch-window.ts";
import { LogIdentity } from "./log-identity.ts";
import type { Partition } from "../partitions/partition.ts";
import type { ConsumerSettings } from "../settings.ts";

/** Builds the fetch request for some partitions of one broker. */
export function fetchRequest(
  cluster: Cluster,
  { maxWaitMs, minBytes, isolation, rack }: ConsumerSettings,
  { maxBytes, maxPartitionBytes }: FetchSize,
  partitions: readonly Partition[],
): FetchRequest {
  const leaderEpoch = ({ topic, partition }: Partition): number => cluster.metadata.partition(topic.id, partition)?.leaderEpoch ?? -1;
  // Kafka's `lastFetchedEpoch`.
  const lastEpoch = (partition: Partition): number | undefined => {
    const epoch = partition.epochToCheck(leaderEpoch(partition));
    return epoch < 0 ? undefined : epoch;
  };
  const nowMs = cluster.host.clock.monotonicMs();
  const fetchOffset = (partition: Partition): number => {
    if (cluster.topicIds.byId(partition.topic.id)?.isMadeUp !== true) return partition.fetchOffset;
    partition.logIdentity ??= new LogIdentity();
    return partition.logIdentity.onFetch(partition.fetchOffset, nowMs, maxWaitMs);
  };
  return {
    maxWaitMs,
    minBytes,
    maxBytes,
    isolation,
    rack,
    partitions: partitions.map((each) => ({
      topicId: each.topic.idBytes,
      partition: each.partition,
      fetchOffset: fetchOffset(each),
      maxBytes: maxPartitionBytes,
      leaderEpoch: leaderEpoch(each),
      lastEpoch: lastEpoch(each),
      // If true, the leader must answer itself instead of naming a preferred read replica (KIP-392).
      fromLeader: each.fetchState.readReplica.mustFetchFromLeader(nowMs),
    })),
  };
}
