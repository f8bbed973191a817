import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { MemoryReservation } from "../memory-reservation.ts";
import type { FetchPartition } from "./fetch.ts";
import type { PartitionView } from "./partition-view.ts";

/** A fetch that finds no more than this is small. When the memory budget for all responses is used up, it uses a separate budget. */
const SMALL_FETCH_BYTES = 64 << 10;
/** A fetch takes at most an eighth of the free memory. So responses shrink as memory gets short, and fetches seldom have to wait. */
const FREE_MEMORY_DIVISOR = 8;

export interface FetchMemory {
  /** The limit for the records that the fetch reads. */
  readonly maxBytes: number;
  readonly reserved: MemoryReservation | Promise<MemoryReservation>;
}

/**
 * Reserves memory for the largest response that a fetch can return, from the client's budget and from the broker's.
 * @param bytes `wanted` is the limit for the records. While memory is short the fetch gets a lower one, but not below `needed`.
 */
export function reserveForFetch(
  { answerBytes, smallFetchBytes }: Components<"answerBytes" | "smallFetchBytes">,
  { quota, signal }: RequestContext,
  partitions: readonly FetchPartition[],
  views: readonly PartitionView[],
  bytes: { readonly wanted: number; readonly needed: number },
): FetchMemory {
  let largestBatch = 0;
  let allowedBytes = 0;
  for (let i = 0; i < views.length; i++) {
    const { partition, readableEndOffset } = views[i] ?? {};
    const asked = partitions[i];
    if (!partition || asked === undefined || readableEndOffset === undefined || readableEndOffset <= asked.fetchOffset) continue;
    largestBatch = Math.max(largestBatch, partition.settings.maxMessageBytes, 1);
    allowedBytes += Math.max(0, asked.maxBytes);
  }
  if (largestBatch === 0) return { maxBytes: bytes.wanted, reserved: MemoryReservation.none };
  const { free } = answerBytes;
  const maxBytes = Math.min(bytes.wanted, Math.max(bytes.needed, largestBatch, Math.floor(free / FREE_MEMORY_DIVISOR)));
  // The first batch is returned even when it is larger than the request allows, so its size counts too.
  let mostBytes = Math.min(Math.max(maxBytes, largestBatch), allowedBytes + largestBatch);
  // A fetch releases what it does not need as soon as it has read. So a closer estimate is worth its time only if the fetch has to wait.
  if (mostBytes > Math.min(free, quota.answerBytes.free)) mostBytes = storedBytes(partitions, views, mostBytes);
  const shared = mostBytes > free && mostBytes <= SMALL_FETCH_BYTES ? smallFetchBytes : answerBytes;
  return { maxBytes, reserved: MemoryReservation.take([quota.answerBytes, shared], mostBytes, signal) };
}

/** An upper bound for the bytes that the partitions hold from the fetch offsets on, or `maxBytes` if that is less. */
function storedBytes(partitions: readonly FetchPartition[], views: readonly PartitionView[], maxBytes: number): number {
  let bytes = 0;
  for (let i = 0; i < views.length && bytes < maxBytes; i++) {
    const { partition, readableEndOffset: until } = views[i] ?? {};
    const from = partitions[i]?.fetchOffset;
    if (!partition || from === undefined || until === undefined || until <= from) continue;
    // The records before the local log are in tiered storage.
    if (from < partition.log.startOffset) return maxBytes;
    const recent = partition.log.readCached({ from, until, maxBytes });
    bytes += recent !== null && recent.nextOffset >= until ? recent.bytes : partition.log.sizeBytes;
  }
  return Math.min(bytes, maxBytes);
}
