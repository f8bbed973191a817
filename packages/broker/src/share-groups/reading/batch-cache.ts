import type { Partition } from "../../partition/partition.ts";
import type { DecompressedBatch } from "./opened-batch.ts";
import type { UnopenedBatch } from "./unopened-batch.ts";

const CACHE_BATCHES = 256;

export type ShareBatch = DecompressedBatch | UnopenedBatch;

interface Entry {
  readonly partition: Partition;
  /** The leader epoch in which the batch was read. After an unclean election the same offsets may hold other records. */
  readonly leaderEpoch: number;
  readonly batch: ShareBatch;
}

/** Caches the batches that were most recently read for share groups. A broker has one cache for all its groups. */
export class BatchCache {
  /** The most recently used one is last. */
  readonly #entries: Entry[] = [];
  readonly #maxBytes: number;
  #bytes = 0;

  /**
   * @param maxBytes the limit for all batches except the largest. If a huge batch counted, it would evict all others and then itself, and
   *   be decompressed again for every fetch.
   */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** The batch that covers an offset; null if it is not cached. */
  get(partition: Partition, offset: number): ShareBatch | null {
    const entries = this.#entries;
    const at = entries.findLastIndex(
      ({ partition: owner, leaderEpoch, batch: { header } }) =>
        owner === partition && leaderEpoch === partition.leaderEpoch && offset >= header.baseOffset && offset <= header.lastOffset,
    );
    const found = entries[at];
    if (found === undefined) return null;
    if (at < entries.length - 1) entries.push(...entries.splice(at, 1));
    return found.batch;
  }

  add(entry: Entry): void {
    // Remove one entry of an earlier leader epoch, if there is any. `get` never returns such an entry, and the entry could keep a deleted
    // partition in memory.
    const at = this.#entries.findIndex(({ partition, leaderEpoch }) => leaderEpoch !== partition.leaderEpoch);
    if (at >= 0) for (const { batch } of this.#entries.splice(at, 1)) this.#bytes -= batch.bytes;
    this.#entries.push(entry);
    this.#bytes += entry.batch.bytes;
    while (this.#isOverfull()) this.#bytes -= this.#entries.shift()?.batch.bytes ?? 0;
  }

  #isOverfull(): boolean {
    if (this.#entries.length > CACHE_BATCHES) return true;
    return this.#bytes > this.#maxBytes && this.#bytes - Math.max(...this.#entries.map(({ batch }) => batch.bytes)) > this.#maxBytes;
  }
}
