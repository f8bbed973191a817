import { CsvError, type CsvErrorCode, parse } from "csv-parse";
import { InputError } from "./errors.ts";
import { type CsvLayout, shorten } from "./csv-layout.ts";
import { MAX_LINE_BYTES, lineLocation } from "./lines.ts";

export interface CsvRow {
  /** The line where the row begins, from 1. */
  readonly line: number;
  /** The cells as bytes, so that the caller can detect text that is not UTF-8. */
  readonly cells: readonly Buffer[];
  /** Whether any cell has quotes around it. */
  readonly quoted: boolean;
}

const LINE_FEED = 10;
/** How many bytes of a malformed cell are kept for the error message. */
const CELL_BEGINNING_BYTES = 256;
const quotingAdvice =
  'a quoted cell must begin and end with a quote, and quotes inside it must be doubled: "3.5"" disk"; if quotes are ordinary characters in this file, add --no-quotes';
const parserErrorTexts: Partial<Record<CsvErrorCode, string>> = {
  INVALID_OPENING_QUOTE: `a cell has a quote, but does not begin with it; ${quotingAdvice}`,
  CSV_INVALID_CLOSING_QUOTE: `text follows the closing quote of a cell; ${quotingAdvice}`,
  CSV_QUOTE_NOT_CLOSED: `the quote before a cell is never closed; ${quotingAdvice}`,
  CSV_MAX_RECORD_SIZE: `a cell is longer than ${MAX_LINE_BYTES} bytes, perhaps because a quote is not closed; if quotes are ordinary characters in this file, add --no-quotes`,
};

/** Splits CSV into rows and cells. Skips empty lines.
 * @throws InputError for malformed CSV, after all rows before it, naming the line and the cell */
export async function* csvRows(source: string, text: AsyncIterable<Buffer>, layout: CsvLayout): AsyncIterable<CsvRow> {
  /** Rows that the parser has found and that are not yielded yet. */
  const parsedRows: CsvRow[] = [];
  let lineAfterLastRow = layout.firstLine;
  /** How many empty lines the parser had skipped up to the last row. */
  let emptyLinesAtLastRow = 0;
  let rowHasQuotes = false;
  /** The line where the next row begins, given the total number of empty lines that the parser has skipped. */
  const nextRowLine = (emptyLines: number): number => lineAfterLastRow + emptyLines - emptyLinesAtLastRow;
  const parser = parse({
    delimiter: layout.delimiter,
    ...(layout.hasQuotes ? {} : { quote: false }),
    // The space after a delimiter is not part of the cell.
    ltrim: layout.spaceAfterDelimiter,
    from_line: layout.firstLine,
    encoding: null,
    record_delimiter: ["\r\n", "\n", "\r"],
    relax_column_count: true,
    skip_empty_lines: true,
    max_record_size: MAX_LINE_BYTES,
    // Converts nothing: only this callback is told whether a cell was quoted.
    cast: (cell, { quoting: isQuoted }) => {
      rowHasQuotes ||= isQuoted;
      return cell;
    },
    // Collect the rows here, and return null to keep them out of the parser's output stream, which would discard buffered rows on an error.
    on_record: (record: readonly unknown[], { empty_lines }) => {
      // With `encoding: null` every cell is a buffer, which the parser's types do not say.
      const cells = record.filter((cell) => Buffer.isBuffer(cell));
      const line = nextRowLine(empty_lines);
      emptyLinesAtLastRow = empty_lines;
      // Count the lines here, because the parser's own line numbers count a CRLF within a cell twice.
      lineAfterLastRow = line + 1 + cells.reduce((lines, cell) => lines + lineFeedsIn(cell), 0);
      parsedRows.push({ line, cells, quoted: rowHasQuotes });
      rowHasQuotes = false;
      return null;
    },
  });
  parser.on("error", () => {}); // the callbacks of `write` and `end` get the errors
  /** Starts an operation that takes a callback, and resolves with its error, or null. */
  const errorOf = (start: (done: (error?: Error | null) => void) => void): Promise<Error | null> =>
    new Promise((resolve) => start((error) => resolve(error ?? null)));
  let bytesBeforeChunk = 0;
  /** The first bytes of the cell that the parser is in, for error messages. They may begin with the delimiter before the cell. */
  let openCell: Buffer = Buffer.alloc(0);
  const throwIfFailed = (error: Error | null): void => {
    if (error === null) return;
    if (!(error instanceof CsvError)) throw error;
    const place = lineLocation({ source, number: nextRowLine(parser.info.empty_lines) });
    const cellStart = openCell.toString().trimStart();
    const shown = shorten(cellStart.startsWith(layout.delimiter) ? cellStart.slice(layout.delimiter.length) : cellStart);
    throw new InputError(`${place} is not valid CSV at ${shown}: ${parserErrorTexts[error.code] ?? error.code}`);
  };
  for await (const chunk of text) {
    const error = await errorOf((done) => parser.write(chunk, done));
    // `info.bytes` is the position in the whole input where the open cell begins. `cellAt` is negative if that is in an earlier chunk.
    const cellAt = parser.info.bytes - bytesBeforeChunk;
    openCell = cellAt < 0 ? Buffer.concat([openCell, chunk.subarray(0, CELL_BEGINNING_BYTES)]) : chunk.subarray(cellAt);
    openCell = openCell.subarray(0, CELL_BEGINNING_BYTES);
    bytesBeforeChunk += chunk.length;
    yield* parsedRows.splice(0);
    throwIfFailed(error);
  }
  const error = await errorOf((done) => parser.end(done));
  yield* parsedRows.splice(0);
  throwIfFailed(error);
}

function lineFeedsIn(cell: Buffer): number {
  let count = 0;
  for (let at = cell.indexOf(LINE_FEED); at >= 0; at = cell.indexOf(LINE_FEED, at + 1)) count += 1;
  return count;
}
