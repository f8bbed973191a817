import { crc32c } from "@ottla/protocol";
import { type FileWindow, WINDOW_BYTES } from "./file-window.ts";
import { claimedSize } from "./verify.ts";

const CRC_AT = 17;
/** The CRC of a batch covers the bytes from here on. */
const CHECKED_FROM = 21;
/** Up to this size a batch is read before it is checked. That includes the largest batch of a topic with default settings. */
const MAX_UNCHECKED_BYTES = 2 << 20;

/** Reads the batch at a position, which the caller must still verify. Returns a string with the reason if there is none. */
export async function batchAt(window: FileWindow, position: number): Promise<Uint8Array | string> {
  // The first 12 bytes of a batch are its base offset and its length.
  const head = window.peek(position, 12) ?? (await window.readAt(position, 12));
  if (head === null) return "the file ends within its header";
  const size = claimedSize(head);
  if (size === null) return "its length is impossible";
  const buffered = window.peek(position, size);
  if (buffered !== null) return buffered;
  return (await whyNotToRead(window, position, size)) ?? (await window.readAt(position, size)) ?? endsWithin(size);
}

/**
 * Call this before memory is taken for a batch. A damaged length can claim more than the process may use, so the CRC of a large batch is
 * first checked piece by piece.
 * @returns why there is no batch of this size at the position; null if it may be read
 */
export async function whyNotToRead(window: FileWindow, position: number, size: number): Promise<string | null> {
  if (size <= MAX_UNCHECKED_BYTES) return null;
  const end = position + size;
  const head = end > window.limit ? null : await window.readAt(position, CHECKED_FROM);
  if (head === null) return endsWithin(size);
  const stored = new DataView(head.buffer, head.byteOffset).getUint32(CRC_AT);
  let crc = 0;
  for (let at = position + CHECKED_FROM; at < end; at += WINDOW_BYTES) {
    const piece = await window.readAt(at, Math.min(WINDOW_BYTES, end - at));
    if (piece === null) return endsWithin(size);
    crc = crc32c(piece, crc);
  }
  return crc === stored ? null : "its CRC does not match its bytes";
}

function endsWithin(size: number): string {
  return `the file ends within its ${size} bytes`;
}
