import { TextDecoder } from "node:util";
import { InputError, UsageError } from "./errors.ts";
import { mayBeIncompleteBom, bomEncoding } from "./byte-order-mark.ts";
import { peek } from "./peek.ts";
import { advice, option } from "./advice.ts";

/** Returns the canonical name of an encoding.
 * @param option the name of the command-line option, for the error message
 * @throws UsageError when Node does not know the encoding */
export function checkedEncoding(label: string, name: string): string {
  try {
    return new TextDecoder(name).encoding;
  } catch {
    throw new UsageError(
      `${label} is "${name}"; expected an encoding such as windows-1252 (Western Europe), windows-1251, shift_jis or utf-16le`,
    );
  }
}

/** How many bytes are examined to recognize UTF-16 without a byte-order mark. */
const SAMPLE_BYTES = 64;

/**
 * Converts text to UTF-8 from the encoding that its byte-order mark names, else from the encoding `named`. With neither, the bytes pass
 * through unchanged.
 * @throws InputError if no encoding is known and the input looks like UTF-16: each letter would be stored with a zero byte
 */
export async function* toUtf8(input: AsyncIterable<Buffer>, named: string | undefined, sourceName: string): AsyncIterable<Buffer> {
  // Reads ahead until a byte-order mark can be recognized.
  const [beginning, all] = await peek(input, mayBeIncompleteBom);
  const marked = bomEncoding(beginning);
  const unmarked = marked === null && named === undefined ? unmarkedUtf16(beginning) : null;
  if (unmarked !== null)
    throw new InputError(
      advice`Cannot read ${sourceName}: it looks like UTF-16 without a byte-order mark. Convert it with ${option("encoding", unmarked)}; to keep the bytes unchanged, use ${option("encoding", "utf-8")}`,
    );
  const encoding = marked?.name ?? named ?? "utf-8";
  const decoder = encoding === "utf-8" ? null : new TextDecoder(encoding, { fatal: true, ignoreBOM: true });
  let skip = marked?.length ?? 0;
  for await (const chunk of all) {
    const bytes = chunk.subarray(skip);
    skip = 0;
    yield decoder === null ? bytes : Buffer.from(decoder.decode(bytes, { stream: true }));
  }
  if (decoder !== null) yield Buffer.from(decoder.decode());
}

/** @returns the encoding of text in which every other byte is zero, as in UTF-16 with Latin letters; null for any other */
function unmarkedUtf16(beginning: Buffer): "utf-16le" | "utf-16be" | null {
  const bytes = beginning.subarray(0, SAMPLE_BYTES);
  if (bytes.length < 4) return null;
  const isZeroAt = (parity: number): boolean => bytes.every((byte, at) => (byte === 0) === (at % 2 === parity));
  return isZeroAt(1) ? "utf-16le" : isZeroAt(0) ? "utf-16be" : null;
}
