import { type Header, limits } from "@ottla/protocol";
import { utf8Bytes } from "./codec.ts";

/** The headers of a record: a plain object, or a list in which keys may repeat, such as the `headers` of a consumed record. */
export type HeadersInput =
  | readonly (readonly [key: string, value: string | Uint8Array | null])[]
  | readonly { readonly key: string; readonly value: string | Uint8Array | null }[]
  | Readonly<Record<string, string | Uint8Array | null>>;

const NO_HEADERS: Header[] = [];

/** Converts a caller's headers to the form that is written into a batch.
 * @throws TypeError for a key or value of the wrong type */
export function toHeaders(input: HeadersInput): Header[] {
  const entries = Array.isArray(input) ? input : Object.entries(input);
  if (entries.length === 0) return NO_HEADERS;
  return entries.map((entry) => (Array.isArray(entry) ? toHeader(entry[0], entry[1]) : toHeader(entry?.key, entry?.value)));
}

function toHeader(key: unknown, value: unknown): Header {
  if (typeof key !== "string") throw new TypeError(`the key of a header must be text, not ${typeof key}`);
  if (typeof value === "string") return { key, value: utf8Bytes(value) };
  if (value === null || value instanceof Uint8Array) return { key, value };
  const fix = Array.isArray(value) ? `; to repeat a header, give a list of pairs: [["${key}", "a"], ["${key}", "b"]]` : "";
  throw new TypeError(`the value of header "${key}" must be text, bytes or null, not ${typeof value}${fix}`);
}

/** Appends headers, and removes the former ones with their names. Changes nothing if brokers would reject so many headers. */
export function replaceHeaders(headers: readonly Header[], added: readonly Header[]): readonly Header[] {
  if (headers.length === 0) return added;
  const replaced = [...headers.filter(({ key }) => !added.some((header) => header.key === key)), ...added];
  return replaced.length > limits.recordHeaders ? headers : replaced;
}
