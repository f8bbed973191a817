import { InputError } from "./errors.ts";
import { GrowingBuffer } from "./growing-buffer.ts";
import { nameOf } from "./source.ts";

/** Far above the largest message that a broker accepts, so longer lines cannot be records. */
export const MAX_LINE_BYTES = 128 * 1024 * 1024;
const LINE_FEED = 10;
export const CARRIAGE_RETURN = 13;

export interface Line {
  /** A path, or - for standard input. */
  readonly source: string;
  /** The number of the line, from 1. */
  readonly number: number;
  /** Without the line break, LF or CRLF. */
  readonly bytes: Buffer;
}

/** Names a line for an error message, such as `people.csv, line 7`. */
export function lineLocation({ source, number }: Pick<Line, "source" | "number">): string {
  return `${nameOf(source)}, line ${number}`;
}

/** @param what the subject of the message, such as a line */
export function tooLongError(what: string, maxBytes: number, fix = "split it into several records"): InputError {
  return new InputError(`${what} is longer than ${maxBytes} bytes; ${fix}`);
}

export function lineFeedsIn(bytes: Uint8Array, from = 0, until = bytes.length): number {
  let count = 0;
  for (let at = from; at < until; at++) if (bytes[at] === LINE_FEED) count += 1;
  return count;
}

/** Splits input into lines, byte for byte: a line need not be text.
 * @throws InputError for a line that is too long */
export async function* splitLines(source: string, input: AsyncIterable<Buffer>, maxBytes = MAX_LINE_BYTES): AsyncIterable<Line> {
  let number = 1;
  const line = new GrowingBuffer();
  const addPart = (part: Buffer): void => {
    if (line.length + part.length > maxBytes) throw tooLongError(lineLocation({ source, number }), maxBytes);
    line.append(part);
  };
  const finishLine = (): Line => {
    const whole = line.take();
    return { source, number: number++, bytes: whole.at(-1) === CARRIAGE_RETURN ? whole.subarray(0, -1) : whole };
  };
  for await (const chunk of input) {
    let from = 0;
    for (let to = chunk.indexOf(LINE_FEED); to >= 0; to = chunk.indexOf(LINE_FEED, from)) {
      addPart(chunk.subarray(from, to));
      yield finishLine();
      from = to + 1;
    }
    addPart(chunk.subarray(from));
  }
  if (line.length > 0) yield finishLine();
}
