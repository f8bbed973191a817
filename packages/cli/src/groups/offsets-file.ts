import { readFile } from "node:fs/promises";
import type { TopicPartitionOffset } from "@ottla/client";
import { decodeText, messageOf } from "@ottla/host";
import { InputError } from "../exit-codes.ts";

/** The accepted header titles of each column, in order of preference. */
const headerTitles = {
  group: ["group"],
  topic: ["topic"],
  partition: ["partition"],
  offset: ["new-offset", "new", "offset", "committed", "current-offset"],
};
const expectedFormat = "a row is topic,partition,offset, as --export writes it";

interface Row {
  readonly line: number;
  readonly cells: readonly string[];
}

type Column = keyof typeof headerTitles;
/** The index of each column in a row. */
type Layout = Readonly<Partial<Record<Column, number>>>;

/** Formats offsets as `kafka-consumer-groups --export` does, so that either tool reads the file of the other. */
export function offsetsCsv(offsets: readonly TopicPartitionOffset[]): string {
  return offsets.map(({ topic, partition, offset }) => `${topic},${partition},${offset}\n`).join("");
}

/**
 * Reads offsets from a CSV file, also as spreadsheets save it: with or without a header, separated by commas, semicolons or tabs, in UTF-8
 * or UTF-16. With four columns the first is the group, and rows of other groups are skipped.
 * @throws InputError naming the line, the value and what is expected
 */
export async function readOffsetsFile(path: string, group: string): Promise<TopicPartitionOffset[]> {
  const bytes = await readFile(path).catch((error: Error) => {
    throw new InputError(`Cannot read ${path}: ${error.message}`);
  });
  // The signature of a ZIP archive, which .xlsx and .ods files are.
  if (bytes.subarray(0, 4).equals(Buffer.from("PK\u0003\u0004")))
    throw new InputError(`${path} is a spreadsheet workbook; save it as CSV and pass that file instead`);
  const rows = await parseRows(bytes, path);
  // The index of the header row; -1 if the file has none. Rows above the header are skipped.
  const header = rows.findIndex(({ cells }) => columnAt(cells, "topic") >= 0 && columnAt(cells, "partition") >= 0);
  const [first] = rows;
  if (first === undefined) throw new InputError(`${path} has no offsets; ${expectedFormat}`);
  const columns = header < 0 ? layoutWithoutHeader(first, path) : layoutOf(rows[header]?.cells ?? [], path);
  const groups = new Set<string>();
  const offsets = new Map<string, TopicPartitionOffset & { readonly line: number }>();
  for (const { line, cells } of rows.slice(header + 1)) {
    const place = `Line ${line} of ${path}`;
    if (header < 0 && widthOf(cells) !== widthOf(first.cells))
      throw new InputError(`${place} has ${widthOf(cells)} columns and line ${first.line} has ${widthOf(first.cells)}; ${expectedFormat}`);
    const cell = (column: Column): string => cells[columns[column] ?? -1] ?? "";
    groups.add(cell("group"));
    if (columns.group !== undefined && cell("group") !== group) continue;
    const topic = cell("topic");
    if (topic === "") throw new InputError(`${place} names no topic; ${expectedFormat}`);
    const partition = wholeNumber(cell("partition"), "partition", place);
    const before = offsets.get(`${topic}-${partition}`);
    if (before) throw new InputError(`${place} names ${topic}-${partition} again, after line ${before.line}; keep one of them`);
    offsets.set(`${topic}-${partition}`, { topic, partition, offset: wholeNumber(cell("offset"), "offset", place), line });
  }
  if (offsets.size > 0) return [...offsets.values()].map(({ topic, partition, offset }) => ({ topic, partition, offset }));
  if (groups.size === 0) throw new InputError(`${path} has no offsets; ${expectedFormat}`);
  throw new InputError(`${path} has no rows for group "${group}", only for ${[...groups].slice(0, 5).join(", ")}`);
}

async function parseRows(bytes: Buffer, path: string): Promise<Row[]> {
  const { parse } = await import("csv-parse/sync");
  const rows: Row[] = [];
  try {
    parse(decodeText(bytes), {
      // All usual delimiters are accepted, because none can be in the name of a topic or in a number.
      delimiter: [",", ";", "\t", "|"],
      record_delimiter: ["\r\n", "\n", "\r"],
      relax_column_count: true,
      skip_empty_lines: true,
      trim: true,
      on_record: (record: readonly string[], { lines }) => {
        const cells = record.map((cell) => cell.trim());
        // The first line of a file may be Excel's `sep=` line, which names the delimiter.
        if (cells.some((cell) => cell !== "") && !/^sep=/i.test(cells[0] ?? "")) rows.push({ line: lines, cells });
        return null;
      },
    });
  } catch (error) {
    throw new InputError(`Cannot read ${path} as CSV: ${messageOf(error)}`);
  }
  return rows;
}

/** The index of the cell that holds a title of this column; -1 if there is none. */
function columnAt(cells: readonly string[], column: Column): number {
  const titles = cells.map((cell) => cell.toLowerCase().replaceAll(/[\s_]+/g, "-"));
  const found = headerTitles[column].find((name) => titles.includes(name));
  return found === undefined ? -1 : titles.indexOf(found);
}

function layoutOf(header: readonly string[], path: string): Layout {
  const at = { topic: columnAt(header, "topic"), partition: columnAt(header, "partition"), offset: columnAt(header, "offset") };
  if (at.offset < 0) throw new InputError(`${path} has no column "offset"; it has ${header.join(", ")}`);
  const group = columnAt(header, "group");
  return group < 0 ? at : { ...at, group };
}

function layoutWithoutHeader({ line, cells }: Row, path: string): Layout {
  const width = widthOf(cells);
  if (width === 3) return { topic: 0, partition: 1, offset: 2 };
  if (width === 4) return { group: 0, topic: 1, partition: 2, offset: 3 };
  const text = cells.slice(0, width).join(",").slice(0, 60);
  throw new InputError(`Line ${line} of ${path} is "${text}", with ${width} ${width === 1 ? "column" : "columns"}; ${expectedFormat}`);
}

/** The number of columns, without the empty cells that spreadsheets add at the end of a row. */
function widthOf(cells: readonly string[]): number {
  return cells.findLastIndex((cell) => cell !== "") + 1;
}

function wholeNumber(text: string, what: string, place: string): number {
  // Accepts 3.0 for 3: some tools turn a whole column into floating-point numbers if one of its cells is empty.
  const value = /^\d+(\.0)?$/.test(text) ? Number(text) : Number.NaN;
  if (Number.isSafeInteger(value)) return value;
  // Matches scientific notation, such as 1.23E+11.
  const why = /^[\d.,]+E\+?\d+$/i.test(text)
    ? "a spreadsheet has rounded it: format the column as a whole number and save the file again"
    : "expected a whole number without separators";
  throw new InputError(`${place} has the ${what} "${text}"; ${why}`);
}
