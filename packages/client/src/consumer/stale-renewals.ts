import type { pb } from "@ottla/protocol";
import type { Cluster } from "../connection/cluster.ts";
import type { Partition } from "./partition.ts";

export type CommittedOffset = Pick<pb.FetchedOffset, "offset" | "leaderEpoch" | "metadata">;

/**
 * Detects that a renewal has undone a commit of this consumer. A renewal fetches a stored offset and commits it again, so that it does not
 * expire. Kafka and older Ottla nodes apply a late renewal like any commit, which moves the offset back. This class suspects only the exact
 * offset that such a renewal would write, so that the consumer respects other changes, such as an operator's reset.
 */
export class StaleRenewals {
  /** Whether the cluster may apply a late renewal. It is set for good at the first sign that a broker is Kafka or an older Ottla node. */
  arePossible = false;
  readonly #cluster: Cluster;
  readonly #group: string;
  /** The consumer's last commit for each partition, or else the offset that it has found at its start. */
  readonly #latest = new WeakMap<Partition, CommittedOffset>();
  /** The offset that a renewal may still write. */
  readonly #suspect = new WeakMap<Partition, number>();
  readonly #unanswered = new WeakSet<Partition>();

  constructor(cluster: Cluster, group: string) {
    this.#cluster = cluster;
    this.#group = group;
  }

  onCommitted(partition: Partition, committed: CommittedOffset): void {
    this.#latest.set(partition, committed);
  }

  /** Called for a renewal that may still arrive, because it got no response. */
  onUnanswered(partition: Partition, offset: number): void {
    this.#suspect.set(partition, offset);
    this.#unanswered.add(partition);
  }

  /** Warns an application that relies on fencing, but has let its consumer read and renew offsets without the transactional producer. */
  onReadWithoutFencing(): void {
    if (!this.arePossible) return;
    this.#cluster.warnOnce(
      { group: this.#group },
      `a consumer of group "${this.#group}" began to read before its first tx.commitOffsets(consumer). Until that call, it renews its offsets even after another process has fenced its producer. On this cluster that can undo a commit of the other process, so that records are processed twice. Before you read, run producer.transaction((tx) => tx.commitOffsets(consumer, []))`,
    );
  }

  /** Called when the consumer has added an offset to a transaction. */
  onStoredInTransaction(partition: Partition, { isMember }: { readonly isMember: boolean }): void {
    if (!this.arePossible) return;
    if (this.#unanswered.has(partition))
      this.#cluster.warnOnce(
        { group: this.#group },
        `a renewal of the offsets of group "${this.#group}" got no response. If it still arrives, it moves the offsets back. They are then committed again, but if this process ends first, records are processed twice. To rule that out, run producer.transaction((tx) => tx.commitOffsets(consumer, [])) before you read`,
      );
    // This process may have taken over from another process, which still renews outside transactions. Such a renewal would write the offset
    // at which this consumer has started. That cannot happen to a group member, because the group rejects commits of a replaced member.
    if (!isMember && partition.committed >= 0 && !this.#suspect.has(partition)) this.#suspect.set(partition, partition.committed);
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
