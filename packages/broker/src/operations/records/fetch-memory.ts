import type { Budget } from "../../budget.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { MemoryReservation } from "../memory-reservation.ts";
import type { FetchPartition } from "./fetch.ts";
import type { PartitionView } from "./partition-view.ts";

/** A fetch that needs no more than this is small. When the memory budget for all responses is used up, it uses a separate budget. */
export const SMALL_FETCH_BYTES = 64 << 10;
/** A fetch takes at most an eighth of the free memory. So responses shrink as memory gets short, and fetches seldom have to wait. */
const FREE_MEMORY_DIVISOR = 8;

export interface FetchMemory {
  /** The broker's limit for the records that the fetch reads. */
  readonly maxBytes: number;
  /** What is reserved. The response must not be larger, even if it is a single batch. */
  readonly reservedBytes: number;
  readonly reserved: MemoryReservation | Promise<MemoryReservation>;
}

/**
 * Reserves memory for the records of a fetch, from the client's budget and from the broker's.
 * @param bytes `wanted` is the limit for the records. While memory is short the fetch gets a lower one, but not below `needed`. `batch` is
 *   the size of a batch for which an earlier reservation was too small.
 */
export function reserveForFetch(
  { answerBytes, smallFetchBytes }: Components<"answerBytes" | "smallFetchBytes">,
  { quota, signal }: RequestContext,
  partitions: readonly FetchPartition[],
  views: readonly PartitionView[],
  bytes: { readonly wanted: number; readonly needed: number; readonly batch: number },
): FetchMemory {
  let askedBytes = 0;
  for (let i = 0; i < views.length; i++) {
    const asked = partitions[i];
    if (asked !== undefined && hasRecordsFor(asked, views[i])) askedBytes += Math.max(1, asked.maxBytes);
  }
  if (askedBytes === 0) return { maxBytes: bytes.wanted, reservedBytes: 0, reserved: MemoryReservation.none };
  const { free } = answerBytes;
  const maxBytes = Math.min(bytes.wanted, Math.max(bytes.needed, limitByFreeMemory(answerBytes)));
  let mostBytes = Math.min(maxBytes, askedBytes);
  // A fetch releases what it does not need as soon as it has read. So a closer estimate is worth its time only if the fetch has to wait.
  if (mostBytes > Math.min(free, quota.answerBytes.free))
    mostBytes = Math.min(
      mostBytes,
      partitions.reduce((sum, asked, i) => sum + demandBytes(asked, views[i]), 0),
    );
  const reservedBytes = Math.max(mostBytes, bytes.batch);
  const shared = reservedBytes > free && reservedBytes <= SMALL_FETCH_BYTES ? smallFetchBytes : answerBytes;
  return { maxBytes, reservedBytes, reserved: MemoryReservation.take([quota.answerBytes, shared], reservedBytes, signal) };
}

/** The most bytes that one fetch should read, given the memory that is free for all responses. */
export function limitByFreeMemory({ free }: Budget): number {
  return Math.max(SMALL_FETCH_BYTES, Math.floor(free / FREE_MEMORY_DIVISOR));
}

function hasRecordsFor({ fetchOffset }: FetchPartition, view: PartitionView | undefined): boolean {
  return view !== undefined && view.partition !== null && view.readableEndOffset > fetchOffset;
}

/** An upper bound for what a partition would return without a limit of the broker, apart from a first batch that is returned whole. */
export function demandBytes(asked: FetchPartition, view: PartitionView | undefined): number {
  if (!view?.partition || !hasRecordsFor(asked, view)) return 0;
  const { log } = view.partition;
  const maxBytes = Math.max(1, asked.maxBytes);
  // The records before the local log are in tiered storage.
  if (asked.fetchOffset < log.startOffset) return maxBytes;
  const recent = log.readCached({ from: asked.fetchOffset, until: view.readableEndOffset, maxBytes });
  return Math.min(maxBytes, recent !== null && recent.nextOffset >= view.readableEndOffset ? recent.bytes : log.sizeBytes);
}
