import type { Header } from "@ottla/protocol";
import { utf8Bytes } from "./codec.ts";

/** The headers of a record: a list of pairs, in which keys may repeat, or a plain object. */
export type HeadersInput =
  | readonly (readonly [key: string, value: string | Uint8Array | null])[]
  | Readonly<Record<string, string | Uint8Array | null>>;

const NO_HEADERS: Header[] = [];

/** Converts a caller's headers to the form that is written into a batch.
 * @throws TypeError for a key or value of the wrong type */
export function toHeaders(input: HeadersInput): Header[] {
  const pairs = Array.isArray(input) ? input : Object.entries(input);
  if (pairs.length === 0) return NO_HEADERS;
  return pairs.map(([key, value]: readonly [unknown, unknown]) => {
    if (typeof key !== "string") throw new TypeError(`the key of a header must be text, not ${typeof key}`);
    if (typeof value === "string") return { key, value: utf8Bytes(value) };
    if (value === null || value instanceof Uint8Array) return { key, value };
    throw new TypeError(`the value of header "${key}" must be text, bytes or null, not ${typeof value}`);
  });
}
