// Tells a whole record from a row of a plain file, whose fields may have the same names by chance.
import { jsonParts, jsonString, jsonTypeOf } from "./json-parts.ts";
import { fieldsOf, isExported, isLikelySeconds } from "./json-record.ts";
import { toolExportOf } from "./tool-exports.ts";

export type JsonShape =
  /** `exported`: as Ottla, kcat or rpk prints a record. */
  | { readonly kind: "exported" | "record" }
  /** `despite` names the field without which the object might be a record. */
  | { readonly kind: "value"; readonly despite?: string }
  /** The meaning of the object depends on whether `field` is data. */
  | { readonly kind: "ambiguous"; readonly field: "topic" | "timestamp" };

/** The numbers that are taken for a timestamp in milliseconds: the years 1973 to 5138. */
const LIKELY_MILLISECONDS = { from: 1e11, until: 1e14 };
/** Field names that suggest a record if the object also has a `value`, including likely misspellings. */
const RECORD_WORD = /^(?:key|headers?|deliver[_-]?at)$/i;
const TOPIC_NAME = /^[\w.-]+$/;

/**
 * Classifies a line of JSON. An object counts as a record only if it has a `value`, and storing it as a record would lose none of its
 * fields.
 */
export function shapeOf(json: Buffer): JsonShape {
  if (jsonTypeOf(json) !== "object") return { kind: "value" };
  const { fields, unknown } = fieldsOf(json);
  if (fields.has("capturedSchema") || (isExported(fields) && hasTopicName(fields)) || toolExportOf(json) !== null)
    return { kind: "exported" };
  const value = fields.get("value");
  // An empty object is most likely a mistake, which the parser of records explains.
  if (value === undefined) return { kind: fields.size === 0 && unknown === null ? "record" : "value" };
  if (unknown !== null)
    return [unknown, ...fields.keys()].some((name) => RECORD_WORD.test(name)) ? { kind: "value", despite: unknown } : { kind: "value" };
  if (fields.has("deliverAt")) return { kind: "record" };
  const misfit = [...fields].find(([name, field]) => !fitsRecord(name, field))?.[0];
  if (misfit !== undefined) return { kind: "value", despite: misfit };
  if (fields.has("topic"))
    return fields.has("key") && hasTopicName(fields) ? { kind: "ambiguous", field: "topic" } : { kind: "value", despite: "topic" };
  const timestamp = fields.get("timestamp");
  if (timestamp === undefined || fields.size > 2) return { kind: "record" };
  // A time and a number are the usual form of a measurement.
  const isMeasurement = /^[-\dtf]/.test(value.toString("latin1", 0, 1)) || Number(timestamp.toString()) < LIKELY_MILLISECONDS.from;
  return isMeasurement ? { kind: "value", despite: "timestamp" } : { kind: "ambiguous", field: "timestamp" };
}

function fitsRecord(name: string, field: Buffer): boolean {
  const type = jsonTypeOf(field);
  if (name === "partition") return type === "number";
  if (name === "headers")
    return type === "object" || (type === "list" && jsonParts(field).every(({ json }) => jsonTypeOf(json) === "list"));
  if (name !== "timestamp") return name !== "offset" && name !== "leaderEpoch";
  const time = type === "number" ? Number(field.toString()) : Number.NaN;
  return Number.isInteger(time) && time < LIKELY_MILLISECONDS.until && !isLikelySeconds(time);
}

function hasTopicName(fields: ReadonlyMap<string, Buffer>): boolean {
  const topic = fields.get("topic");
  return topic !== undefined && jsonTypeOf(topic) === "string" && TOPIC_NAME.test(jsonString(topic));
}
