import { isUtf8 } from "node:buffer";
import { escapeControlCharacters, limits } from "@ottla/protocol";
import { InputError } from "./errors.ts";
import { asStrings, type CellWriter } from "./csv-cells.ts";
import { EXAMINED_ROWS, looksLikeData } from "./csv-header.ts";
import { isFirstRowIncomplete, detectCsvLayout, shorten } from "./csv-layout.ts";
import { type CsvRow, csvRows, tooManyColumnsError } from "./csv-rows.ts";
import type { ParsedRecord, Reader } from "./input.ts";
import { type Line, lineLocation, MAX_LINE_BYTES, tooLongError } from "./lines.ts";
import type { DecimalMark } from "./number-notation.ts";
import { peek } from "./peek.ts";
import { nameOf } from "./source.ts";
import { tsvToCsv } from "./tab-quotes.ts";
import { type Advice, advice, option } from "./advice.ts";

/** The options for reading CSV input as records. */
export interface CsvInput {
  /** The names of the columns; undefined: the first row has them. */
  readonly columns: readonly string[] | undefined;
  /** Whether the first row is a header. Undefined: it is one unless `columns` are given, and it must not look like data. */
  readonly hasHeaderRow?: boolean | undefined;
  /** The column whose text becomes the record's key. */
  readonly keyColumn: string | undefined;
  /** The text between columns; undefined: detected from the first row, else a comma. */
  readonly delimiter: string | undefined;
  /** Whether cells may be in quotes; otherwise a quote is a character like any other. */
  readonly hasQuotes: boolean;
  /**
   * Which columns are stored as JSON numbers instead of strings. `true`: those that contain only numbers. A list: the named ones. `false`:
   * none. Undefined: none, and a hint is printed.
   */
  readonly numbers: boolean | readonly string[] | undefined;
  /** Undefined to detect it. */
  readonly decimal?: DecimalMark | undefined;
}

/**
 * Turns each row into a JSON object with a member for each column. Empty lines are skipped, and so are rows of empty cells, which
 * spreadsheets leave below a table. A row of empty cells becomes a record only if at least one cell is quoted.
 * @param warn called for a header that the options do not confirm, for the first row of empty cells,
 *   for quotes that may belong to the text, and for a table without rows
 */
export function csvReader(
  { columns, hasHeaderRow, keyColumn, delimiter, hasQuotes, numbers }: CsvInput,
  warn: (text: string | Advice) => void,
  write: CellWriter = asStrings,
  maxRecordBytes = MAX_LINE_BYTES,
): Reader {
  let warned = false;
  const skipIfEmpty = ({ cells, quoted }: CsvRow, place: string): boolean => {
    if (quoted || cells.some((cell) => cell.length > 0)) return false;
    if (!warned) warn(`Warning: ${place} has only empty cells; such rows are skipped. To store one, put quotes around a cell: ""\n`);
    warned = true;
    return true;
  };
  return async function* read(source, text) {
    // Reads ahead to the end of the first row, to detect the delimiter.
    const all = await peek(text, isFirstRowIncomplete);
    const { beginning } = all;
    const layout = detectCsvLayout(beginning, source, { delimiter, hasNames: columns !== undefined, hasQuotes });
    const warnOfQuotes = (line: number): void =>
      warn(
        advice`Warning: ${lineLocation({ source, number: line })} has a quoted cell, whose quotes are removed; if quotes are part of the data in this file, add ${option("no-quotes")}\n`,
      );
    // In tab-separated text a quote may be an ordinary character. `tsvToCsv` escapes such quotes for the CSV parser.
    const csv =
      hasQuotes && layout.delimiter === "\t"
        ? tsvToCsv(beginning, all, { columnCount: columns?.length, maxRowBytes: maxRecordBytes }, warnOfQuotes)
        : all;
    const parserOf = (header: readonly string[], headerLine: number): RowParser => {
      const names = new Set(header.map((column) => column.trim()));
      const missing = typeof numbers === "object" ? numbers.find((name) => !names.has(name)) : undefined;
      if (missing !== undefined)
        throw new InputError(`${nameOf(source)} has no column "${missing}" for numbers; it has ${header.join(", ")}`);
      return rowParser(header, keyColumn, { source, number: headerLine }, (names, cells, place) =>
        write({ columns: names, cells, place, delimiter: names.length > 1 ? layout.delimiter : null }),
      );
    };
    const placeOf = ({ line }: CsvRow): string => lineLocation({ source, number: line });
    const textsOf = ({ cells }: CsvRow, place: string): string[] => {
      if (cells.length > limits.csvColumns) throw tooManyColumnsError(place);
      if (isTooLongAsJson(cells, maxRecordBytes)) throw tooLongError(`${place}, as JSON,`, maxRecordBytes);
      return cells.map((cell) => textOf(cell, place));
    };
    /** @param below the rows after it that have arrived, which is at least one unless the input has ended */
    const parserOfHeader = (header: CsvRow, below: readonly CsvRow[]): RowParser => {
      const place = placeOf(header);
      const names = textsOf(header, place);
      const sample = below.slice(0, EXAMINED_ROWS).map(({ cells }) => cells);
      const shown = escapeControlCharacters(shorten(names.join(", ")));
      if (hasHeaderRow !== true && looksLikeData(header.cells, sample))
        throw new InputError(
          advice`${place} looks like data, not like a header: ${shown}. If the file has no header row, name its columns, such as ${option("columns", "id,name")}; if this row is the header, add ${option("header-row")}`,
        );
      const parser = parserOf(names, header.line);
      if (below.length === 0)
        warn(
          advice`Warning: ${nameOf(source)} has only one row, which was read as the header: ${shown}. If it is data, give the names with ${option("columns")}\n`,
        );
      // A row of words or numbers may be data, and nothing in the file shows that.
      else if (hasHeaderRow !== true)
        warn(
          advice`Hint: ${place} was read as the header: ${shown}. If it is data, give the names with ${option("columns")}; ${option("header-row")} suppresses this hint\n`,
        );
      return parser;
    };
    // If the options name the columns, the number of the header line is given as 0.
    let parseRow = columns === undefined ? null : parserOf(columns, 0);
    let header: CsvRow | undefined;
    for await (const rows of csvRows(source, csv, layout, maxRecordBytes)) {
      if (hasHeaderRow ?? columns === undefined) header ??= rows.shift();
      if (header !== undefined && rows.length > 0) parseRow ??= parserOfHeader(header, rows);
      const parse = parseRow;
      if (parse === null) continue;
      for (const row of rows) {
        const place = placeOf(row);
        yield { line: row.line, parse: () => (skipIfEmpty(row, place) ? null : parse(textsOf(row, place), place)) };
      }
    }
    if (header !== undefined && parseRow === null) parserOfHeader(header, []);
  };
}

