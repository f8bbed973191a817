import type { OutgoingRecord } from "@ottla/client";
import { limits } from "@ottla/protocol";
import type { SchemaLabel } from "./decoded-record.ts";
import { InputError } from "./errors.ts";
import { asNumbers, asStrings, type CellNumbers, type CellWriter, forSchema, observing } from "./csv-cells.ts";
import type { CsvInput } from "./csv-input.ts";
import { lineReader } from "./line-input.ts";
import type { LineRanges } from "./line-ranges.ts";
import { MAX_LINE_BYTES } from "./lines.ts";
import { Meter } from "./meter.ts";
import { NumberColumns } from "./number-columns.ts";
import { isRereadable, nameOf, readText, type Source, STANDARD_INPUT } from "./source.ts";
import { type Advice, advice, commandLineWording, option, worded, type Wording } from "./advice.ts";

/** The hint that lists the columns which contain numbers names at most this many columns, and gives only a count of the rest. */
const HINTED_COLUMNS_MAX = 20;

/** How `ottla produce` and the HTTP gateway turn their input into records. */
export interface InputFormat {
  readonly format: "line" | "json" | "json-records" | "json-values" | "csv";
  /** Whether the format is `line` only because nobody has chosen one. Input that looks like CSV or JSON then gets a hint. */
  readonly isDefault?: boolean;
  /** With format `line`: the text between key and value; undefined: the whole line is the value. */
  readonly keySeparator: string | undefined;
  readonly csv: CsvInput;
  /** Headers for every record, before those of the record itself. */
  readonly headers: readonly (readonly [string, string])[];
  readonly partition: number | undefined;
  /** `now` replaces the timestamps of the input; `keep` writes them even if retention would delete the records at once. */
  readonly timestamps?: "now" | "keep" | undefined;
  /** Whether the partitions that the input names are ignored. */
  readonly repartition?: boolean | undefined;
  /** The encoding of input that has no byte-order mark. If undefined, such input is not converted: it is UTF-8, or not text at all. */
  readonly encoding: string | undefined;
  /** The line ranges to send. Line numbers continue from one file to the next. */
  readonly lines: LineRanges;
  /** Whether the records are then encoded by schema. */
  readonly encodes?: boolean;
  /** For input from a sender that is not trusted with the memory of this process. */
  readonly guard?: InputGuard | undefined;
}

export interface InputGuard {
  /** The longest text of one record. */
  readonly maxRecordBytes: number;
  /** Called before each piece of decompressed text is parsed. Throws to reject the input.
   * @param totalBytes the length of the text so far
   * @param heldBytes about how much memory the record or list takes whose end has not been found */
  admit(totalBytes: number, heldBytes: number): void;
}

/**
 * How the input has written a key or value that is to be encoded: as text that may be JSON, as a JSON string, as an object of the cells of
 * a table, as bytes that no schema could decode, or as JSON with the label of the schema that has decoded it.
 */
export type Notation = "text" | "string" | "cells" | "bytes" | Pick<SchemaLabel, "id" | "name" | "branches">;

const CSV_NOTATION = { key: "text", value: "cells" } as const;

/** The fields that the input gives for one record. */
export interface ParsedRecord {
  value: string | Uint8Array | null;
  key?: string | Uint8Array | null;
  headers?: (readonly [string, string | Uint8Array | null])[];
  partition?: number;
  timestamp?: number;
  deliverAt?: number;
  /** Whether Ottla has exported the record. */
  isExported?: boolean;
  /** Present only for a CSV row that will be encoded with a schema. */
  numbers?: CellNumbers;
  /** "text" by default. */
  notation?: { readonly key: Notation; readonly value: Notation };
}

/** A record that has been located in the input but not parsed yet. Entries outside `--lines` are never parsed, so they may be malformed. */
export interface UnparsedRecord {
  /** The line where the record begins, from 1, within its file. */
  readonly line: number;
  /** Whether it is an item of a JSON list that begins on the line of an earlier item. It then counts as a line of its own. */
  readonly sharesLine?: boolean;
  /** For error messages, if `line` is not the line in the file. */
  readonly place?: () => string;
  /** Returns null for a blank entry.
   * @throws InputError naming the line and what is wrong with it */
  parse(): ParsedRecord | null;
  /** Called instead of `parse` outside `--lines`, for an entry that may decide how later ones are read. */
  skip?(): void;
}

