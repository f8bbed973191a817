import { BoundedMap, type Logger } from "@ottla/host";
import type { SharePartition } from "./share-partition.ts";

/** Limit on the pairs of group and topic that have a count. Beyond it, the oldest pair is dropped. */
const MAX_COUNTS = 10_000;

export interface RemovedCount {
  readonly group: string;
  readonly topic: string;
  readonly count: number;
}

/**
 * Counts and logs the records that were deleted from this broker's partitions before a share group had finished them. The counts outlast
 * the share partitions, which are evicted when their group has no members: the very case in which most records are lost.
 */
export class RemovedRecords {
  readonly #logger: Logger;
  readonly #counts = new BoundedMap<string, RemovedCount>(MAX_COUNTS);

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  all(): Iterable<RemovedCount> {
    return this.#counts.values();
  }

  /** Starts to count for a share partition that was just loaded. A counter must be seen at 0 for its first increase to be noticed. */
  watch(share: SharePartition): void {
    this.#add(share, 0);
    this.collect(share);
  }

  /** Reports what a share partition has lost since the last call. */
  collect(share: SharePartition): void {
    const count = share.takeRemovedCount();
    if (count === 0) return;
    this.#add(share, count);
    const { group } = share;
    const { topicName: topic, index: partition, startOffset } = share.partition;
    this.#logger.warn(
      { group, topic, partition, count, startOffset },
      `Share group "${group}" has lost ${count} unfinished ${count === 1 ? "record" : "records"} below offset ${startOffset} of partition ${partition} of topic "${topic}", which retention or an administrator has deleted: retention.ms and retention.bytes must cover delays, retry pauses and times without workers`,
    );
  }

  #add({ group, partition: { topicName: topic } }: SharePartition, count: number): void {
    const key = `${topic} ${group}`;
    this.#counts.set(key, { group, topic, count: (this.#counts.get(key)?.count ?? 0) + count });
  }
}
