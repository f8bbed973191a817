/** After this time the consumer returns to the leader, as Kafka's consumers do: another replica may be nearer by then. */
const MAX_AGE_MS = 300_000;
/**
 * After a replica has failed, the consumer fetches only from the leader for this long. Otherwise the leader might name the same replica
 * again at once.
 */
const FROM_LEADER_MS = 30_000;

/** The preferred read replica of a partition: the replica in the consumer's rack that its leader has named (KIP-392). */
export class PreferredReadReplica {
  #node: number | null = null;
  #untilMs = Number.NEGATIVE_INFINITY;
  #fromLeaderUntilMs = Number.NEGATIVE_INFINITY;

  /** The node to fetch from; null for the leader. */
  get node(): number | null {
    return this.#node;
  }

  /** Whether the leader must answer itself instead of naming a replica again. */
  mustFetchFromLeader(nowMs: number): boolean {
    return nowMs < this.#fromLeaderUntilMs;
  }

  /** Called when the leader names a replica. The consumer fetches from it for MAX_AGE_MS at most. */
  use(node: number, nowMs: number): void {
    this.#node = node;
    this.#untilMs = nowMs + MAX_AGE_MS;
  }

  /** Returns to the leader if the replica has been used for MAX_AGE_MS. */
  expire(nowMs: number): void {
    if (nowMs >= this.#untilMs) this.#node = null;
  }

  /** Returns to the leader, because the replica has failed or refused.
   * @returns false if the consumer was already fetching from the leader */
  fallBackToLeader(nowMs: number): boolean {
    if (this.#node === null) return false;
    this.#node = null;
    this.#fromLeaderUntilMs = nowMs + FROM_LEADER_MS;
    return true;
  }
}
