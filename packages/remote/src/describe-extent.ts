// Builds the extents that a manifest lists: an extent that describes record batches, or an extent that sums up a page of other extents.

import { assert, batches, type pb, readEndMarker } from "@ottla/protocol";

/** The batches of an extent that is not stored yet. */
export interface NewExtent {
  readonly bytes: Uint8Array;
  /** The extent, still without its blob references. */
  readonly extent: pb.Extent;
  readonly aborted: pb.AbortedRange[];
  /** The transactions that are open at its end. */
  readonly openAtEnd: pb.TransactionStart[];
}

/** A range of offsets, and the transactions that are open at its start. */
export interface ExtentRange extends Readonly<pb.OffsetRange> {
  readonly open: pb.TransactionStart[];
}

/**
 * Describes batches as an extent. Open and aborted transactions are worked out from the batches themselves. The replica's transaction state
 * would not do, because it knows nothing about a transaction's records below the start of the local log.
 */
export function describeExtent(bytes: Uint8Array, range: ExtentRange, lastEpoch: number, nowMs: number): NewExtent {
  const open = new Map(range.open.map((transaction) => [transaction.producerId, transaction]));
  const aborted: pb.AbortedRange[] = [];
  let baseOffset = range.from;
  let maxTimestamp = -1;
  let abortedFrom: number | undefined;
  for (const { header, bytes: batch } of batches(bytes)) {
    const { producerId } = header;
    baseOffset = Math.min(baseOffset, header.baseOffset);
    maxTimestamp = Math.max(maxTimestamp, header.maxTimestamp);
    const firstOffset = open.get(producerId)?.firstOffset;
    if (!header.isControl) {
      if (header.isTransactional && firstOffset === undefined) open.set(producerId, { producerId, firstOffset: header.baseOffset });
      continue;
    }
    const marker = readEndMarker(header, batch);
    if (marker === null || firstOffset === undefined) continue;
    open.delete(producerId);
    if (marker.committed) continue;
    aborted.push({ producerId, firstOffset, endOffset: header.baseOffset });
    abortedFrom = Math.min(abortedFrom ?? firstOffset, firstOffset);
  }
  const extent: pb.Extent = {
    level: 0,
    blob: undefined,
    baseOffset,
    endOffset: range.until,
    sizeBytes: bytes.length,
    maxTimestamp,
    newestMs: maxTimestamp >= 0 ? maxTimestamp : nowMs,
    uploadedMs: maxTimestamp > nowMs ? nowMs : undefined,
    lastEpoch,
    abortedFrom,
    aborted: undefined,
    open: range.open,
  };
  return { bytes, extent, aborted, openAtEnd: [...open.values()] };
}

/** The transactions that are open just before `offset`, which lies within the extent. */
export function openAt({ extent, bytes }: Pick<NewExtent, "extent" | "bytes">, offset: number): pb.TransactionStart[] {
  const next = [...batches(bytes)].find(({ header }) => header.lastOffset >= offset);
  const before = next === undefined ? bytes : bytes.subarray(0, next.bytes.byteOffset - bytes.byteOffset);
  return describeExtent(before, { from: extent.baseOffset, until: offset, open: extent.open }, -1, 0).openAtEnd;
}

/** The extent that stands for a page of others. */
export function describePage(extents: readonly pb.Extent[], level: number, blob: pb.BlobRef | undefined): pb.Extent {
  const [first, last] = [extents[0], extents.at(-1)];
  assert(first !== undefined && last !== undefined, `a page of level ${level} has no extents`);
  const abortedFrom = Math.min(...extents.map((each) => each.abortedFrom ?? Infinity));
  const uploadedMs = Math.min(...extents.map((each) => each.uploadedMs ?? Infinity));
  return {
    level,
    blob,
    baseOffset: first.baseOffset,
    endOffset: last.endOffset,
    sizeBytes: extents.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
    maxTimestamp: Math.max(...extents.map(({ maxTimestamp }) => maxTimestamp)),
    newestMs: Math.max(...extents.map(({ newestMs }) => newestMs)),
    uploadedMs: uploadedMs === Infinity ? undefined : uploadedMs,
    lastEpoch: last.lastEpoch,
    abortedFrom: abortedFrom === Infinity ? undefined : abortedFrom,
    aborted: undefined,
    open: [],
  };
}

/** The offset below which all transactions of a chain have ended. */
export function stableOffsetOf({ open, endOffset }: Pick<pb.ExtentChain, "open" | "endOffset">): number {
  return open.reduce((least, { firstOffset }) => Math.min(least, firstOffset), endOffset);
}
