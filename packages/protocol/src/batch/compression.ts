import { type CodecName, type Codecs, CodecUnavailableError, DecompressionLimitError, messageOf } from "@ottla/runtime";
import { ProtocolError } from "../errors.ts";
import { DecodeLimitError } from "./unreadable.ts";
import { isXerial, readXerial, readXerialSync } from "./xerial.ts";

/** The default limit for the decompressed records of a batch. */
export const MAX_DECOMPRESSED_BYTES = 64 * 1024 * 1024;

/** Compresses records. Snappy data are one raw block, as librdkafka writes it: every client can read that.
 * @throws ProtocolError UNSUPPORTED_COMPRESSION_TYPE when the codec is unavailable */
export async function compress(codec: CodecName, data: Uint8Array, codecs: Codecs, level?: number): Promise<Uint8Array> {
  try {
    return await codecs.compress(codec, data, level);
  } catch (error) {
    throw asUnsupportedCompression(error) ?? error;
  }
}

/** Decompresses records. Snappy data may be a raw block or have the xerial framing of the Java client.
 * @throws ProtocolError CORRUPT_MESSAGE when the data is damaged; UNSUPPORTED_COMPRESSION_TYPE when the codec is unavailable
 * @throws DecodeLimitError when the records would exceed `maxOutputBytes` */
export async function decompress(codec: CodecName, data: Uint8Array, codecs: Codecs, maxOutputBytes: number): Promise<Uint8Array> {
  try {
    if (codec === "snappy" && isXerial(data)) return await readXerial(data, codecs, maxOutputBytes);
    return await codecs.decompress(codec, data, maxOutputBytes);
  } catch (error) {
    throw decompressionError(codec, data, maxOutputBytes, error);
  }
}

/** As {@link decompress}, on the event loop.
 * @returns null if the codec cannot do that now */
export function decompressSync(codec: CodecName, data: Uint8Array, codecs: Codecs, maxOutputBytes: number): Uint8Array | null {
  try {
    if (codec === "snappy" && isXerial(data)) return readXerialSync(data, codecs, maxOutputBytes);
    return codecs.decompressSync(codec, data, maxOutputBytes);
  } catch (error) {
    throw decompressionError(codec, data, maxOutputBytes, error);
  }
}

function decompressionError(codec: CodecName, data: Uint8Array, maxOutputBytes: number, error: unknown): ProtocolError {
  if (error instanceof ProtocolError) return error;
  const message = `Cannot decompress ${data.length} bytes of ${codec} (the output limit is ${maxOutputBytes} bytes): ${messageOf(error)}`;
  // A RangeError is a failed allocation, which says nothing about the data.
  if (error instanceof DecompressionLimitError || error instanceof RangeError) return new DecodeLimitError(message, error);
  return asUnsupportedCompression(error) ?? new ProtocolError("CORRUPT_MESSAGE", message, { cause: error });
}

function asUnsupportedCompression(error: unknown): ProtocolError | undefined {
  return error instanceof CodecUnavailableError
    ? new ProtocolError("UNSUPPORTED_COMPRESSION_TYPE", error.message, { cause: error })
    : undefined;
}
