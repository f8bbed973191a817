// Reads and parses the records that the console gets from the HTTP API.
import { request } from "../api.ts";
import { membersOf } from "./json-text.ts";

/** A key or a value: text, null, or binary data in base64. */
export type RecordContent = string | null | { readonly base64: string };

/** The schema that has decoded a key or value, or that is to encode it. */
export interface SchemaLabel {
  readonly id: number | string;
  readonly type: string;
  /** The Avro record or Protobuf message. */
  readonly name: string | null;
  readonly subject?: string;
  readonly version?: number;
  /** The branches of Avro unions that the JSON does not show. Encoding needs them back. */
  readonly branches?: unknown;
}

/** A record as the HTTP API shows it. */
export interface DisplayRecord {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: number;
  readonly key: RecordContent;
  readonly headers?: readonly (readonly [string, RecordContent])[];
  /** The value as it was written: JSON, text, or binary data in base64, as `valueKind` says. Null for a tombstone. */
  readonly value: string | null;
  readonly valueKind: "json" | "text" | "bytes" | "none";
  /** If a key or value has a schema, it is the JSON that the schema has decoded, and not what is stored. */
  readonly keySchema?: SchemaLabel;
  readonly valueSchema?: SchemaLabel;
  /** Why a key or value that names a schema could not be decoded. */
  readonly keyError?: string;
  readonly valueError?: string;
  /** The record as the node sent it: a line of JSON. */
  readonly line: string;
}

/** A line of the HTTP API. `valueText` is the stored text of a JSON value whose whitespace `value` lacks. */
type RecordLine = Omit<DisplayRecord, "key" | "value" | "valueKind" | "line"> & { readonly valueText?: string };

/** The maximum number of records in the list. More would be slow to render, and too many to read. */
export const SHOWN_MAX = 500;

/** Parses one line of the HTTP API. JSON in the key or value stays text, because JSON.parse would round its long numbers. */
export function parseLine(line: string): DisplayRecord {
  const members = new Map(membersOf(line));
  const [keyJson = "null", json = "null"] = [members.get("key"), members.get("value")];
  const others = [...members].flatMap(([name, text]) => (name === "key" || name === "value" ? [] : [[name, JSON.parse(text)]]));
  const { valueText, ...rest } = Object.fromEntries(others) as RecordLine;
  const record = { ...rest, line, key: rest.keySchema === undefined ? (JSON.parse(keyJson) as RecordContent) : keyJson };
  if (valueText !== undefined || rest.valueSchema !== undefined) return { ...record, value: valueText ?? json, valueKind: "json" };
  if (json === "null") return { ...record, value: null, valueKind: "none" };
  if (json.startsWith('"')) return { ...record, value: JSON.parse(json) as string, valueKind: "text" };
  if (json.startsWith('{"base64":')) return { ...record, value: (JSON.parse(json) as { base64: string }).base64, valueKind: "bytes" };
  return { ...record, value: json, valueKind: "json" };
}

/** Whether a value begins like a schema registry's wire format: a zero byte, then an id. A small 64-bit number would have the id 0. */
export function looksEncoded({ value, valueKind }: DisplayRecord): boolean {
  if (value === null || valueKind === "json") return false;
  const start = valueKind === "bytes" ? atob(value.slice(0, 8)) : value.slice(0, 6);
  return start.length === 6 && start.startsWith("\0\0") && start.slice(2, 5) !== "\0\0\0";
}

/** How much of the topic a search has read, in records. */
export interface SearchProgress {
  readonly searched: number;
  /** The total number of records to search. */
  readonly of: number;
}

/** A line that is not a record. */
export interface Report {
  readonly progress?: SearchProgress;
  /** Ends a page. */
  readonly page?: {
    readonly next: string | null;
    readonly previous: string | null;
    readonly warning?: string;
    readonly openTransaction?: string;
    readonly missedTombstones?: string;
  };
}

const REPORT = /^{"(?:progress|page)":/;
/** The most text that the records of the live view take together. */
const SHOWN_MAX_LENGTH = 8e6;

/** Streams the records of an HTTP response as they arrive.
 * @param posted makes the request a POST with this as JSON
 * @throws Error when the node refuses, or the connection breaks */
export async function* readRecords(
  address: string,
  signal: AbortSignal,
  onReport: (report: Report) => void = () => {},
  posted?: object,
): AsyncGenerator<DisplayRecord[]> {
  const post = posted && { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(posted) };
  const { body } = await request(address, { ...post, signal });
  if (body === null) return;
  const reader = body.getReader();
  const decoder = new TextDecoder();
  let rest = "";
  try {
    for (let part = await reader.read(); !part.done; part = await reader.read()) {
      const lines = (rest + decoder.decode(part.value, { stream: true })).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) if (REPORT.test(line)) onReport(JSON.parse(line) as Report);
      const records = lines.filter((line) => !REPORT.test(line)).map(parseLine);
      if (records.length > 0) yield records;
    }
  } finally {
    await reader.cancel().catch(() => {});
  }
}

/** As many of the newest records as the live view has room for, the newest first; ties by partition and offset. */
export function keepNewest(records: readonly DisplayRecord[]): DisplayRecord[] {
  const sorted = records.toSorted((a, b) => b.timestamp - a.timestamp || b.partition - a.partition || b.offset - a.offset);
  let length = 0;
  return sorted.slice(0, SHOWN_MAX).filter(({ line }, at) => (length += line.length) <= SHOWN_MAX_LENGTH || at === 0);
}
