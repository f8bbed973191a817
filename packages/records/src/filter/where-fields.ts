import type { Field, Header, RecordView, Step } from "@ottla/protocol";
import { asBuffer } from "@ottla/host";
import { jsonMember, jsonParts, jsonString, type JsonType, jsonTypeOf } from "../json-parts.ts";
import { isJson } from "../json-syntax.ts";

/** What a condition finds in a record. */
export interface FieldValue {
  /** `bytes` is a whole key, value or header, which need not be JSON. */
  readonly type: JsonType | "bytes";
  /** Numbers, objects and lists as they were written. */
  readonly text: string;
}

/** Stands for a JSON null, or a missing key or value. A condition such as `key=null` matches it. */
const NULL: FieldValue = { type: "null", text: "null" };

/** Returns a function that finds a field or a member in a record; undefined if the record has none. */
export function fieldFinder(field: Field, path: readonly Step[]): (record: RecordView) => FieldValue | undefined {
  if (field === "key" || field === "value") {
    const find = memberFinder(path);
    return (record) => find(record[field]);
  }
  if (field !== "headers") return (record) => ({ type: "number", text: String(record[field]) });
  // Names of headers often have dots, such as dead-letter.topic. The shortest name is tried first, and the rest of the path leads into its
  // JSON.
  const readings = path.map((_, last) => ({ name: writtenName(path.slice(0, last + 1)), find: memberFinder(path.slice(last + 1)) }));
  const wantedNames = new Set(readings.map(({ name }) => name));
  return ({ headers }) => {
    const lastByName = new Map<string, Header>();
    for (const header of headers) if (wantedNames.has(header.key)) lastByName.set(header.key, header);
    for (const { name, find } of readings) {
      const header = lastByName.get(name);
      const found = header === undefined ? undefined : find(header.value);
      if (found !== undefined) return found;
    }
    return undefined;
  };
}

function memberFinder(path: readonly Step[]): (bytes: Uint8Array | null) => FieldValue | undefined {
  const readings = [path.map(({ name }) => name)];
  // A table that was flattened into columns has members with names such as "items[0]".
  if (path.some(({ isBracketed }, at) => isBracketed && at > 0)) readings.push(namesWithBrackets(path));
  const encoded = readings.map((names) => names.map((name) => Buffer.from(name)));
  return (bytes) => {
    if (bytes === null) return NULL;
    const whole = asBuffer(bytes);
    if (path.length === 0) return { type: "bytes", text: whole.toString() };
    if (!isJson(whole)) return undefined;
    for (const names of encoded) {
      let json: Buffer | undefined = whole;
      for (const name of names) json &&= partOf(json, name);
      if (json === undefined) continue;
      const type = jsonTypeOf(json);
      return { type, text: type === "string" ? jsonString(json) : json.toString() };
    }
    return undefined;
  };
}

/** A member of an object; or an item of a list by its position, or the list's `length`. */
function partOf(json: Buffer, name: Buffer): Buffer | undefined {
  const type = jsonTypeOf(json);
  if (type === "object") return jsonMember(json, name);
  const wanted = name.toString();
  if (type !== "list" || !/^(?:\d+|length)$/.test(wanted)) return undefined;
  const position = Number(wanted);
  let count = 0;
  for (const item of jsonParts(json)) if (count++ === position) return item.json;
  return wanted === "length" ? Buffer.from(String(count)) : undefined;
}

/** The names in a path if brackets belong to the name before them. */
function namesWithBrackets(path: readonly Step[]): string[] {
  const names: string[] = [];
  for (const { name, isBracketed } of path) names.push(isBracketed && names.length > 0 ? `${names.pop()}[${name}]` : name);
  return names;
}

function writtenName(path: readonly Step[]): string {
  return namesWithBrackets(path).join(".");
}
