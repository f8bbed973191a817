import type { CodecName, Codecs } from "@ottla/runtime";
import { compress } from "./compression.ts";
import { withRecords } from "./encode.ts";

export interface Compression {
  readonly codec: CodecName | "none";
  /** The compression level; the codec's default if undefined. */
  readonly level?: number | undefined;
}

/** Compresses the records of a batch with another codec. Everything else in the batch stays the same.
 * @param records the records of the batch, uncompressed
 * @throws ProtocolError UNSUPPORTED_COMPRESSION_TYPE when the codec is unavailable */
export async function recompress(
  batch: Uint8Array,
  records: Uint8Array,
  { codec, level }: Compression,
  codecs: Codecs,
): Promise<Uint8Array> {
  return withRecords(batch, codec, codec === "none" ? records : await compress(codec, records, codecs, level));
}
