import { type pb, readBatchHeader } from "@ottla/protocol";
import type { Download } from "./blob-cache.ts";

const INDEX_INTERVAL_BYTES = 16 * 1024;
const NO_BYTES = new Uint8Array(0);

interface Content {
  readonly blob: pb.BlobRef;
  readonly download: Download;
  /** The aborted transactions that have records in the span. */
  readonly aborted: readonly pb.AbortedRange[];
}

/** The offsets that one extent serves, with all that a read needs, so that it does not depend on the manifest, which keeps changing. */
export class Span {
  readonly from: number;
  /** Exclusive. */
  readonly until: number;
  /** Null for offsets that have no records. */
  readonly content: Content | null;
  /** Whether the extents after it have been requested. */
  hasReadAhead = false;
  #index: { offset: number; position: number }[] | null = null;

  constructor(from: number, until: number, content: Content | null) {
    this.from = from;
    this.until = until;
    this.content = content;
  }

  get isReady(): boolean {
    return this.content?.download.bytes !== null;
  }

  /** Whole batches, beginning with the one that contains `from`. The first one may exceed `maxBytes`.
   * @param until only batches that end at or below it */
  slice(from: number, until: number, maxBytes: number): { readonly bytes: Uint8Array; readonly nextOffset: number } {
    const all = this.content?.download.bytes ?? NO_BYTES;
    let start = (this.#index ??= indexOf(all)).findLast(({ offset }) => offset <= from)?.position ?? 0;
    let end = start;
    let nextOffset = from;
    while (end < all.length) {
      const { baseOffset, lastOffset, sizeBytes } = readBatchHeader(all, end);
      if (baseOffset >= this.until) break;
      const isFull = end > start && end - start + sizeBytes > maxBytes;
      if (isFull || lastOffset >= until) return { bytes: all.subarray(start, end), nextOffset };
      end += sizeBytes;
      if (lastOffset < from) start = end;
      else nextOffset = lastOffset + 1;
    }
    return { bytes: all.subarray(start, end), nextOffset: Math.max(nextOffset, Math.min(until, this.until)) };
  }
}

function indexOf(bytes: Uint8Array): { offset: number; position: number }[] {
  const index = [];
  for (let position = 0, due = INDEX_INTERVAL_BYTES; position < bytes.length;) {
    const { baseOffset, sizeBytes } = readBatchHeader(bytes, position);
    if (position >= due) {
      index.push({ offset: baseOffset, position });
      due = position + INDEX_INTERVAL_BYTES;
    }
    position += sizeBytes;
  }
  return index;
}
