import type { CodecName, Codecs } from "@ottla/host";
import { view } from "../bytes.ts";
import { ProtocolError } from "../errors.ts";
import { compress, decompress, MAX_DECOMPRESSED_BYTES } from "./compression.ts";
import { withRecords } from "./encode.ts";
import { readBatchHeader } from "./header.ts";
import { BATCH_HEADER_BYTES } from "./layout.ts";
import { recordTimes } from "./record-times.ts";
import { findRecordIndexes } from "./records-where.ts";

export interface Compression {
  readonly codec: CodecName | "none";
  /** The compression level; the codec's default if undefined. */
  readonly level?: number | undefined;
}

/** Compresses the records of a batch with another codec. Everything else in the batch stays the same.
 * @param batch a batch whose CRC was verified
 * @throws ProtocolError INVALID_RECORD when the records cannot be decompressed or expand to more than 64 MiB; UNSUPPORTED_COMPRESSION_TYPE when the package of one
 * of the codecs is not installed */
export async function recompress(batch: Uint8Array, { codec, level }: Compression, codecs: Codecs): Promise<Uint8Array> {
  const header = readBatchHeader(batch);
  const block = view(batch, BATCH_HEADER_BYTES, header.sizeBytes);
  const records =
    header.codec === "none" ? block : await decompress(header.codec, block, codecs, MAX_DECOMPRESSED_BYTES).catch(asInvalidRecord);
  return withRecords(batch, codec, codec === "none" ? records : await compress(codec, records, codecs, level));
}

/** Finds the records without a key in a compressed batch.
 * @param batch a batch whose CRC was verified
 * @returns their zero-based indexes in the batch, at most the first thousand
 * @throws ProtocolError as {@link recompress} */
export async function keylessRecords(batch: Uint8Array, codecs: Codecs): Promise<number[]> {
  const plain = await recompress(batch, { codec: "none" }, codecs);
  try {
    // `recordTimes` is a fast scan of the records that also tells whether any of them has no key.
    return recordTimes(plain, readBatchHeader(plain)).keyless ? findRecordIndexes(plain, ({ keyLength }) => keyLength < 0) : [];
  } catch (error) {
    return asInvalidRecord(error);
  }
}

/** Turns CORRUPT_MESSAGE, which clients retry, into INVALID_RECORD: the CRC is correct, so sending the same batch again cannot help. */
function asInvalidRecord(error: unknown): never {
  if (!(error instanceof ProtocolError) || error.error !== "CORRUPT_MESSAGE") throw error;
  throw new ProtocolError("INVALID_RECORD", error.message, { cause: error, notAppended: true });
}
