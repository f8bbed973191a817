// Lookups by timestamp in the tiered part of a partition.

import type { FoundBatch } from "@ottla/log";
import { batches, isFoundBy, type pb, type TimeLookup } from "@ottla/protocol";
import { type BlobReader, extentsFrom, readPage } from "@ottla/remote";

export interface TieredRange {
  readonly read: BlobReader;
  readonly extents: readonly pb.Extent[];
  readonly from: number;
  /** Exclusive. */
  readonly until: number;
}

/** The first batch whose largest timestamp is at or after `timestamp`. */
export async function firstAtOrAfter(range: TieredRange, timestamp: number, lookup: TimeLookup): Promise<FoundBatch | null> {
  const mayMatch = ({ baseOffset, maxTimestamp }: pb.Extent): boolean => baseOffset < range.until && maxTimestamp >= timestamp;
  for await (const { blob } of extentsFrom(range.read, range.extents, range.from, mayMatch))
    for (const found of batchesWithin(await range.read(blob), range))
      if (found.header.maxTimestamp >= timestamp && isFoundBy(lookup, found.header)) return found;
  return null;
}

/** The largest timestamp, or `atLeast` if none is larger. Only extents at the two ends of the range are downloaded. */
export async function largestTimestamp(range: TieredRange, atLeast: number): Promise<number> {
  const { read, extents, from, until } = range;
  let largest = atLeast;
  for (const extent of extents.toReversed()) {
    if (extent.endOffset <= from || extent.baseOffset >= until || extent.maxTimestamp <= largest) continue;
    if (extent.baseOffset >= from && extent.endOffset <= until) largest = extent.maxTimestamp;
    else if (extent.level > 0) largest = await largestTimestamp({ ...range, extents: await readPage(read, extent) }, largest);
    else for (const { header } of batchesWithin(await read(extent.blob), range)) largest = Math.max(largest, header.maxTimestamp);
  }
  return largest;
}

function* batchesWithin(extent: Uint8Array, { from, until }: TieredRange): Generator<FoundBatch> {
  for (const { header, bytes } of batches(extent))
    if (header.lastOffset >= from && header.baseOffset < until) yield { batch: bytes, header };
}
