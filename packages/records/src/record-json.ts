import { isUtf8 } from "node:buffer";
import { StringDecoder } from "node:string_decoder";
import { asBuffer } from "@ottla/host";
import type { DecodedPart, DecodedRecord, SchemaLabel } from "./decoded-record.ts";
import { compactJson, jsonMember, jsonTypeOf, skipSpace } from "./json-parts.ts";
import { isJson, isJsonSpace } from "./json-syntax.ts";

/** Longer fields are converted in slices: escapes make text up to six times as long, and one field can have many megabytes. */
const SLICE_BYTES = 128 << 10;
const BASE64 = Buffer.from("base64");
const ASCII_ESCAPE = Buffer.from("\\u00");
/** The JSON text of each schema label. A label with union branches belongs to a single record, and is not cached. */
const labelTexts = new WeakMap<SchemaLabel, string>();

/** A short text, or the slices of a long one. */
type Text = string | Generator<string>;

/**
 * Formats a record as one line of JSON. A JSON value is embedded verbatim, which preserves numbers that JavaScript would round. Other text
 * becomes a string, and binary data becomes `{"base64": …}`. Producing the line with `format=json` gives the same record. What a schema
 * has decoded is always embedded.
 * @param options.exact what becomes of a JSON value with line breaks or surrounding spaces, which a line cannot embed. If true, it is
 * written as a string. Otherwise `value` has it without them, and `valueText` has the stored text
 */
export function recordJson(record: DecodedRecord, { exact = false }: { exact?: boolean } = {}): string {
  return [...recordJsonPieces(record, exact ? "if-exact" : "always")].join("");
}

/** The text of {@link recordJson} in pieces of under two megabytes, however large the record is.
 * @param embed when a JSON value is embedded, and not written as a string */
export function recordJsonPieces(
  { topic, partition, offset, timestamp, key, value, headers, decoded }: DecodedRecord,
  embed: "always" | "if-exact" | "never" = "always",
): Iterable<string> {
  const labels = decoded === undefined ? "" : `${label("key", decoded.key)}${label("value", decoded.value)}`;
  const [keyJson, valueJson] = [decoded?.key?.json, decoded?.value?.json];
  const mayEmbed = valueJson === undefined && embed !== "never" && value !== null;
  const line = mayEmbed && isEmbeddable(asBuffer(value)) ? compactJson(trim(asBuffer(value))) : null;
  const lacksSpace = line !== null && line.length !== value?.length;
  const shownJson = valueJson ?? (lacksSpace && embed === "if-exact" ? null : line);
  const members = [
    `{"topic":${JSON.stringify(topic)},"partition":${partition},"offset":${offset},"timestamp":${timestamp}${labels}`,
    // Readers that cut the value out of the line expect `key`, `value` and `headers` to be the last members.
    lacksSpace && embed === "always" ? field(',"valueText":', value) : "",
    keyJson === undefined ? field(',"key":', key) : embedded(',"key":', keyJson),
    shownJson === null ? field(',"value":', value) : embedded(',"value":', shownJson),
  ];
  // Most records are one piece, for which a generator would cost more than the formatting.
  const isOnePiece = Array.isArray(headers) && headers.length === 0 && members.every((text) => typeof text === "string");
  return isOnePiece ? [`${members[0]}${members[1]}${members[2]}${members[3]}}`] : withHeaders(members, headers);
}

function* withHeaders(members: readonly Text[], headers: DecodedRecord["headers"]): Generator<string> {
  for (const text of members) if (text !== "") yield* piecesOf(text);
  let hasHeaders = false;
  for (const header of headers) {
    yield hasHeaders ? "],[" : ',"headers":[[';
    hasHeaders = true;
    yield* piecesOf(header.key.length <= SLICE_BYTES ? JSON.stringify(header.key) : field("", Buffer.from(header.key)));
    yield* piecesOf(field(",", header.value));
  }
  yield hasHeaders ? "]]}" : "}";
}

function piecesOf(text: Text): Iterable<string> {
  return typeof text === "string" ? [text] : text;
}

function label(part: "key" | "value", decoded: DecodedPart | null): string {
  if (decoded === null) return "";
  if (decoded.json === undefined) return `,"${part}Error":${JSON.stringify(decoded.error)}`;
  const { schema } = decoded;
  const text = labelTexts.get(schema) ?? JSON.stringify(schema);
  if (schema.branches === undefined) labelTexts.set(schema, text);
  return `,"${part}Schema":${text}`;
}

function embedded(prefix: string, json: Buffer): Text {
  return json.length <= SLICE_BYTES ? `${prefix}${json.toString()}` : slices(prefix, json, "utf8", (text) => text, "");
}

/** Whether the bytes are JSON that is read back as the same bytes. A string, null and an object such as `{"base64":"…"}` are not. */
function isEmbeddable(bytes: Buffer): boolean {
  if (!isJson(bytes) || !isUtf8(bytes)) return false;
  const type = jsonTypeOf(bytes);
  if (type !== "object") return type !== "string" && type !== "null";
  // The search is much faster than finding the member, whose name may also be written with escapes.
  return !(bytes.includes(BASE64) || bytes.includes(ASCII_ESCAPE)) || jsonMember(bytes, BASE64) === undefined;
}

function trim(json: Buffer): Buffer {
  const start = skipSpace(json, 0);
  let end = json.length;
  while (isJsonSpace(json[end - 1])) end--;
  return end - start === json.length ? json : json.subarray(start, end);
}

/** The prefix, and then the content as null, a string or `{"base64": …}`. */
function field(prefix: string, content: Uint8Array | null): Text {
  if (content === null) return `${prefix}null`;
  const bytes = asBuffer(content);
  if (!isUtf8(bytes)) return slices(`${prefix}{"base64":"`, bytes, "base64", (text) => text, '"}');
  if (bytes.length <= SLICE_BYTES) return `${prefix}${JSON.stringify(bytes.toString())}`;
  return slices(`${prefix}"`, bytes, "utf8", (text) => JSON.stringify(text).slice(1, -1), '"');
}

function* slices(
  prefix: string,
  bytes: Buffer,
  encoding: "utf8" | "base64",
  escape: (text: string) => string,
  suffix: string,
): Generator<string> {
  // The decoder holds back a character that spans two slices.
  const decoder = new StringDecoder(encoding);
  yield prefix;
  for (let at = 0; at < bytes.length; at += SLICE_BYTES) yield escape(decoder.write(bytes.subarray(at, at + SLICE_BYTES)));
  yield `${decoder.end()}${suffix}`;
}
