import { crc32c } from "@ottla/protocol";
import { ascii, asciiText } from "../format/fields.ts";

/**
 * The synced mark of a log: everything below it was synced. Invalid bytes below the mark are damage; at or beyond it they are a torn tail.
 */
export interface Mark {
  readonly offset: number;
  /** The base offset of the segment in which the mark lies. */
  readonly segmentBase: number;
  /** The byte position of the mark in that segment's file. */
  readonly position: number;
  /**
   * The checksum (`headerCrcOf`) of the header of the batch that ends at the mark, by which recovery recognizes that batch. Null if it is
   * not known.
   */
  readonly headerCrc: number | null;
}

/** The mark of a log whose last segment is empty. */
export function markAtSegmentStart(segmentBase: number): Mark {
  return { offset: segmentBase, segmentBase, position: 0, headerCrc: null };
}

/** A journal has no offsets or segments, so its mark holds only a length. */
export function journalMark(syncedBytes: number): Mark {
  return { offset: 0, segmentBase: 0, position: syncedBytes, headerCrc: null };
}

export const MARK_BYTES = 128;
export const MAX_NAME_BYTES = 80;
const NAME_AT = 48;

/**
 * Writes a mark: CRC of the rest (u32), sequence number (u64), offset, segment base, position (i64 each), `headerCrc` (u32), whether
 * `headerCrc` is known (u8), length of the log's name (u8), six zero bytes, the name, zeros.
 * @param sequence a log's mark is stored in two copies, which are overwritten in turn; the valid copy with the higher sequence number
 *   counts
 */
export function encodeMark(into: Uint8Array, name: string, sequence: number, mark: Mark): void {
  const view = new DataView(into.buffer, into.byteOffset, MARK_BYTES);
  view.setUint32(4, Math.floor(sequence / 2 ** 32));
  view.setUint32(8, sequence >>> 0);
  putOffset(view, 12, mark.offset);
  putOffset(view, 20, mark.segmentBase);
  putOffset(view, 28, mark.position);
  view.setUint32(36, mark.headerCrc ?? 0);
  view.setUint8(40, mark.headerCrc === null ? 0 : 1);
  view.setUint8(41, name.length);
  into.set(ascii(name), NAME_AT);
  view.setUint32(0, crc32c(into.subarray(4, MARK_BYTES)));
}

/** Reads a mark. Returns null if these bytes were never written or are damaged. */
export function decodeMark(bytes: Uint8Array): { name: string; sequence: number; mark: Mark } | null {
  const view = new DataView(bytes.buffer, bytes.byteOffset, MARK_BYTES);
  const nameLength = view.getUint8(41);
  if (view.getUint32(0) !== crc32c(bytes.subarray(4, MARK_BYTES)) || nameLength === 0 || nameLength > MAX_NAME_BYTES) return null;
  return {
    name: asciiText(bytes.subarray(NAME_AT, NAME_AT + nameLength)),
    sequence: view.getUint32(4) * 2 ** 32 + view.getUint32(8),
    mark: {
      offset: offsetAt(view, 12),
      segmentBase: offsetAt(view, 20),
      position: offsetAt(view, 28),
      headerCrc: view.getUint8(40) === 1 ? view.getUint32(36) : null,
    },
  };
}

function putOffset(view: DataView, at: number, value: number): void {
  view.setUint32(at, Math.floor(value / 2 ** 32));
  view.setUint32(at + 4, value >>> 0);
}

function offsetAt(view: DataView, at: number): number {
  return view.getUint32(at) * 2 ** 32 + view.getUint32(at + 4);
}
