import { type BatchHeader, MAX_DECOMPRESSED_BYTES } from "@ottla/protocol";
import { UNOPENED_WINDOW } from "../jobs/backlog.ts";
import type { FoundRecord } from "../jobs/deliveries.ts";
import type { Selection } from "./opened-batch.ts";

/**
 * The most offsets of a corrupt batch that are treated as dead records, with a dead letter each. The rest are skipped, because the header
 * of the batch may claim billions.
 */
const CORRUPT_OFFSETS_MAX = 1000;

/**
 * A batch of the log whose records this broker cannot read. Unless it is corrupt, members get it as it is stored: they may have the codec
 * that the broker lacks, or a higher limit on the decompressed size. Its keys and delivery times are unknown, so its records are delivered
 * without regard to key order or delivery time.
 */
export class UnopenedBatch {
  readonly header: BatchHeader;
  /** Whether it is proven that nobody can read the batch. */
  readonly isCorrupt: boolean;
  readonly reason: string;
  readonly #batch: Uint8Array;

  constructor(header: BatchHeader, batch: Uint8Array, { isCorrupt, reason }: Pick<UnopenedBatch, "isCorrupt" | "reason">) {
    this.header = header;
    this.isCorrupt = isCorrupt;
    this.reason = reason;
    this.#batch = batch;
  }

  /** The memory that this batch uses. */
  get bytes(): number {
    return this.#batch.length;
  }

  /** Adds a record for each offset from `from` on to `found`, at most `max` of them.
   * @returns the first offset that was not scanned */
  scan(from: number, max: number, found: FoundRecord[]): number {
    const { baseOffset, lastOffset } = this.header;
    const end = Math.min(lastOffset + 1, this.isCorrupt ? baseOffset + CORRUPT_OFFSETS_MAX : Infinity);
    const first = Math.max(from, baseOffset);
    const until = Math.min(end, first + Math.min(max, UNOPENED_WINDOW));
    for (let offset = first; offset < until; offset++) found.push({ offset, key: null, notBeforeMs: 0 });
    return until === end ? lastOffset + 1 : until;
  }

  select(offsets: readonly number[]): Selection {
    return { batch: this.#batch, count: offsets.length, expandedBytes: MAX_DECOMPRESSED_BYTES, headerCount: 0 };
  }
}
