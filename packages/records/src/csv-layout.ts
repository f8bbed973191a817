import { InputError, UsageError } from "./errors.ts";
import { lineLocation } from "./lines.ts";
import { advice, option } from "./advice.ts";

/** How a CSV file is written. */
export interface CsvLayout {
  readonly delimiter: string;
  /** Whether each delimiter is followed by a space that is not part of the cell. */
  readonly spaceAfterDelimiter: boolean;
  /** The number of the first line to parse: 2 if line 1 is `sep=;`, which tells Excel the delimiter; else 1. */
  readonly firstLine: number;
  /** Whether cells may be in quotes; otherwise a quote is a character like any other. */
  readonly hasQuotes: boolean;
}

/** How much of a very long first row is read to detect the layout. */
const MAX_FIRST_ROW_BYTES = 64 * 1024;
/** The parser compares the delimiter at every byte of the input. */
const MAX_DELIMITER_LENGTH = 32;
const MAX_SHOWN_CHARACTERS = 60;

/** @throws UsageError when the text cannot be a delimiter */
export function checkedDelimiter(text: string): string {
  if (text.length > MAX_DELIMITER_LENGTH)
    throw new UsageError(advice`${option("delimiter")} is ${text.length} characters long; at most ${MAX_DELIMITER_LENGTH} are allowed`);
  if (text !== "" && !/["\r\n]/.test(text)) return text;
  throw new UsageError(
    advice`${option("delimiter")} is ${JSON.stringify(text)}; expected text without quotes and line breaks, such as ';' or '\\t'`,
  );
}

/** Whether more bytes are needed to see the whole first row. */
export function isFirstRowIncomplete(beginning: Buffer): boolean {
  if (beginning.length >= MAX_FIRST_ROW_BYTES) return false;
  return unquotedRows(beginning).length < 2;
}

/** The layout options that the user has given. */
interface LayoutOptions {
  /** Undefined to detect it. */
  readonly delimiter: string | undefined;
  /** Whether the user has given the column names. Rows above the table can then be skipped, so they need not have the table's columns. */
  readonly hasNames: boolean;
  readonly hasQuotes: boolean;
}

/** Detects the layout from the first bytes of a file.
 * @throws InputError when the file could be read in several ways */
export function detectCsvLayout(beginning: Buffer, source: string, { delimiter: given, hasNames, hasQuotes }: LayoutOptions): CsvLayout {
  const [line = ""] = beginning.toString().split(/\r?\n/, 1);
  const declared = /^"?sep=(.)"?$/i.exec(line)?.[1];
  if (declared !== undefined) return { delimiter: given ?? declared, spaceAfterDelimiter: false, firstLine: 2, hasQuotes };
  const rows = hasQuotes ? unquotedRows(beginning) : rowsOf(beginning.toString());
  const [first = ""] = rows;
  const delimitedRow = given === undefined ? rows.find((row) => delimitersIn(row).length > 0) : undefined;
  if (delimitedRow !== undefined && delimitedRow !== first && !hasNames)
    throw new InputError(
      advice`${lineLocation({ source, number: 1 })} has one column, but a later row has several: ${shorten(delimitedRow)}; if that row is the header, remove the rows above it. If the file has only one column, add ${option("delimiter", ",")}`,
    );
  const row = delimitedRow ?? first;
  const found = given === undefined ? delimitersIn(row) : [given];
  if (found.length > 1)
    throw new InputError(
      advice`${lineLocation({ source, number: 1 })} has ${found.map((one) => JSON.stringify(one)).join(" and ")}; choose the column separator with ${option("delimiter")}`,
    );
  const [delimiter = ","] = found;
  const [, ...others] = row.split(delimiter);
  return { delimiter, spaceAfterDelimiter: others.length > 0 && others.every((name) => name.startsWith(" ")), firstLine: 1, hasQuotes };
}

/** The first line of a text, cut for a message. */
export function shorten(text: string): string {
  const [line = ""] = text.split(/[\r\n]/, 1);
  return line.length > MAX_SHOWN_CHARACTERS || line.length < text.trimEnd().length ? `${line.slice(0, MAX_SHOWN_CHARACTERS)}…` : line;
}

/**
 * Splits into rows after replacing each quoted text with …, because quoted text may contain line breaks and delimiters. The last quoted
 * text may be cut off.
 */
function unquotedRows(text: Buffer): string[] {
  return rowsOf(text.toString().replaceAll(/"[^"]*(?:"|$)/g, "…"));
}

/** The rows from the first one that is not blank. */
function rowsOf(text: string): string[] {
  const rows = text.split(/\r\n|[\r\n]/);
  const first = rows.findIndex((row) => row.trim() !== "");
  return first < 0 ? [] : rows.slice(first);
}

/**
 * The delimiter candidates in a row. A vertical bar counts only if the row has no comma, semicolon or tab, because bars also occur in
 * ordinary text.
 */
function delimitersIn(row: string): string[] {
  const usual = [",", ";", "\t"].filter((delimiter) => row.includes(delimiter));
  return usual.length === 0 && row.includes("|") ? ["|"] : usual;
}
