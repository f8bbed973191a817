import { InputError } from "./errors.ts";
import { nameOf } from "./source.ts";

/** Far above the largest message that a broker accepts, so longer lines cannot be records. */
export const MAX_LINE_BYTES = 128 * 1024 * 1024;
const LINE_FEED = 10;
const CARRIAGE_RETURN = 13;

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

/** Splits input into lines, byte for byte: a line need not be text.
 * @throws InputError for a line that is too long */
export async function* splitLines(source: string, input: AsyncIterable<Buffer>): AsyncIterable<Line> {
  let number = 1;
  let lineParts: Buffer[] = [];
  let length = 0;
  const addPart = (part: Buffer): void => {
    length += part.length;
    if (length > MAX_LINE_BYTES) throw new InputError(`${lineLocation({ source, number })} is longer than ${MAX_LINE_BYTES} bytes`);
    lineParts.push(part);
  };
  const finishLine = (): Line => {
    const whole = lineParts.length === 1 && lineParts[0] ? lineParts[0] : Buffer.concat(lineParts);
    lineParts = [];
    length = 0;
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
  if (length > 0) yield finishLine();
}
