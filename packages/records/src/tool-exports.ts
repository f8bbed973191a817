// A record as `kcat -J` or `rpk topic consume` prints it. All functions take valid JSON, except that it need not be UTF-8.
import { isUtf8 } from "node:buffer";
import { limits } from "@ottla/protocol";
import { InputError } from "./errors.ts";
import type { Notation, ParsedRecord } from "./input.ts";
import { jsonParts, jsonString, jsonTypeOf } from "./json-parts.ts";

type Tool = "kcat" | "rpk";
type Content = string | Uint8Array | null;

export interface ToolExport {
  readonly tool: Tool;
  readonly fields: ReadonlyMap<string, Buffer>;
}

/** kcat adds these when it has decoded a key or value with a schema. */
const KCAT_SCHEMA_FIELDS = ["key_schema_id", "value_schema_id", "key_error", "payload_error"];
const PLACE_FIELDS = ["topic", "partition", "offset"];
const KCAT_FIELDS = new Set([...PLACE_FIELDS, "tstype", "ts", "broker", "headers", "key", "payload", ...KCAT_SCHEMA_FIELDS]);
const RPK_FIELDS = new Set([...PLACE_FIELDS, "timestamp", "headers", "key", "value", "value_size"]);
/** How rpk writes a byte that is not UTF-8. It does not escape a replacement character that the record really has. */
const REPLACED_BYTE = /(?<!\\)(?:\\\\)*\\ufffd/;

/** @returns null unless the JSON has exactly the fields of one of the tools */
export function toolExportOf(json: Buffer): ToolExport | null {
  if (jsonTypeOf(json) !== "object") return null;
  const fields = new Map<string, Buffer>();
  for (const { name, json: field } of jsonParts(json)) {
    if (name === null || !(KCAT_FIELDS.has(name) || RPK_FIELDS.has(name))) return null;
    fields.set(name, field);
  }
  const hasType = (name: string, type: string): boolean => typeOf(fields.get(name)) === type;
  if (!hasType("topic", "string") || !hasType("partition", "number") || !hasType("offset", "number")) return null;
  const names = [...fields.keys()];
  if (fields.has("key") && fields.has("payload")) return names.every((name) => KCAT_FIELDS.has(name)) ? { tool: "kcat", fields } : null;
  if (!hasType("timestamp", "number") || !names.every((name) => RPK_FIELDS.has(name))) return null;
  // Our own export has the same fields, but in another order, and with headers as pairs.
  const [header] = hasType("headers", "list") ? partsOf(fields.get("headers")) : [];
  const hasOrder = names.slice(-3).join() === "timestamp,partition,offset" && (fields.has("key") || fields.has("value"));
  const isRpk =
    fields.has("value_size") || (header === undefined ? hasOrder && !fields.has("headers") : jsonTypeOf(header.json) === "object");
  return isRpk && ["key", "value"].every((name) => !fields.has(name) || hasType(name, "string")) ? { tool: "rpk", fields } : null;
}

/** @throws InputError if the tool has not printed the bytes of the record */
export function parseToolExport({ tool, fields }: ToolExport, place: string, encodes: boolean): ParsedRecord {
  const unusable = (why: string): InputError => new InputError(`${place} is a record from ${tool}, but ${why}`);
  if (fields.has("value_size")) throw unusable("it has no value; export the topic again without --meta-only");
  if (KCAT_SCHEMA_FIELDS.some((name) => fields.has(name))) throw unusable("it was decoded by a schema; export the topic again without -s");
  const content = (field: Buffer | undefined): Content => {
    if (field === undefined || jsonTypeOf(field) === "null") return null;
    if (jsonTypeOf(field) !== "string")
      throw unusable("its key, value or a header is no string; export the topic again without decoding it");
    if (tool === "rpk" && field.includes("\\ufffd") && REPLACED_BYTE.test(field.toString()))
      throw unusable("rpk has replaced its binary data; export the topic with ottla consume --format json");
    // kcat escapes only ASCII characters, and writes all other bytes as they are.
    return isUtf8(field) ? jsonString(field) : Buffer.from(String(JSON.parse(field.toString("latin1"))), "latin1");
  };
  const wholeNumber = (name: string, min: number): number => {
    const number = Number(fields.get(name)?.toString());
    if (!Number.isSafeInteger(number) || number < min) throw unusable(`its "${name}" is no whole number from ${min} upwards`);
    return number;
  };
  const [key, value] = [content(fields.get("key")), content(fields.get(tool === "kcat" ? "payload" : "value"))];
  const record: ParsedRecord = { key, value, partition: wholeNumber("partition", 0), isExported: true };
  const time = tool === "kcat" ? "ts" : "timestamp";
  if (fields.has(time)) record.timestamp = wholeNumber(time, -1);
  if (encodes) record.notation = { key: notationOf(key), value: notationOf(value) };
  if (!fields.has("headers")) return record;
  record.headers = [];
  for (const [name, field] of headersOf(tool, fields.get("headers"))) {
    if (name === null) throw unusable("one of its headers is not a name with a value");
    if (record.headers.length === limits.recordHeaders) throw unusable(`it has more than ${limits.recordHeaders} headers`);
    record.headers.push([name, content(field)]);
  }
  return record;
}

/** rpk lists objects with `key` and `value`. kcat lists names and values in turn, or in some versions maps each name to its values. */
function* headersOf(tool: Tool, headers: Buffer | undefined): Generator<[name: string | null, value: Buffer | undefined], void> {
  const nameOf = (json: Buffer | undefined): string | null =>
    json !== undefined && jsonTypeOf(json) === "string" ? jsonString(json) : null;
  let pendingName: Buffer | null = null;
  for (const { name, json } of partsOf(headers)) {
    if (name !== null) for (const each of jsonTypeOf(json) === "list" ? jsonParts(json) : [{ json }]) yield [name, each.json];
    else if (tool === "rpk") {
      const members = new Map(Array.from(partsOf(json), (member) => [member.name, member.json]));
      yield [nameOf(members.get("key")), members.get("value")];
    } else if (pendingName === null) pendingName = json;
    else {
      yield [nameOf(pendingName), json];
      pendingName = null;
    }
  }
  if (pendingName !== null) yield [null, undefined];
}

function partsOf(json: Buffer | undefined): Iterable<{ readonly name: string | null; readonly json: Buffer }> {
  return json !== undefined && ["list", "object"].includes(jsonTypeOf(json)) ? jsonParts(json) : [];
}

function typeOf(json: Buffer | undefined): string | null {
  return json === undefined ? null : jsonTypeOf(json);
}

function notationOf(content: Content): Notation {
  return content instanceof Uint8Array ? "bytes" : "text";
}
