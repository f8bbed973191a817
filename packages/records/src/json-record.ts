// A whole record as a JSON object: {"key": …, "value": …, "headers": …}. All functions take valid JSON.

import { limits } from "@ottla/protocol";
import type { UnionBranches } from "@ottla/schemas";
import { InputError } from "./errors.ts";
import type { Notation, ParsedRecord, ReaderOptions } from "./input.ts";
import { inOneLine, jsonParts, jsonString, jsonTypeOf } from "./json-parts.ts";
import { isJson } from "./json-syntax.ts";
import { parseToolExport, toolExportOf } from "./tool-exports.ts";
import { type Advice, advice, option } from "./advice.ts";

/** All fields that a record may have. */
const recordFields = new Set([
  "value",
  "key",
  "headers",
  "partition",
  "timestamp",
  "topic",
  "offset",
  "leaderEpoch",
  "deliverAt",
  "valueText",
]);
/** Fields that only the output of Ottla has. */
const schemaFields = new Set(["keySchema", "valueSchema", "keyError", "valueError", "capturedSchema"]);

export const jsonValuesHint = advice`To store each object itself as a value, use ${option("format", "json-values")}`;
/** As seconds these are the years 2001 to 2286; as milliseconds, the first months of 1970. */
const LIKELY_SECONDS = { from: 1e9, until: 1e10 };
const MAX_SHOWN_BYTES = 100;

type Content = string | Uint8Array | null;

/** Whether an object has the fields of our export format, which name the topic and the offset of a record. */
export function isExported(fields: ReadonlyMap<string, Buffer>): boolean {
  return fields.has("topic") && fields.has("offset") && fields.has("value") && (fields.has("partition") || fields.has("timestamp"));
}

/** Returns a function that parses a record, or throws an InputError that names `place` and what is wrong. It returns null for a schema
 * that `ottla capture` has saved. The function's `isGuessed` is true if the input is read as records only because its first
 * object looked like one. */
export function jsonRecordParser({
  warnOnce,
  encodes,
}: ReaderOptions): (json: Buffer, place: string, isGuessed: boolean) => ParsedRecord | null {
  return (json, place, isGuessed) => {
    const { fields, unknown } = fieldsOf(json);
    // This spares the records of our own export a second pass.
    const mayBeFromTool = fields.has("offset") && (unknown !== null || [...fields.keys()].at(-1) === "offset" || hasHeaderObjects(fields));
    const exported = mayBeFromTool ? toolExportOf(json) : null;
    if (exported !== null) return parseToolExport(exported, place, encodes);
    const value = fields.get("value");
    if (value === undefined && fields.has("capturedSchema")) return null;
    if (value === undefined)
      throw new InputError(
        advice`${place} has no "value"; every record is {"value": …, "key": …, "headers": [["name", "value"]], "partition": …, "timestamp": …}. ${jsonValuesHint}`,
      );
    if (unknown !== null)
      throw new InputError(
        advice`${place} has an unknown field ${shown(JSON.stringify(unknown))}; the known fields are ${[...recordFields].join(", ")}. ${jsonValuesHint}`,
      );
    const dropped = isGuessed && !isExported(fields) ? ["topic", "offset"].find((name) => fields.has(name)) : undefined;
    if (dropped !== undefined)
      throw new InputError(
        advice`${place} is read as a record, which would not store its "${dropped}"; ${option("format", "json-records")} ignores that field. ${jsonValuesHint}`,
      );
    const labeled = (["key", "value"] as const).find((part) => fields.has(`${part}Schema`));
    if (labeled !== undefined && !encodes)
      throw new InputError(
        advice`${place} has "${labeled}Schema", so it was decoded by a schema; add ${option("encode")} to encode it again`,
      );
    const contentOf = (part: "key" | "value", field: Buffer): Content =>
      fields.has(`${part}Schema`) ? field.toString() : asContent(field, `${place}: "${part}"`);
    const record: ParsedRecord = { value: originalText(value, fields.get("valueText")) ?? contentOf("value", value) };
    if (encodes) record.notation = { key: notationOf("key", fields, place), value: notationOf("value", fields, place) };
    for (const [name, field] of fields) {
      if (name === "key") record.key = contentOf("key", field);
      else if (name === "headers") record.headers = asHeaders(field, place);
      else if (name === "partition") record.partition = asWholeNumber(name, field, 0, place);
      // In Kafka, -1 stands for a record without a timestamp.
      else if (name === "timestamp") record.timestamp = asWholeNumber(name, field, -1, place);
      else if (name === "deliverAt") record.deliverAt = asWholeNumber(name, field, 0, place);
    }
    // An exported record says where it was stored, and is copied as it is.
    record.isExported = isExported(fields);
    if (record.isExported) return record;
    if (isLikelySeconds(record.timestamp))
      warnOnce("timestamp", secondsHint(place, "timestamp", record.timestamp, "the record counts as decades old"));
    if (isLikelySeconds(record.deliverAt))
      warnOnce("deliverAt", secondsHint(place, "deliverAt", record.deliverAt, "the record is delivered immediately"));
    return record;
  };
}

/**
 * The known fields of an object, and the name of its first unknown one. Of members with the same name the last one counts, as for
 * `JSON.parse`.
 */
export function fieldsOf(json: Buffer): { fields: Map<string, Buffer>; unknown: string | null } {
  const fields = new Map<string, Buffer>();
  let unknown: string | null = null;
  for (const { name, json: field } of jsonParts(json)) {
    if (name === null) break;
    if (recordFields.has(name) || schemaFields.has(name)) fields.set(name, field);
    else unknown ??= name;
  }
  return { fields, unknown };
}

