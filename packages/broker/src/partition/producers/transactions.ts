import { assert, invariantBroken } from "@ottla/protocol";
import { type AbortedTransaction, AbortedTransactions } from "./aborted-transactions.ts";

/**
 * Pruning scans the whole list of undecided transactions. To keep that rare, {@link Transactions.pruneDecided} waits until the list is
 * longer than this, and has more than doubled since the last pruning.
 */
const PRUNE_THRESHOLD_MIN = 64;

/** The records of one transaction in a partition. */
interface Transaction {
  readonly producerId: number;
  readonly firstOffset: number;
  /** The offset of its end marker; -1 while there is none. */
  readonly endOffset: number;
}

/**
 * The transactions of a partition that matter to read_committed consumers: the undecided ones, and the aborted ones. A transaction is open
 * until it has an end marker (commit or abort), and undecided until that marker is below the high watermark.
 */
export class Transactions {
  /** The aborted transactions, in the order of their markers' offsets. */
  readonly aborted = new AbortedTransactions();
  /**
   * In order of first offset. A transaction that has been decided stays in this list until {@link pruneDecided} or {@link stableOffset}
   * removes it.
   */
  #undecided: Transaction[] = [];
  #pruneThreshold = PRUNE_THRESHOLD_MIN;
  /** By producer id: exactly the entries of `#undecided` that have no end marker. */
  readonly #open = new Map<number, Transaction>();

  get isEmpty(): boolean {
    return this.#undecided.length === 0 && this.aborted.length === 0;
  }

  get undecided(): readonly Transaction[] {
    return this.#undecided;
  }

  /** The offset at which a producer's open transaction begins here; -1 if it has none. */
  openSince(producerId: number): number {
    return this.#open.get(producerId)?.firstOffset ?? -1;
  }

  begin(producerId: number, firstOffset: number): void {
    const newest = this.#undecided.at(-1)?.firstOffset ?? -1;
    if (this.#open.has(producerId) || firstOffset <= newest)
      invariantBroken(`producer ${producerId} begins a transaction at ${firstOffset}: its own is open, or another began at ${newest}`);
    const transaction = { producerId, firstOffset, endOffset: -1 };
    this.#open.set(producerId, transaction);
    this.#undecided.push(transaction);
  }

  /** Applies an end marker. The producer may have no open transaction here, because it wrote nothing to this partition. */
  end(producerId: number, endOffset: number, committed: boolean): void {
    const transaction = this.#open.get(producerId);
    if (transaction === undefined) return;
    const { firstOffset } = transaction;
    const at = this.#undecided.lastIndexOf(transaction);
    if (at < 0 || endOffset <= firstOffset)
      invariantBroken(`the transaction at ${firstOffset} ends at ${endOffset}, and is number ${at} of the undecided ones`);
    this.#open.delete(producerId);
    this.#undecided[at] = { ...transaction, endOffset };
    if (committed) return;
    assert(endOffset > this.aborted.lastEndOffset, `an abort marker at ${endOffset} follows a later one`);
    const stableOffset = this.#undecided.find((each) => each.endOffset === -1)?.firstOffset ?? endOffset;
    this.aborted.push({ producerId, firstOffset, endOffset, stableOffset });
  }

  /**
   * Forgets decided transactions. Call this when the high watermark rises. {@link stableOffset} forgets them too, but it is called only for
   * reads, and a follower may have no consumers.
   */
  pruneDecided(highWatermark: number): void {
    if (this.#undecided.length <= this.#pruneThreshold) return;
    this.#undecided = this.#undecided.filter(({ endOffset }) => endOffset === -1 || endOffset >= highWatermark);
    this.#pruneThreshold = Math.max(PRUNE_THRESHOLD_MIN, 2 * this.#undecided.length);
  }

  /**
   * The last stable offset: the first offset of the oldest undecided transaction, at most the high watermark. An end marker that is not
   * below the high watermark yet does not count: the next leader may lack it, and the last stable offset would then fall.
   */
  stableOffset(highWatermark: number): number {
    for (;;) {
      const [first] = this.#undecided;
      if (first === undefined) return highWatermark;
      if (first.endOffset === -1 || first.endOffset >= highWatermark) return Math.min(first.firstOffset, highWatermark);
      this.#undecided.shift();
    }
  }

  /** The aborted transactions that have records at these offsets.
   * @param until exclusive */
  abortedWithin(from: number, until: number): AbortedTransaction[] {
    return this.aborted.within(from, until);
  }

  forgetUndecided(): void {
    this.#undecided = [];
    this.#open.clear();
  }

  restoreUndecided(undecided: readonly Transaction[]): void {
    this.#undecided = [...undecided];
    for (const transaction of undecided) if (transaction.endOffset === -1) this.#open.set(transaction.producerId, transaction);
  }
}
