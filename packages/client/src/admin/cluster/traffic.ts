import { murmur2, type pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import { ANY_BROKER_ATTEMPT_MS, type CallLimits, type Cluster } from "../../connection/cluster.ts";
import { EARLIEST_TIMESTAMP, LATEST_TIMESTAMP } from "../../transport/timestamps.ts";
import { countdown, withMaxSilence } from "../call-options.ts";
import type { BrokerTraffic } from "./api.ts";
import { describeCluster } from "./cluster.ts";

const BROKER_SILENCE_MS = 5_000;

type LedPartition = Pick<pb.ListOffsetsCall["partitions"][number], "topicId" | "partition" | "leaderEpoch">;

export async function describeTraffic(cluster: Cluster, limits: CallLimits): Promise<BrokerTraffic[]> {
  const remaining = countdown(cluster, limits);
  const at = (node: number): CallLimits => ({ ...withMaxSilence(remaining(), BROKER_SILENCE_MS), node });
  if (!(await cluster.detectTraits(remaining())).hasExtensions) {
    const led = await partitionsByLeader(cluster, remaining());
    return await fromReachable([...led].map(([nodeId, partitions]) => trafficFromOffsets(cluster, nodeId, partitions, at(nodeId))));
  }
  const { nodes } = await describeCluster(cluster, remaining());
  return await fromReachable(
    nodes
      .filter(({ broker, fenced }) => broker && !fenced)
      .map(async ({ nodeId }) => {
        const counters = await cluster.call("describeTraffic", { case: "describeTraffic", value: {} }, at(nodeId));
        return { nodeId, timeMs: cluster.host.clock.wallMs(), basis: "", ...counters, storedOffsets: -1 };
      }),
  );
}

async function fromReachable(responses: readonly Promise<BrokerTraffic>[]): Promise<BrokerTraffic[]> {
  const found = await Promise.all(
    responses.map((response) =>
      response.catch((error: unknown) => {
        if (error instanceof ProtocolError && error.retriable) return [];
        throw error;
      }),
    ),
  );
  return found.flat().sort((one, other) => one.nodeId - other.nodeId);
}

async function partitionsByLeader(cluster: Cluster, limits: CallLimits): Promise<Map<number, LedPartition[]>> {
  const value = { names: [], topicIds: [], allTopics: true, allowAutoCreation: false };
  const { brokers, topics } = await cluster.call("metadata", { case: "metadata", value }, { ...limits, attemptMs: ANY_BROKER_ATTEMPT_MS });
  const led = new Map<number, LedPartition[]>(brokers.map(({ nodeId }) => [nodeId, []]));
  for (const { topicId, partitions } of topics.filter(({ name }) => !cluster.traits.internalTopics.has(name)))
    for (const { partition, leader, leaderEpoch } of partitions) led.get(leader)?.push({ topicId, partition, leaderEpoch });
  return led;
}

/** Kafka has its counters only in JMX. Two ListOffsets requests tell how far a broker's partitions have grown. */
async function trafficFromOffsets(
  cluster: Cluster,
  nodeId: number,
  led: readonly LedPartition[],
  limits: CallLimits,
): Promise<BrokerTraffic> {
  const offsetsAt = async (timestamp: number): Promise<Map<string, number>> => {
    if (led.length === 0) return new Map();
    const value = { isolation: 0, partitions: led.map((one) => ({ ...one, timestamp, atOffset: undefined })) };
    const { partitions } = await cluster.call("listOffsets", { case: "listOffsets", value }, limits);
    const listed = partitions.filter(({ errorCode }) => errorCode === 0);
    return new Map(listed.map(({ topicId, partition, offset }) => [`${uuidFromBytes(topicId)}-${partition}`, offset]));
  };
  // The starts come first, so that no start is beyond its end.
  const starts = await offsetsAt(EARLIEST_TIMESTAMP);
  const ends = await offsetsAt(LATEST_TIMESTAMP);
  let [recordsIn, storedOffsets] = [0, 0];
  for (const [key, end] of ends) {
    recordsIn += end;
    storedOffsets += end - (starts.get(key) ?? end);
  }
  const hash = murmur2(new TextEncoder().encode([...ends.keys()].sort().join()));
  return {
    nodeId,
    timeMs: cluster.host.clock.wallMs(),
    basis: hash.toString(36),
    recordsIn,
    recordsOut: -1,
    bytesIn: -1,
    bytesOut: -1,
    storedOffsets,
  };
}