/** JSON writes a control character as an escape of up to this many bytes. */
const ESCAPE_BYTES = 6;

function isTooLongAsJson(cells: readonly Buffer[], maxBytes: number): boolean {
  let bytes = cells.reduce((sum, cell) => sum + cell.length, 0);
  if (bytes * ESCAPE_BYTES <= maxBytes) return false;
  for (const cell of cells) for (let at = 0; at < cell.length; at++) if ((cell[at] as number) < 0x20) bytes += ESCAPE_BYTES - 1;
  return bytes > maxBytes;
}

function textOf(cell: Buffer, place: string): string {
  if (isUtf8(cell)) return cell.toString();
  throw new InputError(advice`${place} is not UTF-8; name the encoding of the file, such as ${option("encoding", "windows-1252")}`);
}

type RowParser = (cells: readonly string[], place: string) => ParsedRecord | null;

/** @throws InputError when the header looks like a title row, two columns have the same name, or the key column is missing */
function rowParser(
  header: readonly string[],
  keyColumn: string | undefined,
  { source, number: headerLine }: Pick<Line, "source" | "number">,
  write: (columns: readonly string[], cells: readonly string[], place: string) => ReturnType<CellWriter>,
): RowParser {
  const skipHeader = advice`leave out the header with ${option("lines", `${headerLine + 1}-`)}`;
  if (header.length > limits.csvColumns) throw tooManyColumnsError(option("columns"));
  const columns = header.map((name) => name.trim());
  const tooLong = columns.findIndex(({ length }) => length > limits.csvColumnNameLength);
  if (tooLong >= 0)
    throw new InputError(
      advice`${nameOf(source)} has a name of ${columns[tooLong]?.length ?? 0} characters for column ${tooLong + 1}, but at most ${limits.csvColumnNameLength} are allowed; shorten it, or name all columns with ${option("columns")} and ${skipHeader}`,
    );
  const named = columns.filter((column) => column !== "");
  // Three or more columns with at most one name are not a header, but the title above a table: spreadsheets pad a title with empty cells.
  if (columns.length > 2 && named.length < 2)
    throw new InputError(
      `${nameOf(source)} has ${columns.length} columns, but its first row contains only "${named.join("")}"; if the header is further down, remove the rows above it`,
    );
  const seen = new Set<string>();
  const duplicate = named.find((column) => seen.size === seen.add(column).size);
  if (duplicate !== undefined)
    throw new InputError(
      advice`${nameOf(source)} has two columns "${duplicate}"; name them all with ${option("columns")} and ${skipHeader}`,
    );
  const keyAt = keyColumn === undefined ? -1 : columns.indexOf(keyColumn);
  if (keyColumn !== undefined && keyAt < 0)
    throw new InputError(`${nameOf(source)} has no column "${keyColumn}" for the key; it has ${columns.join(", ")}`);
  const names = columns.map((column) => JSON.stringify(column));
  return (cells, place) => {
    // Skip a line of white space. In a table with only one column, such a line is a value.
    if (cells.length === 1 && columns.length > 1 && /^\s+$/.test(cells[0] ?? "")) return null;
    if (cells.length !== columns.length)
      throw new InputError(
        advice`${place} has ${cells.length} ${cells.length === 1 ? "column" : "columns"}, but the header has ${columns.length}; if there are rows above the header, remove them, or give the names with ${option("columns")} and start after the header with ${option("lines")}`,
      );
    // Text in a column without a name is an error, except in the first column: pandas writes its row numbers there, without a name.
    const nameless = cells.findIndex((cell, at) => at > 0 && columns[at] === "" && cell !== "");
    if (nameless >= 0)
      throw new InputError(
        advice`${place} has "${cells[nameless] ?? ""}" in column ${nameless + 1}, which has no name; if the header is further down, remove the rows above it, or give all names with ${option("columns")} and ${skipHeader}`,
      );
    // The JSON is written by hand, because a JavaScript object would put columns with numeric names first.
    const { json, numbers } = write(columns, cells, place);
    let members = "";
    for (const [at, cell] of cells.entries()) {
      const column = columns[at] ?? "";
      // Columns without a name are left out. Only text in a nameless first column is kept, under the name "".
      if (column !== "" || (at === 0 && cell !== "")) members += `${members === "" ? "" : ","}${names[at]}:${json[at]}`;
    }
    const key = cells[keyAt];
    return { value: `{${members}}`, ...(key === undefined ? {} : { key }), ...(numbers && { numbers }) };
  };
}
