import type { Codecs } from "@ottla/host";
import { BATCH_HEADER_BYTES, decompress, MAX_DECOMPRESSED_BYTES, ProtocolError } from "@ottla/protocol";
import type { SourceBatch } from "./segment-source.ts";

/** The decompressed records of a batch, from position `start` of `bytes` to its end. */
export interface BatchRecords {
  readonly bytes: Uint8Array;
  readonly start: number;
}

/** Decompresses the records of a batch. Returns null if they are corrupt or expand beyond the limit, as those of an unchecked batch
 * may.
 * @throws ProtocolError UNSUPPORTED_COMPRESSION_TYPE when the codec is unavailable */
export function decompressRecords({ header, bytes }: SourceBatch, codecs: Codecs): BatchRecords | Promise<BatchRecords | null> {
  if (header.codec === "none") return { bytes, start: BATCH_HEADER_BYTES };
  return decompress(header.codec, bytes.subarray(BATCH_HEADER_BYTES), codecs, MAX_DECOMPRESSED_BYTES).then(
    (records) => ({ bytes: records, start: 0 }),
    (error: unknown) => nullIfCorrupt(error),
  );
}

/** Returns null if the error says that the records are corrupt, and throws any other error. */
export function nullIfCorrupt(error: unknown): null {
  if (error instanceof ProtocolError && error.error === "CORRUPT_MESSAGE") return null;
  throw error;
}
