import { JsonChecker } from "./json-syntax.ts";
import { type Advice, advice, option } from "./advice.ts";

/** Only this much of a line is examined. */
const SAMPLE_BYTES = 4096;
const CSV_FILE = /\.[ct]sv(?:\.gz)?$/i;
/** A column's name. It never begins with a space, which tells a header from a sentence with commas. */
const COLUMN_NAME = /^"?[\p{L}_][\p{L}\d_ .()/#%-]{0,60}"?$/u;
const JSON_LIST = /^\s*(?:\{\s*"records"\s*:\s*)?\[\s*\{\s*"/;
const KCAT_RECORD = /^\{"topic":"[\w.-]+","partition":\d+,"offset":\d+,"(?:tstype|broker)":/;
const RPK_RECORD = /^\{"topic":"[\w.-]+","(?:key|value)":.*,"timestamp":-?\d+,"partition":\d+,"offset":\d+\}\s*$/;

/** Recognizes input that is stored line by line only because nobody has chosen a format.
 * @param second undefined if the input has only one line
 * @returns null if lines may well be what is meant */
export function formatHint(source: string, first: Buffer, second: Buffer | undefined): Advice | null {
  const hint = (what: string, format: string, result: string): Advice =>
    advice`Hint: ${source} looks like ${what}; ${option("format", format)} stores ${result}, and ${option("format", "line")} suppresses this hint\n`;
  const sample = (line: Buffer): string => line.toString("utf8", 0, SAMPLE_BYTES);
  if (CSV_FILE.test(source) || (second !== undefined && beginsTable(sample(first), sample(second))))
    return hint("CSV, but each line is stored as text, the header too", "csv", "each row as a JSON object");
  if (KCAT_RECORD.test(sample(first)) || RPK_RECORD.test(sample(first)))
    return hint("records from kcat or rpk, but each line is stored as a value", "json", "their keys, values and headers");
  if (second !== undefined && beginsIndentedJson(first.subarray(0, SAMPLE_BYTES), second))
    return hint("JSON that spans lines, but each line is stored as a record", "json", "each object whole");
  if (second === undefined && JSON_LIST.test(sample(first)))
    return hint("a JSON list, but is stored as one record", "json", "each item as a record");
  return null;
}

function beginsTable(header: string, row: string): boolean {
  return [",", ";", "\t"].some((delimiter) => {
    const names = header.split(delimiter);
    const cells = row.replaceAll(/"[^"]*(?:"|$)/g, "").split(delimiter);
    return names.length > 1 && names.length === cells.length && names.every((name) => COLUMN_NAME.test(name));
  });
}

function beginsIndentedJson(first: Buffer, second: Buffer): boolean {
  const checker = new JsonChecker();
  checker.check(first);
  if (checker.values === 0 || checker.isComplete) return false;
  checker.check(second, 0, Math.min(second.length, SAMPLE_BYTES));
  return checker.fault === null;
}
