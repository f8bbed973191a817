import { CodecUnavailableError, type CodecName, type Codecs, messageOf } from "@ottla/host";
import { ProtocolError } from "../errors.ts";
import { isXerial, readXerial } from "./xerial.ts";

/** The default limit for the decompressed records of a batch. */
export const MAX_DECOMPRESSED_BYTES = 64 * 1024 * 1024;

/** Compresses records. Snappy data are one raw block, as librdkafka writes it: every client can read that.
 * @throws ProtocolError UNSUPPORTED_COMPRESSION_TYPE when the codec's package is not installed */
export async function compress(codec: CodecName, data: Uint8Array, codecs: Codecs, level?: number): Promise<Uint8Array> {
  try {
    return await codecs.compress(codec, data, level);
  } catch (error) {
    throw asUnsupportedCompression(error) ?? error;
  }
}

/** Decompresses records. Snappy data may be a raw block or have the xerial framing of the Java client.
 * @throws ProtocolError CORRUPT_MESSAGE when the data is damaged or would exceed `maxOutputBytes`; UNSUPPORTED_COMPRESSION_TYPE when
 * the codec's package is not installed */
export async function decompress(codec: CodecName, data: Uint8Array, codecs: Codecs, maxOutputBytes: number): Promise<Uint8Array> {
  try {
    if (codec === "snappy" && isXerial(data)) return await readXerial(data, codecs, maxOutputBytes);
    return await codecs.decompress(codec, data, maxOutputBytes);
  } catch (error) {
    if (error instanceof ProtocolError) throw error;
    const what = messageOf(error);
    throw (
      asUnsupportedCompression(error) ??
      new ProtocolError(
        "CORRUPT_MESSAGE",
        `Cannot decompress ${data.length} bytes of ${codec} (the output limit is ${maxOutputBytes} bytes): ${what}`,
        { cause: error },
      )
    );
  }
}

function asUnsupportedCompression(error: unknown): ProtocolError | undefined {
  return error instanceof CodecUnavailableError
    ? new ProtocolError("UNSUPPORTED_COMPRESSION_TYPE", error.message, { cause: error })
    : undefined;
}
