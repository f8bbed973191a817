import { crc32c } from "@ottla/protocol";
import { FieldReader, FieldWriter } from "../format/fields.ts";
import { decodeFile, encodeFile, FILE_HEADER_BYTES, type FileFormat } from "../format/file-header.ts";

// The bytes of the write journal: docs/internals/formats/write-journal.md.

const format: FileFormat = { magic: "OTTLAJRN", version: 1 };
export const JOURNAL_HEADER_BYTES = FILE_HEADER_BYTES + 8;
export const FRAME_HEADER_BYTES = 12;
export const ENTRY_HEADER_BYTES = 32;

/** The copy of one write to a segment. */
export interface JournalEntry {
  /** Names the log. The entry is void once the log's saved state has another id. */
  readonly journalId: number;
  readonly segmentBase: number;
  /** The byte position of the write in the segment file. */
  readonly position: number;
  /** The offset after the last batch. */
  readonly endOffset: number;
  readonly batches: readonly Uint8Array[];
  readonly bytes: number;
}

/** Appends an entry to the payload of a frame. The batches are copied. */
export function encodeEntry(payload: FieldWriter, { journalId, segmentBase, position, endOffset, batches, bytes }: JournalEntry): void {
  payload.i64(journalId).i64(segmentBase).i64(endOffset).u32(position).u32(bytes);
  for (const batch of batches) payload.bytes(batch);
}

/** @param salt a random number that goes into the checksum of every frame, so that the bytes of a record cannot pass for a frame */
export function journalHeader(salt: number): Uint8Array {
  return encodeFile(format, new FieldWriter(4).u32(salt).toBytes());
}

/** A frame states its own position in the file, by which a reader finds it after damaged bytes. */
export function frameHeader(position: number, payload: Uint8Array, salt: number): Uint8Array {
  return new FieldWriter(FRAME_HEADER_BYTES).u32(position).u32(payload.length).u32(checksum(payload, salt)).toBytes();
}

function checksum(payload: Uint8Array, salt: number): number {
  return (crc32c(payload) ^ salt) >>> 0;
}

/**
 * Reads a file of the journal. Invalid bytes are damage if they were synced, and otherwise a torn end. They were synced if they lie below
 * `syncedBytes` or before a valid frame, because a frame is written only once the previous one is synced.
 * @throws NewerFormatError
 */
export function parseJournalFile(file: Uint8Array, path: string, syncedBytes: number): { entries: JournalEntry[]; isDamaged: boolean } {
  const entries: JournalEntry[] = [];
  const header = decodeFile(file.subarray(0, JOURNAL_HEADER_BYTES), format, path);
  if (header?.length !== 4) return { entries, isDamaged: syncedBytes > 0 };
  const salt = new FieldReader(header).u32();
  const view = new DataView(file.buffer, file.byteOffset, file.byteLength);
  let isDamaged = false;
  let end = JOURNAL_HEADER_BYTES;
  for (let at = end; at + FRAME_HEADER_BYTES < file.length;) {
    const from = at + FRAME_HEADER_BYTES;
    const payload = view.getUint32(at) === at ? file.subarray(from, from + view.getUint32(at + 4)) : null;
    if (payload === null || payload.length === 0 || checksum(payload, salt) !== view.getUint32(at + 8)) at++;
    else {
      isDamaged ||= at > end;
      decodeEntries(payload, entries);
      at = end = from + payload.length;
    }
  }
  return { entries, isDamaged: isDamaged || end < syncedBytes };
}

function decodeEntries(payload: Uint8Array, into: JournalEntry[]): void {
  for (const fields = new FieldReader(payload); fields.left > 0;) {
    const [journalId, segmentBase, endOffset, position, bytes] = [fields.i64(), fields.i64(), fields.i64(), fields.u32(), fields.u32()];
    into.push({ journalId, segmentBase, position, endOffset, batches: [fields.bytes(bytes)], bytes });
  }
}
