import { DecompressionLimitError } from "../../codecs.ts";
import { messageOf } from "../../message-of.ts";

/** How zlib, zstd and V8 say that they lack memory. Not all of them have codes for it. */
const OUT_OF_MEMORY = /memory|allocat/i;
/** The densest element of the snappy format copies 64 bytes and takes 3. */
const MAX_SNAPPY_RATIO = 22;

/** The error for data that would expand beyond the limit. It is thrown before memory of the announced size is allocated. */
export function outputTooLargeError(codec: string, bytes: number, maxOutputBytes: number): Error {
  return new DecompressionLimitError(
    `Cannot decompress ${codec} data: it expands to ${bytes} bytes or more, ${maxOutputBytes} are allowed`,
  );
}

export function decompressError(codec: string, why: string, cause?: unknown): Error {
  return new Error(`Cannot decompress ${codec} data: ${why}`, { cause });
}

/** Translates what a codec library has thrown, and tells a lack of memory from damaged data. */
export function libraryError(codec: string, error: unknown, maxOutputBytes: number): Error {
  if (error instanceof Error && "code" in error && error.code === "ERR_BUFFER_TOO_LARGE")
    // zlib does not report the full size, only that it is at least one byte above the limit.
    return outputTooLargeError(codec, maxOutputBytes + 1, maxOutputBytes);
  const why = messageOf(error);
  if (OUT_OF_MEMORY.test(why)) return new DecompressionLimitError(`Cannot decompress ${codec} data: ${why}`, { cause: error });
  return decompressError(codec, why, error);
}

/** Calls a codec library.
 * @throws what {@link libraryError} returns */
export function expandSync<T>(codec: string, maxOutputBytes: number, expand: () => T): T {
  try {
    return expand();
  } catch (error) {
    throw libraryError(codec, error, maxOutputBytes);
  }
}

/** As {@link expandSync}, for a call that runs on the thread pool. */
export function expandAsync<T>(codec: string, maxOutputBytes: number, expanding: Promise<T>): Promise<T> {
  return expanding.catch((error: unknown) => {
    throw libraryError(codec, error, maxOutputBytes);
  });
}

/**
 * Reads the expanded size from the preamble of a snappy block and throws if it is above the limit. The library would allocate that much
 * without a check.
 */
export function checkSnappy(data: Uint8Array, maxOutputBytes: number): void {
  // The preamble is a varint of at most five bytes: seven bits per byte, the lowest first.
  let size = 0;
  for (let at = 0; at < 5; at += 1) {
    const byte = data[at];
    if (byte === undefined) break;
    size += (byte & 0x7f) * 2 ** (7 * at);
    if (byte < 0x80) {
      if (size > maxOutputBytes) throw outputTooLargeError("snappy", size, maxOutputBytes);
      if (size > data.length * MAX_SNAPPY_RATIO) throw decompressError("snappy", `${data.length} bytes cannot expand to ${size}`);
      return;
    }
  }
  throw decompressError("snappy", "its length preamble is not complete");
}