/** Finds the records of one file. */
export type Reader = (source: string, text: AsyncIterable<Buffer>) => AsyncIterable<UnparsedRecord>;

export interface ReaderOptions {
  /** The longest text of one record. */
  readonly maxRecordBytes: number;
  readonly encodes: boolean;
  readonly timestamps: InputFormat["timestamps"];
  /** Tells the user of a problem, unless one of this kind was reported before. */
  readonly warnOnce: (kind: string, text: string | Advice) => void;
}

export interface InputRecord {
  /** The line where the record begins, from 1. Line numbers continue from one file to the next. */
  readonly line: number;
  /** See {@link UnparsedRecord.sharesLine}. */
  readonly sharesLine: boolean;
  readonly record: OutgoingRecord;
  /** See {@link ParsedRecord.isExported}. */
  readonly isExported?: boolean;
  /** Only if the format `encodes`. `place` is the source and its line, for error messages. */
  readonly origin?: { readonly place: string; readonly notation: ParsedRecord["notation"]; readonly numbers?: CellNumbers | undefined };
}

/** Reads the records of the sources, one after the other, until the signal aborts. Without sources it reads standard input.
 * @param onWarning called once for each kind of problem, such as a line that is not UTF-8 or a timestamp in seconds */
export async function* inputRecords(
  files: readonly Source[],
  format: InputFormat,
  signal: AbortSignal,
  onWarning: (text: string) => void,
  wording: Wording = commandLineWording,
): AsyncIterable<InputRecord> {
  const warn = (text: string | Advice): void => onWarning(worded(text, wording));
  const sources = files.length > 0 ? files : [STANDARD_INPUT];
  const columns = new NumberColumns(format.csv.decimal);
  const write = format.format === "csv" ? await cellWriterOf(sources, format, signal, columns) : asStrings;
  if (format.csv.numbers === true && !signal.aborted) columns.warnings.forEach((warning) => warn(warning));
  const read = await readerOf(format, warn, write);
  // Each source continues the line numbers from the last entry of the source before it.
  let linesBefore = 0;
  reading: for (const source of sources) {
    let line = linesBefore;
    const meter = new Meter(format);
    for await (const entry of read(nameOf(source), meter.measure(readText(source, format, signal)))) {
      if (meter.countEntry()) await meter.pause();
      if (signal.aborted) return;
      line = linesBefore + entry.line;
      if (format.lines.isPast(line)) break reading;
      const isWanted = format.lines.has(line);
      if (!isWanted) entry.skip?.();
      const parsed = isWanted ? entry.parse() : null;
      if (parsed === null) continue;
      const input = {
        line,
        sharesLine: entry.sharesLine === true,
        isExported: parsed.isExported === true,
        record: toOutgoingRecord(parsed, format, source, entry),
      };
      if (format.encodes !== true) yield input;
      else
        yield {
          origin: {
            place: entry.place?.() ?? `${nameOf(source)}, line ${entry.line}`,
            notation: format.format === "csv" ? CSV_NOTATION : parsed.notation,
            numbers: parsed.numbers,
          },
          ...input,
        };
    }
    linesBefore = line;
  }
  const { names } = columns;
  const named = names.slice(0, HINTED_COLUMNS_MAX).map((name) => `"${name}"`);
  const others = names.length > named.length ? ` and ${names.length - named.length} more` : "";
  if (format.csv.numbers === undefined && format.encodes !== true && names.length > 0 && !signal.aborted)
    warn(
      advice`Hint: ${names.length === 1 ? "column" : "columns"} ${named.join(", ")}${others} ${names.length === 1 ? "has" : "have"} only numbers, which were stored as strings, such as "1"; ${option("numbers")} stores them as numbers, and ${option("no-numbers")} suppresses this hint\n`,
    );
}

/** Chooses how CSV cells become JSON, after a first pass over the input if that is needed or helps.
 * @throws InputError if numeric columns are to be detected in a source that can be read only once, or are ambiguous */
