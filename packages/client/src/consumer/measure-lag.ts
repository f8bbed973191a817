import { abortable, createChildSignal, deadline } from "@ottla/runtime";
import type { Cluster } from "../connection/cluster.ts";
import type { PartitionValue } from "../telemetry/partition-gauge.ts";
import { LATEST_TIMESTAMP } from "../transport/timestamps.ts";
import { offsetsAt } from "./partitions/locate.ts";
import type { Partition } from "./partitions/partition.ts";

/** The export of all the application's metrics waits for the lag, so a broker that is down must not hold it up for long. */
const MEASURE_TIMEOUT_MS = 2_000;

/**
 * Asks the leaders for the ends of the partitions, because a consumer that is stuck stops fetching and would not see its lag grow. If they
 * do not answer, the ends are those of the last fetch.
 */
export async function measureLag(
  cluster: Cluster,
  partitions: readonly Partition[],
  isolation: 0 | 1,
  closing: AbortSignal,
): Promise<PartitionValue[]> {
  using ended = createChildSignal(closing);
  const limit = deadline(cluster.host.clock, cluster.withRoundTrips(MEASURE_TIMEOUT_MS), "Measuring the lag", ended.signal);
  const requests = partitions.map((partition) => ({ partition, timestamp: LATEST_TIMESTAMP }));
  const ends = await abortable(offsetsAt(cluster, requests, isolation, limit.signal), limit.signal).catch(() => null);
  limit.cancel();
  return partitions.flatMap((each) => {
    const end = ends?.get(each) ?? each.highWatermark;
    if (end < 0 || each.processed < 0) return [];
    return { topic: each.topic.name, partition: each.partition, value: Math.max(0, end - each.processed) };
  });
}
