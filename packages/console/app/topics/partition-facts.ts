// Offsets and sizes of partitions. The responses grow with the number of partitions, and so do the pauses between requests.
import { type AdminResult, callAdmin } from "../api.ts";
import { usePolled } from "../use-polled.ts";

export type Topic = AdminResult<"describeTopics">[number];

/** A leader that has just died must not hold up the page for long. */
const OFFSETS_TIMEOUT_MS = 5000;

/** The pause after a response about so many partitions or replicas: 5 seconds up to 500 of them, 100 seconds for 10,000. */
export function pauseMsFor(partitions: number): number {
  return Math.min(300_000, Math.max(5000, partitions * 10));
}

export function partitionCount(topics: readonly Topic[]): number {
  return topics.reduce((sum, { partitions }) => sum + partitions.length, 0);
}

export interface OffsetRange {
  readonly start: number;
  readonly end: number;
}

/** The offsets by topic and partition. Partitions without a leader are left out. */
export async function loadOffsets(topics: readonly Topic[]): Promise<Map<string, Map<number, OffsetRange>>> {
  const wanted = topics.flatMap(({ name: topic, partitions }) =>
    partitions.filter(({ leader }) => leader >= 0).map(({ partition }) => ({ topic, partition })),
  );
  const ranges = new Map(topics.map(({ name }) => [name, new Map<number, OffsetRange>()]));
  if (wanted.length === 0) return ranges;
  const list = (at: "earliest" | "latest"): Promise<AdminResult<"listOffsets">> =>
    callAdmin(
      "listOffsets",
      wanted.map((each) => ({ ...each, at })),
      { timeoutMs: OFFSETS_TIMEOUT_MS },
    );
  // In this order, a start cannot have passed its end.
  const starts = new Map((await list("earliest")).map(({ topic, partition, offset }) => [`${topic}/${partition}`, offset]));
  for (const { topic, partition, offset: end } of await list("latest")) {
    const start = starts.get(`${topic}/${partition}`);
    if (start !== undefined) ranges.get(topic)?.set(partition, { start, end });
  }
  return ranges;
}

/** The first offset on each leader's disk, by partition. */
export async function loadLocalStarts({ name: topic, partitions }: Topic): Promise<Map<number, number>> {
  const wanted = partitions
    .filter(({ leader }) => leader >= 0)
    .map(({ partition }) => ({ topic, partition, at: "earliest-local" as const }));
  const listed = wanted.length === 0 ? [] : await callAdmin("listOffsets", wanted, { timeoutMs: OFFSETS_TIMEOUT_MS });
  return new Map(listed.map(({ partition, offset }) => [partition, offset]));
}

interface ReplicaSize {
  readonly nodeId: number;
  readonly partition: number;
  readonly sizeBytes: number;
}

/** The sizes of all replicas by topic. Undefined while they load or are out of date, and if the user may not describe log directories. */
export function useReplicaSizes(): ReadonlyMap<string, readonly ReplicaSize[]> | undefined {
  const load = async (): Promise<{ byTopic: Map<string, ReplicaSize[]>; replicas: number }> => {
    const byTopic = new Map<string, ReplicaSize[]>();
    let replicas = 0;
    for (const { nodeId, partitions } of await callAdmin("describeLogDirs"))
      for (const { topic, partition, sizeBytes } of partitions) {
        if (topic === null) continue;
        if (!byTopic.has(topic)) byTopic.set(topic, []);
        byTopic.get(topic)?.push({ nodeId, partition, sizeBytes });
        replicas++;
      }
    return { byTopic, replicas };
  };
  const { value, freshness } = usePolled(load, (latest) => (latest === undefined ? 30_000 : pauseMsFor(latest.replicas)), "sizes");
  return freshness.isFresh ? value?.byTopic : undefined;
}
