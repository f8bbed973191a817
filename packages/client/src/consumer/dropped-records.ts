import type { OffsetTransaction } from "../producer/transactions/coordinator.ts";
import type { Partition } from "./partition.ts";

/**
 * Remembers that partitions were taken from a consumer with records that were delivered and not committed. The next owner gets those
 * records again, so a transaction must not commit their results.
 */
export class DroppedRecords {
  /** Only the one that was processed last matters, and those that are still being processed. */
  #partitions: Partition[] = [];
  /** Whether records were dropped since the program last began to read, sought, or added offsets to a transaction. */
  areRecent = false;

  add(removed: readonly Partition[]): void {
    const uncommitted = removed.filter(({ lastDelivered, committed }) => lastDelivered >= Math.max(0, committed));
    this.areRecent ||= uncommitted.length > 0;
    // The next owner waits for the outcome of a transaction that has the offset already.
    const dropped = uncommitted.filter(({ lastDelivered, offsetInTransaction }) => lastDelivered >= offsetInTransaction);
    this.#partitions = [...this.#partitions, ...dropped]
      .sort((a, b) => b.lastTransaction - a.lastTransaction)
      .filter(({ processing }, index) => index === 0 || processing.isActive);
  }

  get exist(): boolean {
    return this.#partitions.length > 0;
  }

  /** A partition with a dropped record whose processing ended after the first send of the transaction. */
  processedDuring({ number }: OffsetTransaction): Partition | undefined {
    return this.#partitions.find(({ lastTransaction }) => number !== null && lastTransaction >= number);
  }
}
