import { isUtf8 } from "node:buffer";
import type { OutgoingRecord, Topic, WithoutTombstones } from "@ottla/client";
import type { PlainRecord } from "@ottla/testbed";
import { parseExactJson, stringifyExactJson } from "./exact-json.ts";

/** A record that a test sends. */
export interface RecordToSend {
  /** Text, bytes, or an object or list, which is written as JSON; null deletes the key of a compacted topic. */
  readonly value: string | Uint8Array | object | null;
  readonly key?: string | Uint8Array | null;
  readonly headers?: Readonly<Record<string, string | Uint8Array>>;
  readonly partition?: number;
  /** Milliseconds since the Unix epoch; now by default. */
  readonly timestamp?: number;
  /** Share groups get the record only at this time, as a Date or in milliseconds since the Unix epoch. */
  readonly deliverAt?: number | Date;
}

/** By which schemas of the cluster's registry records are validated and encoded. */
export interface EncodeOptions {
  /** Values by the latest schema of the subject `TOPIC-value`, and keys by that of `TOPIC-key` if it exists. */
  readonly encode?: boolean;
  /** Another schema for the values: a subject, `subject@version` or an id. */
  readonly valueSchema?: string | number;
  readonly keySchema?: string | number;
  /** The Protobuf message of the values; by default the first of the schema. */
  readonly valueMessage?: string;
  readonly keyMessage?: string;
  /** Puts the ids of the schemas into headers, not before the bytes. */
  readonly idsInHeaders?: boolean;
}

/** The schema that has decoded a key or value. */
export interface ReceivedSchema {
  /** A GUID if the record names the schema by that. */
  readonly id: number | string;
  readonly type: "AVRO" | "PROTOBUF" | "JSON";
  /** The full name of the record or message, or the title. */
  readonly name: string | null;
  readonly subject?: string;
  readonly version?: number;
}

/** A record that a test reads. */
export interface ReceivedRecord<V = unknown, K = string> {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  /** Milliseconds since the Unix epoch. */
  readonly timestamp: number;
  /** The key as text. Bytes that are not UTF-8 are given in hexadecimal, as "0xff00". */
  readonly key: K | null;
  /** The parsed value if it is a JSON object or array; a string for other text; a Buffer for bytes that are not UTF-8. */
  readonly value: V;
  /** The headers as text, like the key. If a name occurs twice, the last value is used. */
  readonly headers: Readonly<Record<string, string>>;
  /** With `decode`, if a schema has decoded the value. `value` is then its JSON form, with bigints for integers beyond 2^53. */
  readonly valueSchema?: ReceivedSchema;
  /** Likewise. `key` is then the JSON as text, or the string itself. */
  readonly keySchema?: ReceivedSchema;
  /** With `decode`: why a value that names a schema could not be decoded. */
  readonly valueError?: string;
  readonly keyError?: string;
}

/** A record of the typed topic `T`, whose codecs have decoded its key and value. */
export type TypedRecord<T> =
  T extends Topic<infer V, infer K, never, never> ? ReceivedRecord<T extends WithoutTombstones ? V : V | null, K> : never;

/** The client that sends the record runs in the brokers' thread, where nobody sees its warnings. */
export function warnOfIgnoredFields(record: object): void {
  for (const option of ["delay", "priority", "jobId"])
    if (Reflect.get(record, option) !== undefined)
      process.emitWarning(`send ignores ${option}: a record has value, key, headers, partition, timestamp and, to delay a job, deliverAt`, {
        type: "OttlaWarning",
      });
}

/** @param hasSchema whether the value is going to be encoded by a schema */
export function toOutgoingRecord({ value, ...record }: RecordToSend, hasSchema = false): OutgoingRecord {
  const isPlain = value === null || typeof value === "string" || ArrayBuffer.isView(value);
  return { ...record, value: isPlain ? (value as string | Uint8Array | null) : (hasSchema ? stringifyExactJson : JSON.stringify)(value) };
}

export function toReceivedRecord<V>({ key, value, headers, decoded, ...metadata }: PlainRecord): ReceivedRecord<V> {
  return {
    ...metadata,
    key: textOf(key),
    value: decodeValue(value) as V,
    headers: Object.fromEntries(headers.map(([name, content]) => [name, textOf(content) ?? ""])),
    ...(decoded?.key &&
      ("error" in decoded.key ? { keyError: decoded.key.error } : { key: keyText(decoded.key.json), keySchema: decoded.key.schema })),
    ...(decoded?.value &&
      ("error" in decoded.value
        ? { valueError: decoded.value.error }
        : { value: parseExactJson(decoded.value.json) as V, valueSchema: decoded.value.schema })),
  };
}

function keyText(json: string): string {
  return json.startsWith('"') ? JSON.parse(json) : json;
}

function decodeValue(bytes: Uint8Array | null): unknown {
  if (bytes === null) return null;
  if (!isUtf8(bytes)) return Buffer.from(bytes);
  const text = Buffer.from(bytes).toString();
  if (!/^\s*[{[]/.test(text)) return text;
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

function textOf(bytes: Uint8Array | null): string | null {
  if (bytes === null) return null;
  // Decoding would replace all invalid bytes by one character, and different keys would be equal.
  return isUtf8(bytes) ? Buffer.from(bytes).toString() : `0x${Buffer.from(bytes).toString("hex")}`;
}
