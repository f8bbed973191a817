import type { Codecs } from "@ottla/runtime";
import { view } from "../bytes.ts";
import { ProtocolError } from "../errors.ts";
import { batchCrcMatches } from "./checksum.ts";
import { decompress, MAX_DECOMPRESSED_BYTES } from "./compression.ts";
import { readBatchHeader, type BatchHeader } from "./header.ts";
import { BATCH_HEADER_BYTES } from "./layout.ts";
import { RecordCursor } from "./record-cursor.ts";
import type { DecodedRecord } from "./record.ts";

export interface DecodeLimits {
  /** The maximum size of the decompressed records; 64 MiB by default. */
  readonly maxOutputBytes?: number;
}

/**
 * Checks the CRC of the batch that begins at byte `at`, and opens a cursor with which its records are read one at a time.
 * @returns the cursor, or a promise of it for a compressed batch
 * @throws ProtocolError CORRUPT_MESSAGE when the batch is invalid; UNSUPPORTED_COMPRESSION_TYPE when the codec is unavailable
 */
export function openBatch(bytes: Uint8Array, at: number, codecs: Codecs, limits: DecodeLimits = {}): RecordCursor | Promise<RecordCursor> {
  const header = verifiedHeader(bytes, at);
  if (header.codec === "none") return new RecordCursor(header, bytes, at + BATCH_HEADER_BYTES, at + header.sizeBytes);
  const block = view(bytes, at + BATCH_HEADER_BYTES, at + header.sizeBytes);
  return decompress(header.codec, block, codecs, limits.maxOutputBytes ?? MAX_DECOMPRESSED_BYTES).then(
    (records) => new RecordCursor(header, records, 0, records.length),
  );
}

/** Checks the CRC of the batch that begins at byte `at`, and decodes its records.
 * @throws ProtocolError as {@link openBatch} does */
export async function decodeBatch(bytes: Uint8Array, at: number, codecs: Codecs, limits: DecodeLimits = {}): Promise<DecodedRecord[]> {
  return readAllRecords(await openBatch(bytes, at, codecs, limits));
}

/** The synchronous version of {@link decodeBatch} for uncompressed batches.
 * @throws ProtocolError also UNSUPPORTED_COMPRESSION_TYPE when the batch is compressed */
export function decodeBatchSync(bytes: Uint8Array, at = 0): DecodedRecord[] {
  const header = verifiedHeader(bytes, at);
  if (header.codec !== "none")
    throw new ProtocolError(
      "UNSUPPORTED_COMPRESSION_TYPE",
      `Cannot read the record batch at offset ${header.baseOffset} synchronously: it is compressed with ${header.codec}; use decodeBatch`,
    );
  return readAllRecords(new RecordCursor(header, bytes, at + BATCH_HEADER_BYTES, at + header.sizeBytes));
}

function verifiedHeader(bytes: Uint8Array, at: number): BatchHeader {
  const header = readBatchHeader(bytes, at);
  if (batchCrcMatches(bytes, at)) return header;
  const left = bytes.length - at;
  const what =
    header.sizeBytes > left ? `its size is ${header.sizeBytes} bytes, but only ${left} are left` : "its CRC-32C does not match its bytes";
  throw new ProtocolError("CORRUPT_MESSAGE", `Cannot read the record batch at offset ${header.baseOffset}: ${what}`);
}

function readAllRecords(cursor: RecordCursor): DecodedRecord[] {
  const records: DecodedRecord[] = [];
  const { bytes } = cursor;
  while (cursor.next()) {
    const { offset, timestamp, keyFrom, keyUntil, valueFrom, valueUntil, headers } = cursor;
    const key = keyFrom < 0 ? null : view(bytes, keyFrom, keyUntil);
    const value = valueFrom < 0 ? null : view(bytes, valueFrom, valueUntil);
    records.push({ offset, timestamp, key, value, headers });
  }
  return records;
}
