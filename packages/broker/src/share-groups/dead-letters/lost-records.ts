import { BoundedMap, type Clock, type Logger } from "@ottla/host";
import { ClientWarnings } from "../../client-warnings.ts";
import type { SharePartition } from "../share-partition.ts";

/** Limit on the pairs of group and topic that have counts. Beyond it, the oldest pair is forgotten. */
const MAX_COUNTS = 10_000;
const WARN_EVERY_MS = 60_000;

/** How many records of a topic a share group has lost. */
export interface LostCounts {
  readonly group: string;
  readonly topic: string;
  /** Records that retention or an administrator deleted before the group had finished them. */
  removed: number;
  /** Records that were rejected or reached the delivery limit, and got no dead letter. */
  dropped: number;
}

/**
 * Counts and logs the records of this broker's partitions that a share group will never process, and that no dead-letter topic has. The
 * counts outlast the share partitions, which are evicted when their group has no members: the very case in which most records are lost.
 */
export class LostRecords {
  readonly #logger: Logger;
  readonly #warnings: ClientWarnings;
  readonly #counts = new BoundedMap<string, LostCounts>(MAX_COUNTS);

  constructor({ clock, logger }: { readonly clock: Clock; readonly logger: Logger }) {
    this.#logger = logger;
    this.#warnings = new ClientWarnings(clock, logger, WARN_EVERY_MS);
  }

  all(): Iterable<Readonly<LostCounts>> {
    return this.#counts.values();
  }

  /**
   * Starts to count for a share partition that was just loaded. A monitoring system notices the first increase of a counter only if it has
   * seen the counter at 0, so the counters are created before anything is lost.
   */
  watch(share: SharePartition): void {
    this.#countsOf(share);
    this.collect(share);
  }

  /** Reports what a share partition has lost since the last call. */
  collect(share: SharePartition): void {
    this.#collectRemoved(share);
    this.#collectDropped(share);
  }

  #collectRemoved(share: SharePartition): void {
    const count = share.deliveries.removedCount;
    if (count === 0) return;
    share.deliveries.removedCount = 0;
    this.#countsOf(share).removed += count;
    const { group } = share;
    const { topicName: topic, index: partition, startOffset } = share.partition;
    this.#logger.warn(
      { group, topic, partition, count, startOffset },
      `Share group "${group}" has lost up to ${count} unfinished ${count === 1 ? "record" : "records"} below offset ${startOffset} of partition ${partition} of topic "${topic}", which retention or an administrator has deleted: retention.ms and retention.bytes must cover delays, retry pauses and times without workers`,
    );
  }

  #collectDropped(share: SharePartition): void {
    const { dropped } = share.deliveries;
    if (dropped === null) return;
    share.deliveries.dropped = null;
    const { count, firstOffset: offset } = dropped;
    this.#countsOf(share).dropped += count;
    const { group, deliveryLimit } = share;
    const { topicName: topic, index: partition } = share.partition;
    const others = count === 1 ? "" : ` and ${count - 1} more`;
    this.#warnings.warn(
      keyOf(share),
      { group, topic, partition, offset, count },
      `Share group "${group}" has dropped the record at offset ${offset} of partition ${partition} of topic "${topic}"${others} without a dead letter: it was rejected, or no consumer finished it in ${deliveryLimit} deliveries (share.delivery.count.limit). To keep such records, remove deadLetterTopic: false from workers of @ottla/client, and set errors.deadletterqueue.topic.name for a group of other share consumers`,
    );
  }

  #countsOf(share: SharePartition): LostCounts {
    const counts = this.#counts.get(keyOf(share)) ?? { group: share.group, topic: share.partition.topicName, removed: 0, dropped: 0 };
    this.#counts.set(keyOf(share), counts);
    return counts;
  }
}

function keyOf({ group, partition }: SharePartition): string {
  return `${partition.topicName} ${group}`;
}
