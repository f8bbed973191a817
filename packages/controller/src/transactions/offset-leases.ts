import { BoundedMap, type Random } from "@ottla/host";

const LEASES_MAX = 100_000;

/**
 * With transactions v1, only one connection at a time may commit offsets for a producer and group (ADR 0029). That connection holds the
 * "lease", a random number that the broker adds to each commit. Transaction numbers cannot detect a late TxnOffsetCommit, because that
 * request goes to the group's coordinator, over a connection that does not see transactions begin and end.
 *
 * Leases are kept only in the active controller's memory. Forgetting a lease is safe, and costs its producer one retry.
 */
export class OffsetLeases {
  readonly #leases = new BoundedMap<string, number>(LEASES_MAX);

  isCurrent(producerId: number, group: string, lease: number): boolean {
    return this.#leases.get(keyOf(producerId, group)) === lease;
  }

  /**
   * Replaces the current lease. The new lease is random, so that no lease from before a controller election matches it. It is never 0,
   * which stands for no lease.
   */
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
