import { TextDecoder } from "node:util";
import { getBOMEncoding } from "@ottla/host";
import { InputError, UsageError } from "./errors.ts";
import type { InputFormat } from "./input.ts";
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

const UTF8_MARK_BYTES = 3;

/**
 * Converts text to UTF-8 from the encoding that its byte-order mark names, else from the `encoding` of the format. UTF-8 passes through
 * unchecked, because each format checks its own lines.
 * @throws InputError if the input is not valid in its encoding, or if CSV or JSON begins with a line that is not text
 */
export async function toUtf8(
  input: AsyncIterable<Buffer>,
  { format, encoding: named }: Pick<InputFormat, "format" | "encoding">,
  sourceName: string,
): Promise<AsyncIterable<Buffer>> {
  // No byte-order mark contains ASCII, so a short line that somebody types does not wait for more input.
  const all = await peek(input, (bytes) => bytes.length < UTF8_MARK_BYTES && bytes.every((byte) => byte > 0x7f));
  const { beginning } = all;
  const marked = getBOMEncoding(beginning);
  const encoding = marked ?? named ?? "utf-8";
  const zeroAt = beginning.indexOf(0);
  if (format !== "line" && (marked ?? named) === undefined && zeroAt >= 0 && !beginning.subarray(0, zeroAt).includes("\n"))
    throw new InputError(
      advice`Cannot read ${sourceName}: its first line has zero bytes; save it as UTF-8, or name its encoding, such as ${option("encoding", "utf-16le")}`,
    );
  if (encoding !== "utf-8") return converted(all, encoding, sourceName);
  if (marked !== null) all.beginning = beginning.subarray(UTF8_MARK_BYTES);
  return all;
}

async function* converted(all: AsyncIterable<Buffer>, encoding: string, sourceName: string): AsyncIterable<Buffer> {
  const decoder = new TextDecoder(encoding, { fatal: true });
  const convert = (chunk?: Buffer): Buffer => {
    try {
      return Buffer.from(decoder.decode(chunk, { stream: chunk !== undefined }));
    } catch (cause) {
      throw new InputError(`Cannot read ${sourceName}: it is not valid ${encoding}; save it as UTF-8, or name its real encoding`, {
        cause,
      });
    }
  };
  for await (const chunk of all) yield convert(chunk);
  yield convert();
}
