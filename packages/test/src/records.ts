import type { OutgoingRecord } from "@ottla/client";
import type { PlainRecord } from "@ottla/testbed";

/** A record that a test sends. */
export interface RecordToSend {
  /** Text, bytes, or an object or list, which is written as JSON; null deletes the key of a compacted topic. */
  readonly value: string | Uint8Array | object | null;
  readonly key?: string | Uint8Array | null;
  readonly headers?: Readonly<Record<string, string | Uint8Array>>;
  readonly partition?: number;
  /** Milliseconds since the Unix epoch; now by default. */
  readonly timestamp?: number;
  /** Share groups get the record only at this time, in milliseconds since the Unix epoch. */
  readonly deliverAt?: number;
}

/** A record that a test reads. */
export interface ReceivedRecord<V = unknown> {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  /** Milliseconds since the Unix epoch. */
  readonly timestamp: number;
  /** The key as text. */
  readonly key: string | null;
  /** The parsed value if it is a JSON object or array; a string for other text; a Buffer for bytes that are not UTF-8. */
  readonly value: V;
  /** The headers as text. If a name occurs twice, the last value is used. */
  readonly headers: Readonly<Record<string, string>>;
}

export function toOutgoingRecord({ value, ...record }: RecordToSend): OutgoingRecord {
  const isPlain = value === null || typeof value === "string" || ArrayBuffer.isView(value);
  return { ...record, value: isPlain ? (value as string | Uint8Array | null) : JSON.stringify(value) };
}

export function toReceivedRecord<V>({ key, value, headers, ...metadata }: PlainRecord): ReceivedRecord<V> {
  return {
    ...metadata,
    key: textOf(key),
    value: decodeValue(value) as V,
    headers: Object.fromEntries(headers.map(([name, content]) => [name, textOf(content) ?? ""])),
  };
}

function decodeValue(bytes: Uint8Array | null): unknown {
  const text = textOf(bytes);
  if (bytes === null || text === null) return null;
  // Bytes that are not valid UTF-8 do not survive the round trip through a string.
  if (!Buffer.from(text).equals(bytes)) return Buffer.from(bytes);
  if (!/^\s*[{[]/.test(text)) return text;
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

function textOf(bytes: Uint8Array | null): string | null {
  return bytes === null ? null : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString();
}
