import type { Codecs } from "@ottla/host";
import type { CompactableLimits, CompactionResult, CompactionOptions, CompactionProducers } from "@ottla/log";
import type { TopicSettings } from "@ottla/settings";
import type { Leader } from "../leader/leader.ts";
import type { Replica } from "../replica.ts";

/** Whether only the last record of each key is kept. */
export function isCompacted({ cleanupPolicy }: Pick<TopicSettings, "cleanupPolicy">): boolean {
  return cleanupPolicy.includes("compact");
}

/**
 * Whether the log needs compaction: its dirty ratio has reached min.cleanable.dirty.ratio, or a record has waited for longer than
 * max.compaction.lag.ms. Unlike in Kafka, expired tombstones count as dirty, so that they cannot pile up and delay their own removal.
 * In a log without new records, they wait for max.compaction.lag.ms after the last compaction.
 * @returns the dirty ratio, which is the part of the log that was not compacted yet or has expired, from 0 to 1; null if the log needs
 *   no compaction
 */
export function dirtyRatio(replica: Replica, leader: Leader | null, nowMs: number): number | null {
  const { minCleanableDirtyRatio, maxCompactionLagMs } = replica.settings;
  const { from, until, cleanBytes, dirtyBytes, oldestMs } = replica.log.compactable(compactionLimits(replica, leader, nowMs));
  const ratio = dirtyBytes / (cleanBytes + dirtyBytes);
  return (until > from && ratio >= minCleanableDirtyRatio) || nowMs - oldestMs > maxCompactionLagMs ? ratio : null;
}

/** Compaction stops where the outcome of a transaction is not known, and spares records that are younger than min.compaction.lag.ms. */
function compactionLimits(replica: Replica, leader: Leader | null, nowMs: number): CompactableLimits {
  const { producers, highWatermark, settings, environment } = replica;
  const knownTo = Math.min(producers.stableOffset(highWatermark), producers.unseenGapAfter(-1)?.openFrom ?? Infinity);
  const upTo = Math.min(knownTo, environment.backup?.compactableTo(replica, leader) ?? Infinity);
  return { upTo, minLagMs: settings.minCompactionLagMs, deleteRetentionMs: settings.deleteRetentionMs, nowMs };
}

/** The memory and I/O rate that a compaction may use, and the codecs for reading compressed batches. */
export interface CompactionResources extends Pick<CompactionOptions, "mapBytes" | "secret" | "pace"> {
  readonly codecs: Codecs;
  /** Tombstones from this offset on stay, however old they are. */
  readonly keepsTombstonesFrom?: number;
}

/**
 * Compacts the log of a replica, whatever its role. Each replica compacts independently, so the logs of a partition have the same last
 * value for each key, but not the same bytes.
 * @param leader returns the replica's current leader role; null while the replica is not the leader
 */
export function compactLog(
  replica: Replica,
  leader: () => Leader | null,
  nowMs: number,
  resources: CompactionResources,
): Promise<CompactionResult | null> {
  const { log, producers } = replica;
  const producerFacts: CompactionProducers = {
    isAborted: (header) => producers.isAborted(header),
    // A producer's last batch is kept, even if it is emptied, because replicas learn the producer's sequence number from it.
    isLast: (header) => producers.isLastOfProducer(header),
  };
  return log.compact({
    ...compactionLimits(replica, leader(), nowMs),
    ...resources,
    producers: producerFacts,
    // A tombstone may be removed only after every connected follower has it: a follower may still have the record that the tombstone
    // deletes.
    mayRemoveTombstone: (offset) =>
      offset < Math.min(leader()?.inSync.leastAttachedEnd ?? Infinity, resources.keepsTombstonesFrom ?? Infinity),
  });
}
