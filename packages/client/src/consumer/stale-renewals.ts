import type { pb } from "@ottla/protocol";
import type { Partition } from "./partition.ts";

export type CommittedOffset = Pick<pb.FetchedOffset, "offset" | "leaderEpoch" | "metadata">;

/**
 * Detects that a renewal has undone a commit of this consumer. A renewal fetches a stored offset and commits it again, so that it does not
 * expire. Kafka and older Ottla nodes apply a late renewal like any commit, which moves the offset back. This class suspects only the exact
 * offset that such a renewal would write, so that the consumer respects other changes, such as an operator's reset.
 */
export class StaleRenewals {
  /** Whether any response so far has come from Kafka, or may have come from an older Ottla node. */
  arePossible = false;
  /** The consumer's last commit for each partition, or else the offset that it has found at its start. */
  readonly #latest = new WeakMap<Partition, CommittedOffset>();
  /** The offset that a renewal may still write. */
  readonly #suspect = new WeakMap<Partition, number>();
  readonly #unanswered = new WeakSet<Partition>();

  onCommitted(partition: Partition, committed: CommittedOffset): void {
    this.#latest.set(partition, committed);
  }

  /** Called for a renewal that may still arrive, because it got no response. */
  onUnanswered(partition: Partition, offset: number): void {
    this.#suspect.set(partition, offset);
    this.#unanswered.add(partition);
  }

  hasUnanswered(partition: Partition): boolean {
    return this.#unanswered.has(partition);
  }

  /**
   * Called before a commit in a transaction. This process may have fenced another one, which notices that only at its next transaction.
   * If that process has not used its producer for offsets yet, it renews the offset at which this one has started with plain commits.
   */
  onPossibleTakeover(partition: Partition): void {
    if (partition.committed >= 0 && !this.#suspect.has(partition)) this.#suspect.set(partition, partition.committed);
  }

  /** Whether the consumer has made a commit that a renewal can undo. */
  isAtRisk(partition: Partition): boolean {
    const suspect = this.#suspect.get(partition);
    return suspect !== undefined && partition.committed >= 0 && partition.committed !== suspect;
  }

  /** Returns the commit that a renewal has replaced with the stored offset; undefined if there is none. */
  undoneCommit(partition: Partition, storedOffset: number): CommittedOffset | undefined {
    const latest = this.#latest.get(partition);
    const isUndone = this.isAtRisk(partition) && storedOffset === this.#suspect.get(partition);
    return isUndone && latest?.offset === partition.committed ? latest : undefined;
  }
}
