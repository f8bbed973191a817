// The library's own decoders would slow the start of the command, and those of Node.js follow the same standard.
import { getBOMEncoding as encodingOfMark } from "@exodus/bytes/encoding-lite.js";

/** The type is spelled out, because the library is copied into this package without its types. */
export const getBOMEncoding: (bytes: Uint8Array) => "utf-8" | "utf-16le" | "utf-16be" | null = encodingOfMark;

/**
 * Turns the bytes of a file into text. They are UTF-8, unless a byte-order mark says UTF-16, as editors and shells on Windows write it.
 * @param options `lenient` reads invalid bytes as U+FFFD, for a format that ignores parts of the file, such as PEM
 * @throws Error if the bytes are not text, with a message that continues "Cannot read FILE: "
 */
export function decodeText(bytes: Uint8Array, { lenient = false } = {}): string {
  const problem = "it is not text in UTF-8; save it as UTF-8";
  let text: string;
  try {
    text = new TextDecoder(getBOMEncoding(bytes) ?? "utf-8", { fatal: !lenient }).decode(bytes);
  } catch (cause) {
    throw new Error(problem, { cause });
  }
  if (!lenient && text.includes("\0")) throw new Error(problem);
  return text;
}