async function cellWriterOf(
  sources: readonly Source[],
  format: InputFormat,
  signal: AbortSignal,
  columns: NumberColumns,
): Promise<CellWriter> {
  const { numbers, decimal } = format.csv;
  if (typeof numbers === "object") {
    const named = new Set(numbers);
    return observing(
      columns,
      asNumbers(columns, (column) => named.has(column)),
    );
  }
  if (numbers !== true && format.encodes !== true) return numbers === undefined ? observing(columns, asStrings) : asStrings;
  const readableOnce = sources[(await Promise.all(sources.map(isRereadable))).indexOf(false)];
  if (numbers !== true && (readableOnce !== undefined || decimal !== undefined)) return observing(columns, forSchema(columns));
  if (readableOnce !== undefined)
    throw new InputError(
      advice`${option("numbers")} reads its input twice, to find the columns that have only numbers, and ${nameOf(readableOnce)} can be read only once; save it as a file, and name that with ${option("file")}`,
    );
  await findNumbers(sources, format, signal, columns);
  if (numbers !== true) return forSchema(columns);
  if (!signal.aborted) columns.requireKnownMarks();
  return asNumbers(columns, (column) => columns.hasOnlyNumbers(column));
}

/**
 * First pass over CSV input: finds the columns that contain only numbers. Rows outside `--lines` count too, so that a later command that
 * sends those rows gives their columns the same types.
 */
async function findNumbers(sources: readonly Source[], format: InputFormat, signal: AbortSignal, columns: NumberColumns): Promise<void> {
  const read = await readerOf(format, () => {}, observing(columns, asStrings));
  for (const source of sources) {
    const forFirstPass = typeof source === "string" || source.reopen === undefined ? source : { ...source, bytes: source.reopen() };
    const meter = new Meter(format);
    for await (const entry of read(nameOf(source), meter.measure(readText(forFirstPass, format, signal)))) {
      if (meter.countEntry()) await meter.pause();
      try {
        // Parsing passes each cell to `columns.observe`.
        entry.parse();
      } catch (error) {
        // The second pass reports a malformed row, if the row is within `--lines`.
        if (!(error instanceof InputError)) throw error;
      }
    }
  }
}

async function readerOf(format: InputFormat, warn: (text: string | Advice) => void, writeCells: CellWriter): Promise<Reader> {
  const warned = new Set<string>();
  const options: ReaderOptions = {
    maxRecordBytes: Math.min(format.guard?.maxRecordBytes ?? MAX_LINE_BYTES, MAX_LINE_BYTES),
    encodes: format.encodes === true,
    timestamps: format.timestamps,
    warnOnce: (kind, text) => {
      if (!warned.has(kind)) warn(text);
      warned.add(kind);
    },
  };
  if (format.format === "json" || format.format === "json-records" || format.format === "json-values")
    return (await import("./json-input.ts")).jsonReader(format.format, options);
  if (format.format === "csv") return (await import("./csv-input.ts")).csvReader(format.csv, warn, writeCells, options.maxRecordBytes);
  return lineReader(format, options);
}

/** Builds the record to send, adding the headers and the default partition that `format` sets for all records. */
function toOutgoingRecord(own: ParsedRecord, format: InputFormat, source: Source, { line }: UnparsedRecord): OutgoingRecord {
  const headers = [...format.headers, ...(own.headers ?? [])];
  if (headers.length > limits.recordHeaders)
    throw new InputError(
      `${nameOf(source)}, line ${line} has ${headers.length} headers, including those for all records; at most ${limits.recordHeaders} are allowed`,
    );
  const ownPartition = format.repartition === true ? undefined : own.partition;
  const partition = format.partition ?? ownPartition;
  if (ownPartition !== undefined && ownPartition !== partition)
    throw new InputError(
      advice`${option("partition", partition)} has no effect on ${nameOf(source)}, line ${line}, which names partition ${ownPartition}; leave out the option, or add ${option("repartition")}`,
    );
  const record: { -readonly [Field in keyof OutgoingRecord]: OutgoingRecord[Field] } = { value: own.value };
  if (own.key !== undefined) record.key = own.key;
  if (own.timestamp !== undefined && format.timestamps !== "now") record.timestamp = own.timestamp;
  if (own.deliverAt !== undefined) record.deliverAt = own.deliverAt;
  if (headers.length > 0) record.headers = headers;
  if (partition !== undefined) record.partition = partition;
  return record;
}
