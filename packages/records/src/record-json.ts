import { isUtf8 } from "node:buffer";
import type { ConsumerRecord } from "@ottla/client";
import { asBuffer } from "./as-buffer.ts";
import { inOneLine } from "./json-parts.ts";

/** Formats a record as one line of JSON. A JSON value is embedded verbatim, which preserves numbers that JavaScript would round. Other text becomes a string,
 * and binary data becomes `{"base64": …}`. Producing the line with `format=json` gives the same record.
 * @param isExact whether a JSON value with line breaks or surrounding spaces is written as a string, so that it round-trips byte for byte; otherwise it is
 * collapsed to one line */
export function recordJson({ topic, partition, offset, timestamp, key, value, headers }: ConsumerRecord, isExact = false): string {
  const place = `"topic":${JSON.stringify(topic)},"partition":${partition},"offset":${offset},"timestamp":${timestamp}`;
  const pairs = headers.map((header) => `[${JSON.stringify(header.key)},${stringOrBase64(header.value)}]`);
  const valueJson = embeddedJson(value, isExact) ?? stringOrBase64(value);
  return `{${place},"key":${stringOrBase64(key)},"value":${valueJson}${pairs.length === 0 ? "" : `,"headers":[${pairs.join(",")}]`}}`;
}

/** The bytes as one line of JSON to embed. Null if they are not JSON, or are a JSON string or null, which would be read back as different bytes. */
function embeddedJson(bytes: Uint8Array | null, isExact: boolean): string | null {
  if (bytes === null || !isUtf8(bytes)) return null;
  const written = asBuffer(bytes).toString();
  // The first character of a number, an object, an array, true or false.
  if (!/^\s*[-\d{[tf]/.test(written)) return null;
  try {
    const parsed: unknown = JSON.parse(written);
    // An object such as {"base64":"…"} would be read back as bytes.
    if (typeof parsed === "object" && parsed !== null && "base64" in parsed) return null;
  } catch {
    return null;
  }
  const line = inOneLine(written.trim());
  return isExact && line !== written ? null : line;
}

function stringOrBase64(bytes: Uint8Array | null): string {
  if (bytes === null) return "null";
  return JSON.stringify(isUtf8(bytes) ? asBuffer(bytes).toString() : { base64: asBuffer(bytes).toString("base64") });
}
