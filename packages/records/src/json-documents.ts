import { assert } from "@ottla/protocol";
import { JsonSyntaxError } from "./errors.ts";
import { GrowingBuffer } from "./growing-buffer.ts";
import { skipSpace } from "./json-parts.ts";
import { JsonChecker, type JsonFault, OPEN_LIST } from "./json-syntax.ts";
import { CARRIAGE_RETURN, type Line, lineLocation, MAX_LINE_BYTES, splitLines, tooLongError } from "./lines.ts";
import { Pacer } from "./pacer.ts";

/** A JSON value at the top level of the input, with the line where it begins; or a line that is blank or malformed. */
export type JsonDocument =
  | (Line & { readonly kind: "value" | "list" | "blank" })
  | (Line & { readonly kind: "malformed"; error(): JsonSyntaxError });

const LINE_BREAK = Buffer.from("\n");
/** A longer line is checked in steps of this size, with pauses between them. */
const STEP_BYTES = 1 << 20;

/**
 * Splits text into JSON values. Each begins on a line of its own, and may span lines. If the first one is a list, it must be the whole
 * input, and is the only document of the kind `list`.
 * @throws InputError for such a list that is malformed, and for a value that is too long
 */
export async function* jsonDocuments(source: string, text: AsyncIterable<Buffer>): AsyncIterable<JsonDocument> {
  const pacer = new Pacer();
  let isFirst = true;
  let open: OpenDocument | null = null;
  for await (const line of splitLines(source, text)) {
    if (open !== null) {
      if (line.bytes.length > STEP_BYTES) await open.checkInSteps(line, pacer);
      else open.check(line);
      if (open.fault !== null) {
        yield* open.abandon();
        open = null;
      }
    }
    if (open === null) {
      const first = line.bytes[skipSpace(line.bytes, 0)];
      if (first === undefined) {
        yield documentOf("blank", line);
        continue;
      }
      open = new OpenDocument(line, isFirst && first === OPEN_LIST);
      isFirst = false;
      if (line.bytes.length > STEP_BYTES) await open.checkInSteps(line, pacer);
      else open.check(line);
    }
    open.add(line);
    if (open.fault !== null) yield* open.abandon();
    else if (open.isComplete && !open.isList) yield open.take();
    else continue;
    open = null;
  }
  if (open?.finish() === null) yield open.take();
  else if (open !== null) yield* open.abandon();
}

/** A value whose end has not been seen yet. */
class OpenDocument {
  readonly isList: boolean;
  readonly #first: Line;
  readonly #checker = new JsonChecker();
  readonly #lines = new GrowingBuffer();
  #lastChecked: Line;

  constructor(first: Line, isList: boolean) {
    this.#first = this.#lastChecked = first;
    this.isList = isList;
  }

  get fault(): JsonFault | null {
    return this.#checker.fault;
  }

  get isComplete(): boolean {
    return this.#checker.isComplete;
  }

  check(line: Line): void {
    this.#lastChecked = line;
    this.#checker.check(line.bytes);
  }

  async checkInSteps(line: Line, pacer: Pacer): Promise<void> {
    const { bytes } = (this.#lastChecked = line);
    for (let at = 0; at < bytes.length; at = this.#checker.check(bytes, at, Math.min(at + STEP_BYTES, bytes.length)))
      if (pacer.isDue) await pacer.pause();
  }

  add(line: Line): void {
    if (line !== this.#first) this.#lines.append(LINE_BREAK);
    if (this.#lines.length + line.bytes.length > MAX_LINE_BYTES)
      throw tooLongError(`${lineLocation(this.#first)} begins JSON that`, MAX_LINE_BYTES, "write one record per line, without [ and ]");
    this.#lines.append(line.bytes);
  }

  finish(): JsonFault | null {
    return this.#checker.finish(this.#lastChecked.bytes.length);
  }

  take(): JsonDocument {
    const { source, number } = this.#first;
    return { kind: this.isList ? "list" : "value", source, number, bytes: this.#lines.take() };
  }

  /**
   * Yields the first line as malformed, and each later one on its own: the first may be a record that was cut off, and skipping it with
   * `--lines` must not skip the records after it.
   * @throws JsonSyntaxError for a list, whose items cannot be told apart
   */
  *abandon(): Generator<JsonDocument, void> {
    if (this.isList) throw syntaxError(this.#checker, this.#lastChecked, this.#lastChecked);
    const { source, number, bytes } = this.#first;
    yield { kind: "malformed", source, number, bytes, error: () => syntaxError(this.#checker, this.#first, this.#lastChecked) };
    const lines = this.#lines.take();
    for (let at = bytes.length + 1, next = number + 1; at <= lines.length; next++) {
      const lineFeed = lines.indexOf(0x0a, at);
      const end = lineFeed < 0 ? lines.length : lineFeed;
      yield singleLine({ source, number: next, bytes: lines.subarray(at, end) });
      at = end + 1;
    }
  }
}

function singleLine(line: Line): JsonDocument {
  const { source, number, bytes } = line;
  if (skipSpace(bytes, 0) === bytes.length) return documentOf("blank", line);
  const checker = new JsonChecker();
  checker.check(bytes);
  if (checker.finish(bytes.length) === null) return documentOf("value", line);
  return { kind: "malformed", source, number, bytes, error: () => syntaxError(checker, line, line) };
}

function documentOf(kind: "value" | "blank", { source, number, bytes }: Line): JsonDocument {
  return { kind, source, number, bytes };
}

/** @param named the line that the message begins with */
function syntaxError({ fault }: JsonChecker, named: Line, faulty: Line): JsonSyntaxError {
  assert(fault !== null, "valid JSON is reported as malformed");
  const place = `${faulty === named ? "" : `line ${faulty.number}, `}byte ${fault.at + 1}`;
  if (fault.kind === "syntax" && faulty.bytes[fault.at - 1] === CARRIAGE_RETURN)
    return new JsonSyntaxError(
      `${lineLocation(named)} is not valid JSON: a carriage return alone does not end a line (${place}); save the file with LF or CRLF line ends`,
      fault.kind,
    );
  const message =
    fault.kind === "depth"
      ? `is too deep: ${fault.description} (${place}); flatten the JSON, or write it as a string`
      : `is not valid JSON: ${fault.description} (${place}); expected one record per line, or all records in one list: [{"value": …}, …]`;
  return new JsonSyntaxError(`${lineLocation(named)} ${message}`, fault.kind);
}
