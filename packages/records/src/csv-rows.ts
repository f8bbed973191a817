import { limits } from "@ottla/protocol";
import { CsvError, type CsvErrorCode, parse, type Parser } from "csv-parse";
import { InputError } from "./errors.ts";
import { type CsvLayout, shorten } from "./csv-layout.ts";
import { GrowingBuffer } from "./growing-buffer.ts";
import { lineFeedsIn, lineLocation } from "./lines.ts";
import { type Advice, advice, option } from "./advice.ts";

export interface CsvRow {
  /** The line where the row begins, from 1. */
  readonly line: number;
  /**
   * The cells as bytes, so that the caller can detect text that is not UTF-8. A row beyond the limit has one cell too many, with all the
   * rest.
   */
  readonly cells: readonly Buffer[];
  /** Whether any cell has quotes around it. */
  readonly quoted: boolean;
}

const QUOTE = 0x22;
/** How many bytes of a malformed cell are shown in the error message. */
const CELL_BEGINNING_BYTES = 256;
const quotingAdvice = advice`a quoted cell must begin and end with a quote, and quotes inside it must be doubled: "3.5"" disk"; if quotes are ordinary characters in this file, add ${option("no-quotes")}`;
const parserErrorTexts = (maxRowBytes: number): Partial<Record<CsvErrorCode, Advice>> => ({
  INVALID_OPENING_QUOTE: advice`a cell has a quote, but does not begin with it; ${quotingAdvice}`,
  CSV_INVALID_CLOSING_QUOTE: advice`text follows the closing quote of a cell; ${quotingAdvice}`,
  CSV_QUOTE_NOT_CLOSED: advice`the quote before a cell is never closed; ${quotingAdvice}`,
  CSV_MAX_RECORD_SIZE: advice`the row is longer than ${maxRowBytes} bytes, perhaps because a quote is not closed; if quotes are ordinary characters in this file, add ${option("no-quotes")}`,
});

/** Splits CSV into rows and cells, and yields the rows that arrive together. Skips empty lines.
 * @throws InputError for malformed CSV, after all rows before it, naming the line and the cell */
export async function* csvRows(
  source: string,
  text: AsyncIterable<Buffer>,
  layout: CsvLayout,
  maxRowBytes: number,
): AsyncIterable<CsvRow[]> {
  /** Rows that the parser has found and that are not yielded yet. */
  const parsedRows: CsvRow[] = [];
  let lineAfterLastRow = layout.firstLine;
  /** How many empty lines the parser had skipped up to the last row. */
  let emptyLinesAtLastRow = 0;
  /** The line where the next row begins, given the total number of empty lines that the parser has skipped. */
  const nextRowLine = (emptyLines: number): number => lineAfterLastRow + emptyLines - emptyLinesAtLastRow;
  /** The text from the position `keptFrom` on, which includes the open row. */
  const kept = new GrowingBuffer();
  let keptFrom = 0;
  let lastRowEnd = 0;
  const textBetween = (from: number, until: number): Buffer => kept.bytes.subarray(from - keptFrom, until - keptFrom);
  const parser: Parser = parse({
    delimiter: layout.delimiter,
    ...(layout.hasQuotes ? {} : { quote: false }),
    // The space after a delimiter is not part of the cell.
    ltrim: layout.spaceAfterDelimiter,
    from_line: layout.firstLine,
    encoding: null,
    record_delimiter: ["\r\n", "\n", "\r"],
    relax_column_count: true,
    skip_empty_lines: true,
    max_record_size: maxRowBytes,
    // The rest of a row with too many cells becomes one cell, instead of an object for each.
    ignore_last_delimiters: limits.csvColumns + 1,
    // Collect the rows here, and return null to keep them out of the parser's output stream, which would discard buffered rows on an error.
    on_record: (record: readonly unknown[], { empty_lines, bytes: rowEnd }) => {
      // With `encoding: null` every cell is a buffer, which the parser's types do not say.
      const cells = record.filter((cell) => Buffer.isBuffer(cell));
      const line = nextRowLine(empty_lines);
      emptyLinesAtLastRow = empty_lines;
      // Count the lines here, because the parser's own line numbers count a CRLF within a cell twice.
      lineAfterLastRow = line + 1 + cells.reduce((lines, cell) => lines + lineFeedsIn(cell), 0);
      parsedRows.push({ line, cells, quoted: layout.hasQuotes && textBetween(lastRowEnd, rowEnd).includes(QUOTE) });
      lastRowEnd = rowEnd;
      // For a row whose length differs from the first one's, the parser builds an error that lists every byte, and then discards it. It
      // never does so for what it counts as the first row.
      Object.assign(parser.info, { records: 0 });
      return null;
    },
  });
  parser.on("error", () => {}); // the callbacks of `write` and `end` get the errors
  /** Starts an operation that takes a callback, and resolves with its error, or null. */
  const errorOf = (start: (done: (error?: Error | null) => void) => void): Promise<Error | null> =>
    new Promise((resolve) => start((error) => resolve(error ?? null)));
  const throwIfFailed = (error: Error | null): void => {
    if (error === null) return;
    if (!(error instanceof CsvError)) throw error;
    const place = lineLocation({ source, number: nextRowLine(parser.info.empty_lines) });
    if (error["index"] === limits.csvColumns) throw tooManyColumnsError(place);
    // `info.bytes` is where the open cell begins, or the delimiter before it.
    const cellStart = textBetween(parser.info.bytes, parser.info.bytes + CELL_BEGINNING_BYTES)
      .toString()
      .trimStart();
    const shown = shorten(cellStart.startsWith(layout.delimiter) ? cellStart.slice(layout.delimiter.length) : cellStart);
    throw new InputError(advice`${place} is not valid CSV at ${shown}: ${parserErrorTexts(maxRowBytes)[error.code] ?? error.code}`);
  };
  for await (const chunk of text) {
    kept.append(chunk);
    const error = await errorOf((done) => parser.write(chunk, done));
    if (lastRowEnd > keptFrom) {
      kept.append(kept.take().subarray(lastRowEnd - keptFrom));
      keptFrom = lastRowEnd;
    }
    yield parsedRows.splice(0);
    throwIfFailed(error);
  }
  const error = await errorOf((done) => parser.end(done));
  yield parsedRows.splice(0);
  throwIfFailed(error);
}

export function tooManyColumnsError(place: string | Advice): InputError {
  return new InputError(advice`${place} has more than ${limits.csvColumns} columns; check that line breaks separate the rows`);
}
