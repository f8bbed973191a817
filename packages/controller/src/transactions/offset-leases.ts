import { BoundedMap, type Random } from "@ottla/host";

const LEASES_MAX = 100_000;

/**
 * For each producer and group, the lease of the one connection that may commit offsets with transactions v1 (ADR 0029). Transaction
 * numbers cannot detect a late TxnOffsetCommit, because it goes to the group's coordinator, over a connection that does not see
 * transactions begin and end.
 *
 * Leases are kept only in the active controller's memory. Forgetting a lease is safe, and costs its producer one retry.
 */
export class OffsetLeases {
  readonly #leases = new BoundedMap<string, number>(LEASES_MAX);

  isCurrent(producerId: number, group: string, lease: number): boolean {
    return this.#leases.get(keyOf(producerId, group)) === lease;
  }

  /** Replaces the current lease. The new one is random, so that no lease from before an election matches it. 0 means no lease. */
  grant(producerId: number, group: string, random: Random): number {
    const lease = 1 + random.below(2 ** 32 - 1);
    this.#leases.set(keyOf(producerId, group), lease);
    return lease;
  }

  revoke(producerId: number, group: string): void {
    this.#leases.delete(keyOf(producerId, group));
  }

  clear(): void {
    this.#leases.clear();
  }
}

function keyOf(producerId: number, group: string): string {
  return `${producerId} ${group}`;
}
