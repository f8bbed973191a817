import type { Partition } from "../partitions/partition.ts";

/** A partition whose reader takes nothing from its buffer for this long, as in a pause before a retry, counts as blocked. */
export const BLOCKED_AFTER_MS = 1_000;

/**
 * Shares `prefetchBytes` among a consumer's partitions. The buffers of blocked partitions, which cannot be delivered now, would keep all
 * others from being fetched. So they have a budget of their own, of the same size, and what exceeds it is fetched again later.
 */
export class PrefetchBudget {
  readonly #limitBytes: number;
  bufferedBytes = 0;
  /** The most bytes that the fetches of backlogs in flight may return. Long polls do not count, because they mostly return nothing. */
  expectedBytes = 0;
  #blockedBytes = 0;

  constructor(limitBytes: number) {
    this.#limitBytes = limitBytes;
  }

  /** How many bytes may be fetched now. */
  get roomBytes(): number {
    return this.#limitBytes - (this.bufferedBytes - this.#blockedBytes) - this.expectedBytes;
  }

  /** Call this before each round of fetches.
   * @returns the blocked partitions, which must not be fetched */
  update(partitions: readonly Partition[], nowMs: number): ReadonlySet<Partition> {
    const blocked = new Set<Partition>();
    this.#blockedBytes = 0;
    for (const partition of partitions) {
      if (!isBlocked(partition, nowMs)) continue;
      blocked.add(partition);
      if (this.#blockedBytes + partition.bufferedBytes > this.#limitBytes) {
        this.bufferedBytes -= partition.discardBuffer();
        // That is no progress of the reader, so the partition stays blocked.
        if (partition.fetchState.waiting !== null) partition.fetchState.waiting.batch = partition.batches[0];
      }
      this.#blockedBytes += partition.bufferedBytes;
    }
    return blocked;
  }
}

function isBlocked(partition: Partition, nowMs: number): boolean {
  const { fetchState, heldBack, isInterrupted, codecWait, batches, stopped } = partition;
  if (stopped) return true;
  const [first] = batches;
  if (!(heldBack || isInterrupted || codecWait !== null)) fetchState.waiting = null;
  else if (fetchState.waiting === null || (fetchState.waiting.batch ?? first) !== first)
    fetchState.waiting = { batch: first, sinceMs: nowMs };
  else fetchState.waiting.batch = first;
  return fetchState.waiting !== null && nowMs - fetchState.waiting.sinceMs >= BLOCKED_AFTER_MS;
}
