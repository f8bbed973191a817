// The checks of extents whose blobs have been read. Each function returns what is wrong, or null.

import { messageOf } from "@ottla/host";
import { batchCrcMatches, batches, type pb, readEndMarker } from "@ottla/protocol";

/** Checks an extent of level 0 against its batches. The batches need not cover every offset, because compaction removes some. */
export function batchesFault(extent: pb.Extent, bytes: Uint8Array, aborted: readonly pb.AbortedRange[]): string | null {
  const abortMarkers = new Set(aborted.map(({ endOffset }) => endOffset));
  const inTransaction = new Set<number>();
  let nextOffset = 0;
  try {
    for (const { header, bytes: batch } of batches(bytes)) {
      const { baseOffset, lastOffset, producerId, maxTimestamp, leaderEpoch } = header;
      const what = `the batch at offset ${baseOffset}`;
      if (!batchCrcMatches(batch)) return `the CRC of ${what} is wrong`;
      if (baseOffset < nextOffset) return `${what} follows offset ${nextOffset - 1}`;
      if (lastOffset < extent.baseOffset || lastOffset >= extent.endOffset) return `${what} is outside of its extent`;
      if (maxTimestamp > extent.maxTimestamp)
        return `${what} has the timestamp ${maxTimestamp}, the manifest says at most ${extent.maxTimestamp}`;
      if (lastOffset === extent.endOffset - 1 && leaderEpoch !== extent.lastEpoch)
        return `${what} has leader epoch ${leaderEpoch}, the manifest says ${extent.lastEpoch}`;
      nextOffset = lastOffset + 1;
      if (!header.isTransactional || header.recordCount === 0) continue;
      if (!header.isControl) inTransaction.add(producerId);
      else if (inTransaction.delete(producerId) && readEndMarker(header, batch)?.committed === false && !abortMarkers.has(baseOffset))
        return `the transaction that is aborted at offset ${baseOffset} is not listed as aborted`;
    }
  } catch (error) {
    return messageOf(error);
  }
  return (
    difference("size", bytes.length, extent.sizeBytes) ??
    difference("first aborted offset", lowest(aborted.map(({ firstOffset }) => firstOffset)), extent.abortedFrom)
  );
}

/** Checks the summary of a page against the extents in it. */
export function pageFault(page: pb.Extent, extents: readonly pb.Extent[]): string | null {
  const later = extents.find(({ maxTimestamp }) => maxTimestamp > page.maxTimestamp);
  const sizeBytes = extents.reduce((sum, each) => sum + each.sizeBytes, 0);
  return (
    difference("size", sizeBytes, page.sizeBytes) ??
    difference("largest timestamp", later?.maxTimestamp ?? page.maxTimestamp, page.maxTimestamp) ??
    difference("last leader epoch", extents.at(-1)?.lastEpoch, page.lastEpoch) ??
    difference("first aborted offset", lowest(extents.flatMap(({ abortedFrom }) => abortedFrom ?? [])), page.abortedFrom)
  );
}

function lowest(offsets: readonly number[]): number | undefined {
  return offsets.length === 0 ? undefined : offsets.reduce((one, other) => Math.min(one, other));
}

function difference(what: string, found: number | undefined, listed: number | undefined): string | null {
  return found === listed ? null : `its ${what} is ${found ?? "none"}, the manifest says ${listed ?? "none"}`;
}
