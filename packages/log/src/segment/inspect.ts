import type { Clock } from "@ottla/host";
import type { BatchHeader } from "@ottla/protocol";
import type { EpochCache } from "../log/epoch-cache.ts";
import { findNextValidBatch } from "./resync.ts";
import { batchAt } from "./read-batch.ts";
import { type ExpectedBatch, headerCrcOf, verifyBatch } from "./verify.ts";
import { FileWindow } from "./file-window.ts";
import { type ReadableFile, withWrongBytesForErrors } from "./unreadable.ts";

/** Verifying this many small batches takes about a fifth of a millisecond. */
const BATCHES_PER_TURN = 200;

/**
 * The synced mark within a segment: the position up to which it was synced. Invalid bytes below it are damage; at or beyond it they are a
 * torn tail, an incomplete write.
 */
export interface SegmentMark {
  /** The offset after the last synced record. */
  readonly offset: number;
  /** The byte position in the file. The file may have become shorter than this since. */
  readonly position: number;
  /** The checksum ({@link headerCrcOf}) of the header of the batch that ends at `offset`; null if it is not known. */
  readonly headerCrc: number | null;
}

/** A damaged part of a segment: the offsets `from` to `until`, stored in the bytes `startPosition` to `endPosition`. */
export interface DamagedBytes {
  readonly from: number;
  /** Exclusive. */
  readonly until: number;
  readonly startPosition: number;
  readonly endPosition: number;
}

export interface InspectOptions {
  readonly file: ReadableFile;
  readonly sizeBytes: number;
  /** Where the scan starts. */
  readonly from: { readonly offset: number; readonly position: number; readonly lastEpoch: number };
  readonly mark: SegmentMark;
  readonly epochs: EpochCache;
  /**
   * Below this offset the epoch cache is complete, and batches must match it. Beyond it batches may start epochs that the cache does not
   * have.
   */
  readonly epochsKnownUntil: number;
  /** With a clock, the scan lets other work run after every few batches. */
  readonly yieldsTo?: Clock;
  onBatch(header: BatchHeader, batch: Uint8Array, position: number): void;
}

export interface SegmentInspection {
  readonly endOffset: number;
  readonly endPosition: number;
  readonly damage: readonly DamagedBytes[];
  /** The invalid bytes after the last valid batch, at or beyond the synced mark; null if there are none. */
  readonly torn: { readonly bytes: number; readonly reason: string } | null;
  /** Whether the disk has failed to read some of the damaged bytes. */
  readonly hasReadErrors: boolean;
}

/**
 * Verifies every batch of a segment from `from` on. Below the synced mark invalid bytes are recorded as damage, and the scan continues
 * after them. At or beyond the mark the log ends at the first invalid batch.
 * @throws DiskError if bytes beyond the mark cannot be read. They may be acknowledged, and the error may pass, so they are no torn tail
 */
export async function inspectSegment(options: InspectOptions): Promise<SegmentInspection> {
  const { mark, sizeBytes, yieldsTo } = options;
  let hasReadErrors = false;
  const file = withWrongBytesForErrors(options.file, (_from, until) => {
    hasReadErrors = true;
    return until <= mark.position;
  });
  const window = new FileWindow(file, sizeBytes);
  const damage: DamagedBytes[] = [];
  let { offset, position, lastEpoch } = options.from;
  const skipDamageTo = (until: number, endPosition: number): void => {
    damage.push({ from: offset, until, startPosition: position, endPosition });
    offset = until;
    position = endPosition;
  };
  for (let count = 1; position < sizeBytes; count++) {
    if (yieldsTo !== undefined && count % BATCHES_PER_TURN === 0) await new Promise<void>((resolve) => yieldsTo.soon(resolve));
    const expected: ExpectedBatch = { offset, epochs: options.epochs, epochsKnownUntil: options.epochsKnownUntil, lastEpoch };
    const batch = await batchAt(window, position);
    // In `batch` and `header`, a string is the reason why there is no valid batch at this position.
    const header = typeof batch === "string" ? batch : verifyAgainstMark(batch, expected, mark, position);
    if (typeof batch !== "string" && typeof header !== "string") {
      options.onBatch(header, batch, position);
      position += header.sizeBytes;
      offset = header.lastOffset + 1;
      lastEpoch = header.leaderEpoch;
    } else if (offset >= mark.offset) {
      const reason = typeof header === "string" ? header : "";
      return { endOffset: offset, endPosition: position, damage, torn: { bytes: sizeBytes - position, reason }, hasReadErrors };
    } else {
      // The invalid bytes are damage. It extends to the next valid batch, or to the mark if there is none before it.
      const next = await findNextValidBatch(window, {
        position,
        limit: Math.min(sizeBytes, mark.position),
        expected,
        untilOffset: mark.offset,
      });
      if (next !== null) skipDamageTo(next.offset, next.position);
      else skipDamageTo(mark.offset, mark.position);
    }
  }
  // The file ends before the synced mark, so the batches up to the mark are missing.
  if (offset < mark.offset) skipDamageTo(mark.offset, Math.max(position, mark.position));
  return { endOffset: offset, endPosition: position, damage, torn: null, hasReadErrors };
}

/**
 * Verifies a batch and, below the synced mark, also that it agrees with the mark. Returns its header, or a string with the reason if it is
 * invalid.
 */
function verifyAgainstMark(batch: Uint8Array, expected: ExpectedBatch, mark: SegmentMark, position: number): BatchHeader | string {
  const header = verifyBatch(batch, expected);
  if (typeof header === "string" || expected.offset >= mark.offset) return header;
  const endOffset = header.lastOffset + 1;
  if (endOffset > mark.offset) return `it ends at offset ${endOffset} and the synced mark is at offset ${mark.offset}`;
  // A mark without a checksum is compared by its offset only.
  if (mark.headerCrc === null) return header;
  const endPosition = position + header.sizeBytes;
  const endsAtMark = endOffset === mark.offset;
  // A batch must end at both the mark's offset and the mark's byte position, or at neither.
  if (endsAtMark !== (endPosition === mark.position))
    return `it ends at offset ${endOffset}, byte ${endPosition}, and the synced mark is at offset ${mark.offset}, byte ${mark.position}`;
  if (endsAtMark && headerCrcOf(batch) !== mark.headerCrc) return "its header does not match the checksum in the synced mark";
  return header;
}
