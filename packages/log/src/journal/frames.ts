import { crc32c, isCrcErrorOfOneBit } from "@ottla/protocol";
import { FieldReader, FieldWriter } from "../format/fields.ts";
import { decodeFile, encodeFile, FILE_HEADER_BYTES, type FileFormat } from "../format/file-header.ts";
import { assert } from "./assert.ts";

// The bytes of the write journal: docs/internals/formats/write-journal.md.

const format: FileFormat = { magic: "OTTLAJRN", version: 1 };
export const JOURNAL_HEADER_BYTES = FILE_HEADER_BYTES + 8;
export const FRAME_HEADER_BYTES = 12;
export const ENTRY_HEADER_BYTES = 32;
/**
 * How many frames may wait for their syncs at a time. With one, a producer with five requests in flight would wait two syncs for each. It
 * is part of the format: a reader tells damage from a torn end by it.
 */
export const MAX_UNSYNCED_FRAMES = 2;
/** A disk writes at least this many aligned bytes entirely or not at all. */
const SECTOR_BYTES = 512;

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
  assert(
    endOffset > segmentBase && position >= 0 && position + bytes < 2 ** 32,
    () => `S5: no write of ${bytes} bytes at position ${position} of segment ${segmentBase} can end at offset ${endOffset}`,
  );
  const from = payload.length + ENTRY_HEADER_BYTES;
  payload.i64(journalId).i64(segmentBase).i64(endOffset).u32(position).u32(bytes);
  for (const batch of batches) payload.bytes(batch);
  // The checksum would cover the wrong length too, and replay would misread all later entries of the frame.
  assert(
    payload.length - from === bytes,
    () => `S4: an entry of log id ${journalId} states ${bytes} bytes, but has ${payload.length - from}`,
  );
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
 * Reads a file of the journal. An invalid frame is a torn end if a part of it was never written, and otherwise damage. It is always damage
 * if it was synced: if it lies below `syncedBytes`, or before more valid frames than can have waited for a sync together with it.
 * @throws NewerFormatError
 */
export function parseJournalFile(file: Uint8Array, path: string, syncedBytes: number): { entries: JournalEntry[]; isDamaged: boolean } {
  const entries: JournalEntry[] = [];
  const header = decodeFile(file.subarray(0, JOURNAL_HEADER_BYTES), format, path);
  const view = new DataView(file.buffer, file.byteOffset, file.byteLength);
  if (header?.length !== 4) {
    const isTorn = file.length < JOURNAL_HEADER_BYTES || isZero(file.subarray(0, JOURNAL_HEADER_BYTES));
    return { entries, isDamaged: syncedBytes > 0 || !isTorn || placedFrames(view) >= MAX_UNSYNCED_FRAMES };
  }
  const salt = new FieldReader(header).u32();
  /** The end of the valid frames before the first invalid byte. */
  let intactEnd = JOURNAL_HEADER_BYTES;
  let laterFrames = 0;
  for (let at = intactEnd; at + FRAME_HEADER_BYTES < file.length;) {
    const from = at + FRAME_HEADER_BYTES;
    const payload = view.getUint32(at) === at ? file.subarray(from, from + view.getUint32(at + 4)) : null;
    if (payload === null || payload.length === 0 || checksum(payload, salt) !== view.getUint32(at + 8)) at++;
    else {
      if (at === intactEnd) intactEnd = from + payload.length;
      else laterFrames++;
      decodeEntries(payload, entries);
      at = from + payload.length;
    }
  }
  const wasSynced = laterFrames >= MAX_UNSYNCED_FRAMES || intactEnd < syncedBytes;
  return { entries, isDamaged: wasSynced || !isIncomplete(file, intactEnd, salt) };
}

/** Counts the frames that state their own position, which is all that can be checked without the salt. */
function placedFrames(file: DataView): number {
  let count = 0;
  for (let at = JOURNAL_HEADER_BYTES; at + FRAME_HEADER_BYTES < file.byteLength; at++) {
    if (file.getUint32(at) !== at) continue;
    count++;
    at += FRAME_HEADER_BYTES + file.getUint32(at + 4) - 1;
  }
  return count;
}

/**
 * Whether the invalid frame at this position was not written, or only in part. Frames are written over zeros or beyond the end of the
 * file, so that is what a missing sector leaves. A frame that has all its sectors may have been acknowledged.
 */
function isIncomplete(file: Uint8Array, at: number, salt: number): boolean {
  const from = at + FRAME_HEADER_BYTES;
  if (from > file.length || isZero(file.subarray(at, from))) return true;
  // Rule out a flipped bit first. Otherwise zeros in a record, or padding that a wrong length includes, would pass for a missing sector.
  if (hasOneFlippedBit(file, at, salt)) return false;
  const { position, length } = readFrameHeader(file, at);
  // After a wrong position, the length cannot be trusted either.
  const end = position === at ? from + length : from;
  for (let start = at; start < end;) {
    const nextSector = start - (start % SECTOR_BYTES) + SECTOR_BYTES;
    if (isZero(file.subarray(start, Math.min(nextSector, end)))) return true;
    start = nextSector;
  }
  return end > file.length;
}

/** Whether the frame at this position would be valid but for one bit, in its header or its payload. */
function hasOneFlippedBit(file: Uint8Array, at: number, salt: number): boolean {
  const from = at + FRAME_HEADER_BYTES;
  const { position, length, storedChecksum } = readFrameHeader(file, at);
  const checksumError = (payloadBytes: number): number => checksum(file.subarray(from, from + payloadBytes), salt) ^ storedChecksum;
  const withOneBitFlipped = (field: number): number[] => Array.from({ length: 32 }, (_, bit) => (field ^ (1 << bit)) >>> 0);
  if (position !== at) return withOneBitFlipped(position).includes(at) && checksumError(length) === 0;
  if (withOneBitFlipped(length).some((trueLength) => checksumError(trueLength) === 0)) return true;
  return from + length <= file.length && isCrcErrorOfOneBit(checksumError(length), length);
}

function readFrameHeader(file: Uint8Array, at: number): { position: number; length: number; storedChecksum: number } {
  const fields = new FieldReader(file.subarray(at, at + FRAME_HEADER_BYTES));
  return { position: fields.u32(), length: fields.u32(), storedChecksum: fields.u32() };
}

function isZero(bytes: Uint8Array): boolean {
  return bytes.every((byte) => byte === 0);
}

function decodeEntries(payload: Uint8Array, into: JournalEntry[]): void {
  for (const fields = new FieldReader(payload); fields.left > 0;) {
    const [journalId, segmentBase, endOffset, position, bytes] = [fields.i64(), fields.i64(), fields.i64(), fields.u32(), fields.u32()];
    into.push({ journalId, segmentBase, position, endOffset, batches: [fields.bytes(bytes)], bytes });
  }
}