function hasHeaderObjects(fields: ReadonlyMap<string, Buffer>): boolean {
  return fields.get("headers")?.includes('"key"') === true;
}

function notationOf(part: "key" | "value", fields: ReadonlyMap<string, Buffer>, place: string): Notation {
  const [content, label] = [fields.get(part), fields.get(`${part}Schema`)];
  if (label !== undefined) {
    const { id, name, branches }: { id?: unknown; name?: unknown; branches?: UnionBranches } = JSON.parse(label.toString()) ?? {};
    const isId = typeof id === "number" && Number.isInteger(id) && id > 0;
    if (!isId && !(typeof id === "string" && /^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/.test(id)))
      throw new InputError(`${place}: "${part}Schema" is ${shown(label)}; expected an object with the id of a schema, such as {"id":1}`);
    return { id, name: typeof name === "string" ? name : null, ...(branches !== undefined && { branches }) };
  }
  if (fields.has(`${part}Error`)) return "bytes";
  return content !== undefined && jsonTypeOf(content) === "string" ? "string" : "text";
}

/** The text in `valueText`; null if there is none, or if somebody has edited `value` since the export. */
function originalText(value: Buffer, valueText: Buffer | undefined): string | null {
  if (valueText === undefined || jsonTypeOf(valueText) !== "string") return null;
  const text = jsonString(valueText);
  return isJson(Buffer.from(text)) && inOneLine(text.trim()) === value.toString() ? text : null;
}

export function isLikelySeconds(time: number | undefined): time is number {
  return time !== undefined && time >= LIKELY_SECONDS.from && time < LIKELY_SECONDS.until;
}

function secondsHint(place: string, name: string, time: number, consequence: string): Advice {
  return advice`Warning: ${place}: "${name}" is ${time}, which looks like seconds, but counts as milliseconds: that is ${new Date(time).toISOString()}, so ${consequence}. Multiply it by 1000. ${jsonValuesHint}\n`;
}

/** Strings become their text and `{ "base64": … }` becomes bytes; any other value is stored as the JSON that was written. */
function asContent(json: Buffer, what: string): Content {
  const type = jsonTypeOf(json);
  if (type === "null") return null;
  if (type === "string") {
    const text = jsonString(json);
    if (/\p{Surrogate}/u.test(text))
      throw new InputError(`${what} has half of a surrogate pair (\\ud800 to \\udfff), which UTF-8 cannot express; write both halves`);
    return text;
  }
  const encoded = type === "object" ? base64MemberOf(json) : null;
  if (encoded === null) return json.toString();
  const base64 = jsonString(encoded);
  // Accepts the alphabets of base64 and base64url, with or without padding.
  if (!/^[\w+/-]*={0,2}$/.test(base64))
    throw new InputError(`${what} is not base64: ${shown(encoded)}; to store this JSON itself, write it as a string`);
  return Buffer.from(base64, "base64");
}

/** The string in `{"base64":"…"}`; null for any other object. */
function base64MemberOf(object: Buffer): Buffer | null {
  let encoded: Buffer | null = null;
  for (const { name, json } of jsonParts(object)) {
    if (name !== "base64") return null;
    encoded = json;
  }
  return encoded !== null && jsonTypeOf(encoded) === "string" ? encoded : null;
}

function asWholeNumber(name: string, json: Buffer, min: number, place: string): number {
  const value = jsonTypeOf(json) === "number" ? Number(json.toString()) : Number.NaN;
  if (Number.isSafeInteger(value) && value >= min) return value;
  const unit = name === "partition" ? "" : ", in milliseconds since 1970";
  throw new InputError(`${place}: "${name}" is ${shown(json)}; expected a whole number from ${min} upwards${unit}`);
}

/** Header names may repeat, and their order matters. */
function asHeaders(json: Buffer, place: string): (readonly [string, Content])[] {
  const type = jsonTypeOf(json);
  if (type !== "object" && type !== "list")
    throw new InputError(`${place}: "headers" is ${shown(json)}; expected {"name": value} or a list of [name, value]`);
  const headers: (readonly [string, Content])[] = [];
  for (const part of jsonParts(json)) {
    if (headers.length === limits.recordHeaders)
      throw new InputError(`${place} has more than ${limits.recordHeaders} headers; put that much data into the value`);
    const [name, value] = part.name === null ? asPair(part.json, place) : [part.name, part.json];
    headers.push([name, asContent(value, `${place}: header "${name}"`)]);
  }
  return headers;
}

function asPair(json: Buffer, place: string): readonly [name: string, value: Buffer] {
  const [name, value, more] = jsonTypeOf(json) === "list" ? jsonParts(json) : [];
  if (name === undefined || value === undefined || more !== undefined || jsonTypeOf(name.json) !== "string")
    throw new InputError(`${place}: header ${shown(json)} is not a [name, value] pair`);
  return [jsonString(name.json), value.json];
}

/** The beginning of JSON, in one line, for a message. */
export function shown(json: Buffer | string): string {
  const beginning = typeof json === "string" ? json.slice(0, MAX_SHOWN_BYTES) : json.toString("utf8", 0, MAX_SHOWN_BYTES);
  return `${beginning.replaceAll(/\s+/g, " ")}${json.length > MAX_SHOWN_BYTES ? "…" : ""}`;
}
