import type { CodecName, Codecs } from "@ottla/runtime";
import { allocate, view } from "../bytes.ts";
import { type BatchOptions, BatchWriter } from "./batch-writer.ts";
import { writeBatchCrc } from "./checksum.ts";
import { compress } from "./compression.ts";
import { dataView } from "./int64.ts";
import { field, attribute, BATCH_HEADER_BYTES, codecNames, LENGTH_PREFIX_BYTES } from "./layout.ts";
import type { RecordToEncode } from "./record.ts";

/** The approximate size of a record without its key and value. */
const OVERHEAD_BYTES = 16;

export interface CompressedBatchOptions extends BatchOptions {
  readonly codec: CodecName | "none";
  readonly codecs: Codecs;
}

/**
 * Encodes records as an uncompressed batch as a producer sends it, with base offset 0 and no leader epoch.
 * @throws ProtocolError INVALID_RECORD when there are no records; INVALID_TIMESTAMP when a timestamp is not a whole number of milliseconds
 */
export function encodeBatchSync(records: readonly RecordToEncode[], options: BatchOptions = {}): Uint8Array {
  const writer = new BatchWriter(
    records.reduce((bytes, { key, value }) => bytes + OVERHEAD_BYTES + (key?.length ?? 0) + (value?.length ?? 0), 0),
  );
  for (const record of records) writer.append(record);
  return writer.finish(options);
}

/** The same as {@link encodeBatchSync} with compressed records.
 * @throws ProtocolError UNSUPPORTED_COMPRESSION_TYPE when the codec is unavailable */
export async function encodeBatch(records: readonly RecordToEncode[], options: CompressedBatchOptions): Promise<Uint8Array> {
  return compressBatch(encodeBatchSync(records, options), options.codec, options.codecs);
}

/** Compresses the records of a batch.
 * @throws ProtocolError UNSUPPORTED_COMPRESSION_TYPE when the codec is unavailable */
export async function compressBatch(batch: Uint8Array, codec: CodecName | "none", codecs: Codecs): Promise<Uint8Array> {
  if (codec === "none") return batch;
  return withRecords(batch, codec, await compress(codec, view(batch, BATCH_HEADER_BYTES, batch.length), codecs));
}

/** Returns a copy of `batch` with its records replaced by `records`.
 * @param codec the codec with which `records` are compressed */
export function withRecords(batch: Uint8Array, codec: CodecName | "none", records: Uint8Array): Uint8Array {
  const rebuilt = allocate(BATCH_HEADER_BYTES + records.length);
  rebuilt.set(view(batch, 0, BATCH_HEADER_BYTES));
  rebuilt.set(records, BATCH_HEADER_BYTES);
  const header = dataView(rebuilt);
  header.setUint16(field.attributes, (header.getUint16(field.attributes) & ~attribute.codec) | codecNames.indexOf(codec));
  writeLengthAndCrc(rebuilt);
  return rebuilt;
}

function writeLengthAndCrc(batch: Uint8Array): void {
  dataView(batch).setInt32(field.batchLength, batch.length - LENGTH_PREFIX_BYTES);
  writeBatchCrc(batch);
}
