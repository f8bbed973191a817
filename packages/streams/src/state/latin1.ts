import { asBuffer } from "@ottla/host";
import type { Codec } from "@ottla/client";
import { encoded } from "@ottla/client/internal";

/** Up to this length, a loop detects non-ASCII characters faster than a regular expression. */
const SHORT_TEXT = 128;
const NOT_ASCII = /[^\0-\x7f]/;
/** V8 copies substrings of up to 12 characters. A longer one refers to the whole string and keeps that in memory. */
const MAX_COPIED_LENGTH = 12;

/** Converts bytes to a latin1 string, one character for each byte, which can serve as a Map key or be embedded in JSON. */
export function toLatin1(bytes: Uint8Array): string {
  return asBuffer(bytes).toString("latin1");
}

/** The inverse of {@link toLatin1}. */
export function fromLatin1(text: string): Uint8Array {
  return Buffer.from(text, "latin1");
}

/**
 * A codec's `encode`, optionally with a `latin1` shortcut that returns the encoded bytes as a string (see {@link toLatin1}) without
 * allocating them.
 */
interface Encode<T> {
  (value: T): Uint8Array;
  readonly latin1?: (value: T) => string;
}

/**
 * Creates an `encode` from a function that returns the encoded bytes as a latin1 string. Keys are looked up by that string, so lookups
 * allocate no bytes.
 */
export function latin1Encoder<T>(latin1: (value: T) => string): (value: T) => Uint8Array {
  return Object.assign((value: T) => fromLatin1(latin1(value)), { latin1 }) satisfies Encode<T>;
}

/** Encodes a value and returns the bytes as a latin1 string. For a string that is retained, such as a Map key, use {@link retainedText}. */
export function encodedText<T>(codec: Codec<T>, value: T): string {
  const encode: Encode<T> | undefined = codec.encode;
  if (encode?.latin1 !== undefined) return encode.latin1(value);
  const written = encoded(codec, value);
  if (typeof written !== "string") return toLatin1(written);
  return isAscii(written) ? written : toLatin1(Buffer.from(written));
}

/**
 * As {@link encodedText}, for a string that is retained. If the codec returns its input unchanged, the string is copied: it may be a slice,
 * such as `line.split(",")[0]`, which would keep the whole line in memory.
 */
export function retainedText<T>(codec: Codec<T>, value: T): string {
  const text = encodedText(codec, value);
  return text === value && text.length > MAX_COPIED_LENGTH ? toLatin1(fromLatin1(text)) : text;
}

/** Whether each character of the text is one byte in UTF-8. */
function isAscii(text: string): boolean {
  if (text.length > SHORT_TEXT) return !NOT_ASCII.test(text);
  for (let at = 0; at < text.length; at++) if (text.charCodeAt(at) > 127) return false;
  return true;
}
