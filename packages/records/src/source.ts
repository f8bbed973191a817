import { createReadStream, fstatSync } from "node:fs";
import { stat } from "node:fs/promises";
import { messageOf } from "@ottla/host";
import { InputError } from "./errors.ts";
import { decompress } from "./decompress.ts";
import type { InputFormat } from "./input.ts";
import { toUtf8 } from "./text-encoding.ts";

/** The name of standard input on the command line. */
export const STANDARD_INPUT = "-";

/** What a source needs of a stream. `destroy` must end a read that is waiting, with an error. */
type ByteStream = AsyncIterable<Buffer> & { destroy(): void };

/** A source that is a stream instead of a file. */
export interface SourceBytes {
  /** The name of the source in error messages. */
  readonly name: string;
  readonly bytes: ByteStream;
  /** Opens the bytes for a second pass; missing if they can be read only once. */
  readonly reopen?: () => ByteStream;
}

/** A path, - for standard input, or bytes. */
export type Source = string | SourceBytes;

export function nameOf(source: Source): string {
  if (typeof source !== "string") return source.name;
  return source === STANDARD_INPUT ? "standard input" : source;
}

/** A regular file can be read twice, and so can a stream that has `reopen`. A missing file passes, because reading it reports the error. */
export async function isRereadable(source: Source): Promise<boolean> {
  if (typeof source !== "string") return source.reopen !== undefined;
  return source !== STANDARD_INPUT && ((await stat(source).catch(() => null))?.isFile() ?? true);
}

/** Reads a source until its end or the signal. Decompresses gzip, and converts text to UTF-8 if a byte-order mark or the format names
 * another encoding.
 * @throws InputError when it cannot be read */
export async function* readText(source: Source, format: InputFormat, signal: AbortSignal): AsyncIterable<Buffer> {
  if (signal.aborted) return;
  const input = open(source);
  const stop = (): void => input.destroy();
  signal.addEventListener("abort", stop, { once: true });
  try {
    yield* await toUtf8(await decompress(input, nameOf(source)), format, nameOf(source));
  } catch (error) {
    if (signal.aborted) return;
    if (error instanceof InputError) throw error;
    throw new InputError(`Cannot read ${nameOf(source)}: ${messageOf(error)}`);
  } finally {
    signal.removeEventListener("abort", stop);
    input.destroy();
  }
}

/** Checks that standard input is not a folder, which Node would read as if it were empty.
 * @throws InputError when standard input is a folder */
export function throwIfStdinIsDirectory(): void {
  if (fstatSync(0).isDirectory()) throw new InputError("Standard input is a folder; name the files in it with --file");
}

function open(source: Source): ByteStream {
  if (typeof source !== "string") return source.bytes;
  return source === STANDARD_INPUT ? process.stdin : createReadStream(source);
}
