/** An upper bound of what a request adds to each batch: topic id, partition, tags and lengths. */
export const PARTITION_OVERHEAD_BYTES = 40;
/** An upper bound of the other fields of a request. Most of it is for the longest transactional id. */
const REQUEST_OVERHEAD_BYTES = 4096;

/** The size of the largest batch that fits into a request. */
export function maxBatchBytesIn(requestBytes: number): number {
  return requestBytes - REQUEST_OVERHEAD_BYTES - PARTITION_OVERHEAD_BYTES;
}
