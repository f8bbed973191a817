import type { Log } from "@ottla/log";
import { batches, type pb, readEndMarker } from "@ottla/protocol";

/** Batches that are read for an extent, with what its manifest says about them. */
export interface NewExtent {
  readonly bytes: Uint8Array;
  /** Lacks only the references. */
  readonly extent: pb.Extent;
  readonly aborted: pb.AbortedRange[];
  /** The transactions that are open at its end. */
  readonly openAtEnd: pb.TransactionStart[];
}

/** A range of offsets, and the transactions that are open at its start. */
export interface OffsetRange {
  readonly from: number;
  /** Exclusive. */
  readonly until: number;
  readonly open: pb.TransactionStart[];
}

/** Reads about `maxBytes` from the start of a range. Offsets below the log's start are left without batches.
 * @returns null if no batch ends within the range
 * @throws as `Log.read` */
export async function readExtent(log: Log, range: OffsetRange, maxBytes: number, nowMs: number): Promise<NewExtent | null> {
  const parts: Uint8Array[] = [];
  let at = Math.min(range.until, Math.max(range.from, log.startOffset));
  // A read ends with its segment. One that is nearly full is not topped up, which would mean copying it.
  for (let bytes = 0; at < range.until && bytes < maxBytes / 2;) {
    const read = await log.read({ from: at, until: range.until, maxBytes: maxBytes - bytes });
    if (read.nextOffset === at) break;
    parts.push(...read.parts);
    bytes += read.bytes;
    at = read.nextOffset;
  }
  if (at === range.from) return null;
  const [only] = parts;
  const bytes = only !== undefined && parts.length === 1 ? only : Buffer.concat(parts);
  return describeExtent(bytes, { ...range, until: at }, log.epochAt(at - 1) ?? -1, nowMs);
}

/**
 * The transactions are followed in the batches themselves. A replica's own state would not do: it knows nothing of a transaction's records
 * below the start of its log.
 */
export function describeExtent(bytes: Uint8Array, range: OffsetRange, lastEpoch: number, nowMs: number): NewExtent {
  const firstOffsets = new Map(range.open.map(({ producerId, firstOffset }) => [producerId, firstOffset]));
  const aborted: pb.AbortedRange[] = [];
  let baseOffset = range.from;
  let maxTimestamp = -1;
  let abortedFrom: number | undefined;
  for (const { header, bytes: batch } of batches(bytes)) {
    const { producerId } = header;
    baseOffset = Math.min(baseOffset, header.baseOffset);
    maxTimestamp = Math.max(maxTimestamp, header.maxTimestamp);
    const firstOffset = firstOffsets.get(producerId);
    if (!header.isControl) {
      if (header.isTransactional && firstOffset === undefined) firstOffsets.set(producerId, header.baseOffset);
      continue;
    }
    const marker = readEndMarker(header, batch);
    if (marker === null || firstOffset === undefined) continue;
    firstOffsets.delete(producerId);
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
    lastEpoch,
    abortedFrom,
    aborted: undefined,
    open: range.open,
  };
  return { bytes, extent, aborted, openAtEnd: Array.from(firstOffsets, ([producerId, firstOffset]) => ({ producerId, firstOffset })) };
}
