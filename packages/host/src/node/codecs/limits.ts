/** The error for data that would expand beyond the limit. It is thrown before memory of the announced size is allocated. */
export function outputTooLargeError(codec: string, bytes: number, maxOutputBytes: number): Error {
  return new Error(`Cannot decompress ${codec} data: it expands to ${bytes} bytes or more, ${maxOutputBytes} are allowed`);
}

export function decompressError(codec: string, why: string, cause?: unknown): Error {
  return new Error(`Cannot decompress ${codec} data: ${why}`, { cause });
}

/** Reads the expanded size from the preamble of a snappy block and throws if it is above the limit. The library would allocate that much without a check. */
export function checkSnappy(data: Uint8Array, maxOutputBytes: number): void {
  // The preamble is a varint of at most five bytes: seven bits per byte, the lowest first.
  let size = 0;
  for (let at = 0; at < 5; at += 1) {
    const byte = data[at];
    if (byte === undefined) break;
    size += (byte & 0x7f) * 2 ** (7 * at);
    if (byte < 0x80) {
      if (size > maxOutputBytes) throw outputTooLargeError("snappy", size, maxOutputBytes);
      return;
    }
  }
  throw decompressError("snappy", "its length preamble is not complete");
}
