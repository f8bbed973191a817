import { BATCH_HEADER_BYTES, batchCrcMatches } from "@ottla/protocol";
import { claimedSize, type ExpectedBatch, verifyBatch } from "./verify.ts";
import type { FileWindow } from "./file-window.ts";
import { batchAt } from "./read-batch.ts";

/** The position of the magic byte in a record batch. */
const MAGIC_AT = 16;
const STEP_BYTES = 1 << 16;

export interface ResyncOptions {
  /** The position of the damaged batch. */
  readonly position: number;
  /** The position at which the search ends. */
  readonly limit: number;
  /** The offset and leader epoch that the damaged batch should have had. */
  readonly expected: ExpectedBatch;
  /** Batches that end after this offset are not accepted. */
  readonly untilOffset: number;
}

/**
 * Finds the next valid batch after a damaged one. First it tries the position where the damaged batch claims to end, then every following
 * byte. A batch is accepted if its offset, epoch and CRC fit, and the next batch does not contradict its offset. Returns null if there is
 * none before the limit.
 * @param window a buffered reader of the segment file; `at(position, length)` returns null if the file ends before those bytes
 */
export async function findNextValidBatch(window: FileWindow, options: ResyncOptions): Promise<{ offset: number; position: number } | null> {
  // The first 12 bytes of a batch are its base offset and its length.
  const head = await window.readAt(options.position, 12);
  const claimed = head === null ? null : claimedSize(head);
  if (claimed !== null) {
    const next = await acceptableBatchAt(window, options.position + claimed, options);
    if (next !== null) return next;
  }
  for (let start = options.position + 1; start + BATCH_HEADER_BYTES <= options.limit; start += STEP_BYTES) {
    const length = Math.min(STEP_BYTES + BATCH_HEADER_BYTES, options.limit - start);
    const view = await window.readAt(start, length);
    if (view === null) return null;
    // Copied, because the reads of `acceptableBatchAt` overwrite the window's buffer.
    const bytes = view.slice();
    for (let at = 0; at < Math.min(STEP_BYTES, length - BATCH_HEADER_BYTES + 1); at++) {
      // A quick filter: the magic byte of a batch is 2, and its first byte is 0, because that is the high byte of an offset below 2^53.
      if (bytes[at + MAGIC_AT] !== 2 || bytes[at] !== 0) continue;
      const next = await acceptableBatchAt(window, start + at, options);
      if (next !== null) return next;
    }
  }
  return null;
}

/** The base offset and position of the batch at `position`; null if no acceptable batch starts there. */
async function acceptableBatchAt(
  window: FileWindow,
  position: number,
  options: ResyncOptions,
): Promise<{ offset: number; position: number } | null> {
  if (position + BATCH_HEADER_BYTES > options.limit) return null;
  const head = await window.readAt(position, 12);
  const size = head === null ? null : claimedSize(head);
  if (head === null || size === null || position + size > options.limit) return null;
  const offset = offsetOf(head);
  if (offset <= options.expected.offset || offset >= options.untilOffset) return null;
  const batch = await batchAt(window, position);
  // For an invalid batch `batchAt` and `verifyBatch` return the reason, as a string.
  const header = typeof batch === "string" ? batch : verifyBatch(batch, { ...options.expected, offset });
  if (typeof header === "string" || header.lastOffset >= options.untilOffset) return null;
  return (await isContradicted(window, position + size, header.lastOffset + 1)) ? null : { offset, position };
}

/**
 * Whether there is a valid batch at `position` whose base offset differs from `nextOffset`, the end offset of the candidate before it. The
 * candidate's offset may then be damaged: the CRC of a batch does not cover its offset.
 */
async function isContradicted(window: FileWindow, position: number, nextOffset: number): Promise<boolean> {
  const batch = await batchAt(window, position);
  return typeof batch !== "string" && batchCrcMatches(batch) && offsetOf(batch) !== nextOffset;
}

function offsetOf(batch: Uint8Array): number {
  return Number(new DataView(batch.buffer, batch.byteOffset).getBigInt64(0));
}
