// Protobuf's JSON mapping.

import {
  type DescExtension,
  type DescField,
  type DescMessage,
  enumFromJson,
  fromBinary,
  fromJson,
  type JsonValue,
  type Registry,
  toBinary,
  toJsonString,
} from "@bufbuild/protobuf";
import { ValueError } from "../errors.ts";
import { schemaLimits } from "../limits.ts";
import { checkBytes } from "./check-bytes.ts";
import { checkReach, shortMessageOf, searchCost } from "./messages.ts";
import { scalarOf } from "./scalars.ts";

const recursionLimit = schemaLimits.valueNesting;

export function bytesToJson(type: DescMessage, bytes: Uint8Array, registry: Registry): string {
  checkBytes(type, bytes, registry);
  try {
    // With zeros and empty lists, so that a search for them finds the record.
    return toJsonString(type, fromBinary(type, bytes, { recursionLimit }), { registry, alwaysEmitImplicit: true });
  } catch (cause) {
    throw new ValueError(`Cannot read ${type.typeName}: ${shortMessageOf(cause)}`, { cause });
  }
}

export function jsonToBytes(type: DescMessage, json: string, registry: Registry): Uint8Array {
  try {
    const value: unknown = JSON.parse(json);
    const quoted = withLongIntegersQuoted(json);
    const exact = withDigits(type, value, quoted === json ? value : JSON.parse(quoted), registry);
    return toBinary(type, fromJson(type, exact as JsonValue, { registry, recursionLimit }));
  } catch (cause) {
    throw new ValueError(`Cannot write ${type.typeName}: ${shortMessageOf(cause)}`, { cause });
  }
}

function withLongIntegersQuoted(json: string): string {
  if (!/\d{16}/.test(json)) return json;
  let inString = false;
  return json.replace(/\\.|"|-?\d[\d.eE+-]*/g, (token) => {
    if (token === '"') inString = !inString;
    return !inString && /^-?\d{16,20}$/.test(token) ? `"${token}"` : token;
  });
}

type JsonObject = Record<string, unknown>;

const named = new WeakMap<DescMessage, Map<string, DescField>>();

/**
 * Gives 64-bit fields the digits that `JSON.parse` has rounded, and checks the limits.
 * @param digits the same value with long integers as strings
 */
function withDigits(root: DescMessage, value: unknown, digits: unknown, registry: Registry): unknown {
  let items = 0;
  function count(more: number): void {
    if ((items += more) > schemaLimits.valueItems) throw new Error(`the value has more than ${schemaLimits.valueItems} items and fields`);
  }
  function message(type: DescMessage, value: unknown, digits: unknown, depth: number): unknown {
    checkReach(type);
    if (/^google\.protobuf\.U?Int64Value$/.test(type.typeName)) return digits;
    if (!isObject(value) || !isObject(digits) || /^google\.protobuf\.(?:Struct|Value|ListValue)$/.test(type.typeName)) return value;
    if (depth > recursionLimit) throw new Error(`the value is nested more than ${recursionLimit} deep`);
    count(type.fields.length);
    if (type.typeName === "google.protobuf.Any") {
      const inner = registry.getMessage(String(value["@type"]).split("/").at(-1) ?? "");
      if (inner?.typeName !== type.typeName) return inner === undefined ? value : message(inner, value, digits, depth + 1);
      value["value"] = message(inner, value["value"], digits["value"], depth + 1);
      return value;
    }
    const fields = named.get(type) ?? new Map(type.fields.flatMap((field) => [[field.name, field] as const, [field.jsonName, field]]));
    named.set(type, fields);
    for (const [key, member] of Object.entries(value)) {
      const field = fields.get(key) ?? registry.getExtension(key.slice(1, -1));
      if (field === undefined) continue;
      const long = field.scalar !== undefined && scalarOf(field.scalar).typeScript === "bigint";
      const one = (item: unknown, exact: unknown): unknown => {
        count(1 + searchCost(field.enum));
        if (typeof item === "string") checkString(field, item);
        return long ? exact : field.message === undefined ? item : message(field.message, item, exact, depth + 1);
      };
      const exact = digits[key];
      if (field.fieldKind !== "list" && field.fieldKind !== "map") value[key] = one(member, exact);
      else if (isObject(member) && isObject(exact)) for (const at of Object.keys(member)) member[at] = one(member[at], exact[at]);
    }
    return value;
  }
  return message(root, value, digits, 0);
}

/** The library's errors for enums, times and durations do not name the field. */
function checkString(field: DescField | DescExtension, text: string): void {
  try {
    if (field.enum !== undefined) enumFromJson(field.enum, text as never);
    else if (field.message?.file.proto.package === "google.protobuf") fromJson(field.message, text);
  } catch (cause) {
    const names = field.enum?.values.slice(0, 20).map(({ name }) => name);
    const reason =
      names === undefined ? shortMessageOf(cause) : `${JSON.stringify(text.slice(0, 40))} is not one of its values (${names.join(", ")})`;
    throw new Error(`${field.toString()}: ${reason}`, { cause });
  }
}

function isObject(value: unknown): value is JsonObject {
  return typeof value === "object" && value !== null;
}
