import type { PartitionDescription, TopicDescription } from "../topics/api.ts";
import type { ClusterDescription, LogDirDescription } from "./api.ts";

type Trouble = "offline" | "below-min-isr" | "under-replicated";

/** The worst problem of a partition, or null. A replica that is still being added does not count as missing. */
export function troubleOf({ leader, replicas, inSyncReplicas, adding, minInSync }: PartitionDescription): Trouble | null {
  if (leader < 0) return "offline";
  if (inSyncReplicas.length < minInSync) return "below-min-isr";
  const expected = replicas.filter((nodeId) => !adding.includes(nodeId));
  return expected.some((nodeId) => !inSyncReplicas.includes(nodeId)) ? "under-replicated" : null;
}

/** Counts the partitions with each trouble; a partition with several counts for the worst. */
export function countTroubles(partitions: readonly PartitionDescription[]): Record<Trouble, number> {
  const counts = { offline: 0, "below-min-isr": 0, "under-replicated": 0 };
  for (const partition of partitions) {
    const trouble = troubleOf(partition);
    if (trouble !== null) counts[trouble]++;
  }
  return counts;
}

/** Describes how many partitions have each trouble, the worst first. */
export function troubleTexts(counts: Readonly<Record<Trouble, number>>): string[] {
  return [
    ...partitionCountTexts(counts.offline, "has no leader", "have no leader"),
    ...partitionCountTexts(counts["below-min-isr"], "is below min.insync.replicas", "are below min.insync.replicas"),
    ...partitionCountTexts(counts["under-replicated"], "is under-replicated", "are under-replicated"),
  ];
}

/** @returns the count as a text, with the words for one or for several partitions; nothing if it is 0 */
export function partitionCountTexts(count: number, one: string, several: string): string[] {
  return count === 0 ? [] : [count === 1 ? `1 partition ${one}` : `${count} partitions ${several}`];
}

/**
 * Lists the topics with a partition that has one replica. A cluster of fewer than three brokers gets an empty list, because a second
 * replica would make its writes stop more often.
 */
export function findUnreplicatedTopics({ nodes }: ClusterDescription, topics: readonly TopicDescription[]): string[] {
  if (nodes.filter(({ broker, draining }) => broker && !draining).length < 3) return [];
  return topics.filter(({ partitions }) => partitions.some(({ replicas }) => replicas.length === 1)).map(({ name }) => name);
}

/** Whether another replica leads although the preferred one, the first, is in sync. */
export function needsPreferredElection({ leader, replicas, inSyncReplicas }: PartitionDescription): boolean {
  const [preferred] = replicas;
  return leader >= 0 && preferred !== undefined && leader !== preferred && inSyncReplicas.includes(preferred);
}

/** Only its broker knows that an elected leader cannot lead yet, as while it copies lost records back from the object store. */
export function withUnreadyLeader(
  topics: readonly TopicDescription[],
  directories: readonly LogDirDescription[],
): Set<PartitionDescription> {
  const hindered = new Set(
    directories.flatMap(({ nodeId, partitions }) =>
      partitions.flatMap((log) => (log.hindered ? `${nodeId} ${log.topic} ${log.partition}` : [])),
    ),
  );
  return new Set(
    topics.flatMap(({ name, partitions }) => partitions.filter((one) => hindered.has(`${one.leader} ${name} ${one.partition}`))),
  );
}
