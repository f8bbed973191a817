import type { LogDirDescription, LogDirPartition, PartitionDescription, TopicDescription } from "@ottla/client";

export type TopicPartitions = Pick<TopicDescription, "name" | "id" | "partitions">;

/** One replica's log, as its broker describes it. */
export interface ReplicaLog extends Pick<LogDirPartition, "damaged" | "gaps" | "inDoubt">, Partial<Pick<LogDirPartition, "hindered">> {
  readonly nodeId: number;
}

/** A partition with the logs of its replicas. */
export interface DamagedPartition extends Pick<
  PartitionDescription,
  "partition" | "leader" | "replicas" | "inSyncReplicas" | "adding" | "removing"
> {
  readonly topic: string;
  readonly topicId: string;
  /** The logs of the replicas whose brokers have responded, in the order of `replicas`. */
  readonly logs: readonly ReplicaLog[];
}

/** The partitions that have damaged records on some replica, or a transaction in doubt. */
export function findDamagedPartitions(topics: readonly TopicPartitions[], directories: readonly LogDirDescription[]): DamagedPartition[] {
  return partitionsWithLogs(topics, directories).filter(({ logs }) =>
    logs.some(({ damaged, inDoubt }) => damaged.length > 0 || inDoubt !== undefined),
  );
}

export function partitionsWithLogs(topics: readonly TopicPartitions[], directories: readonly LogDirDescription[]): DamagedPartition[] {
  const described = new Map<string, ReplicaLog>();
  for (const { nodeId, partitions } of directories)
    for (const log of partitions) described.set(`${log.topicId} ${log.partition} ${nodeId}`, { ...log, nodeId });
  return topics.flatMap(({ name, id, partitions }) =>
    partitions.map((state) => {
      const logs = state.replicas.flatMap((nodeId) => described.get(`${id} ${state.partition} ${nodeId}`) ?? []);
      return { ...state, topic: name, topicId: id, logs };
    }),
  );
}

/** Such as "5 to 9" or "5", for a list or a column whose title says that these are offsets. */
export function rangeInList({ from, until }: { readonly from: number; readonly until: number }): string {
  return until - from === 1 ? `${from}` : `${from} to ${until - 1}`;
}

/** A log can have thousands of damaged ranges, so only this many are named. */
const NAMED_RANGES_MAX = 3;

/** Says which offsets are damaged on which nodes, such as "offsets 5 to 9 are damaged on nodes 1, 2". Empty if none are. */
export function describeDamage(logs: readonly ReplicaLog[]): string {
  const nodesByOffsets = new Map<string, number[]>();
  for (const { nodeId, damaged } of logs) {
    if (damaged.length === 0) continue;
    const named = damaged.slice(0, NAMED_RANGES_MAX).map(rangeInList);
    const list = `${named.join(", ")}${damaged.length > named.length ? " and more" : ""}`;
    const isOneOffset = damaged.length === 1 && damaged.every(({ from, until }) => until - from === 1);
    const offsets = isOneOffset ? `offset ${list} is` : `offsets ${list} are`;
    nodesByOffsets.set(offsets, [...(nodesByOffsets.get(offsets) ?? []), nodeId]);
  }
  return [...nodesByOffsets]
    .map(([offsets, nodeIds]) => `${offsets} damaged on ${nodeIds.length === 1 ? "node" : "nodes"} ${nodeIds.join(", ")}`)
    .join("; ");
}
