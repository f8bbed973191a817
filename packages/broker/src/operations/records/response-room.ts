import { readBatchHeader } from "@ottla/protocol";
import type { FetchedPartition, FetchPartition } from "./fetch.ts";

/** A read of this size takes so long that a fetch avoids making it in vain. */
const LARGE_READ_BYTES = 64 << 10;

export interface ReadLimit {
  readonly maxBytes: number;
  /** Whether the client would take more than `maxBytes`. */
  readonly isSetByBroker: boolean;
  /** A partition returns more than this only if that is a single batch. */
  readonly shareBytes: number;
  /** The memory that the fetch has reserved. Unlike `maxBytes`, this limits the first batch of the response too. */
  readonly reservedBytes: number;
}

export interface PartitionRoom {
  readonly maxBytes: number;
  /** The partition's first batch may exceed `maxBytes`, but not this. */
  readonly maxBatchBytes: number;
}

/** Divides the bytes of a fetch response among its partitions as they are read, and notes what the limits have kept out. */
export class ResponseRoom {
  /** The size of the records so far. */
  bytes = 0;
  /** Whether the broker's limits have kept records out of the response. */
  isFull = false;
  /** Whether those limits have cut a partition's records down to one batch of which {@link isRestOfCompactedBatch} holds. */
  mayRepeat = false;
  /** The first partition that has records and returns none, because a limit left no room for them. */
  leftOut: FetchPartition | undefined;
  readonly #limit: ReadLimit;
  #leftBytes: number;
  #largeBatchBytes = 0;

  constructor(limit: ReadLimit) {
    this.#limit = limit;
    this.#leftBytes = Math.min(limit.maxBytes, limit.reservedBytes);
  }

  roomFor(wanted: FetchPartition): PartitionRoom {
    const { shareBytes, reservedBytes } = this.#limit;
    const allowedBytes = Math.min(wanted.maxBytes, this.#leftBytes);
    // The first partition that returns records may exceed the limits, so that every fetch makes progress.
    return { maxBytes: Math.min(allowedBytes, shareBytes), maxBatchBytes: this.bytes === 0 ? Math.max(1, reservedBytes) : allowedBytes };
  }

  /** @param hasMore whether the client may read more records from this partition than it gets */
  add(wanted: FetchPartition, fetched: FetchedPartition, hasMore: boolean): void {
    const { isSetByBroker, shareBytes } = this.#limit;
    const allowedBytes = Math.min(wanted.maxBytes, this.#leftBytes);
    const maxBytes = Math.min(allowedBytes, shareBytes);
    const isFirst = this.bytes === 0;
    this.bytes += fetched.bytes;
    this.#leftBytes -= fetched.bytes;
    if (this.bytes === 0) return;
    if (hasMore && fetched.bytes === 0) this.leftOut ??= wanted;
    if (!isSetByBroker) return;
    // Finding out that a batch does not fit costs a read. So the broker's limit ends the response at the first such batch, or before it if
    // the room would not hold the previous large batch.
    if (fetched.bytes > Math.max(LARGE_READ_BYTES, maxBytes)) this.#largeBatchBytes = fetched.bytes;
    if (this.#leftBytes < this.#largeBatchBytes) this.#leftBytes = 0;
    if (!hasMore || maxBytes >= wanted.maxBytes) return;
    this.isFull = true;
    const isCutByShare = fetched.bytes > 0 && shareBytes < allowedBytes;
    if (!isCutByShare && allowedBytes < wanted.maxBytes) this.#leftBytes = 0;
    if (isFirst || isCutByShare) this.mayRepeat ||= isRestOfCompactedBatch(fetched, wanted.fetchOffset);
  }
}

/**
 * Whether the records are a single compacted batch that the client has begun to read, and so may have no new record. kafkajs takes its
 * position from records: without the next batch, it passes the removed end of this one by one offset for each fetch.
 */
function isRestOfCompactedBatch({ records: [first], bytes }: FetchedPartition, fetchOffset: number): boolean {
  if (first === undefined) return false;
  const { baseOffset, lastOffset, recordCount, sizeBytes } = readBatchHeader(first);
  return sizeBytes === bytes && baseOffset < fetchOffset && recordCount <= lastOffset - baseOffset;
}
