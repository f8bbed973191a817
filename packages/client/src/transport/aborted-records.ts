import type { BatchHeader, pb } from "@ottla/protocol";

/** Finds the fetched batches of aborted transactions, which `read_committed` leaves out. */
export class AbortedRecords {
  /** The aborted transactions that begin after the last checked batch. */
  readonly #upcoming: pb.AbortedTransaction[];
  /** The producers whose aborted transaction has begun and not ended at the last checked batch. */
  readonly #producers = new Set<number>();

  constructor(aborted: readonly pb.AbortedTransaction[]) {
    this.#upcoming = aborted.toSorted((one, other) => one.firstOffset - other.firstOffset);
  }

  /** Whether the batch belongs to an aborted transaction, which lasts from its first offset to the control batch of its producer.
   * Each call moves on to that batch, so call this for all batches, in the order of their offsets. */
  has({ producerId, lastOffset, isTransactional, isControl }: BatchHeader): boolean {
    for (let [next] = this.#upcoming; next !== undefined && next.firstOffset <= lastOffset; [next] = this.#upcoming) {
      this.#producers.add(next.producerId);
      this.#upcoming.shift();
    }
    if (isControl) this.#producers.delete(producerId);
    return isTransactional && this.#producers.has(producerId);
  }
}
