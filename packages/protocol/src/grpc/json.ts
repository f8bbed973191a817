import { asBuffer } from "@ottla/runtime";
import { errorName, ProtocolError } from "../errors.ts";
import { didYouMean } from "../nearest.ts";
import { limits } from "../limits.ts";
import { clientEnums, clientFields } from "./generated/client-fields.ts";
import * as pb from "./generated/client.ts";

/** The calls of `ottla.v1.Client/Call` by their names, such as createTopics. */
export type CallName = NonNullable<pb.CallRequest["call"]["case"]>;

// `clientFields` is generated from client.proto, and gives the type of each field of each message. A field's type ends in `[]` for a list,
// and in `?` if the field may be absent.

/** The message type of each call, such as `{ createTopics: "CreateTopicsCall" }`. CallRequest has one optional field for each call. */
const callTypes = Object.fromEntries(
  Object.entries(clientFields["CallRequest"] ?? {}).flatMap(([name, type]) => (type.endsWith("Call?") ? [[name, type.slice(0, -1)]] : [])),
);

export const callNames: readonly string[] = Object.keys(callTypes);

/** Defaults for fields that the JSON omits, where the protobuf default of 0 would mean something else. */
const jsonDefaults: Readonly<Record<string, object>> = { NewTopic: { partitions: -1, replicationFactor: -1 } };

/**
 * Reads the request of a call from JSON: fields by their names in client.proto, in camelCase; bytes in base64; enumerations by name or
 * number. Fields that are left out have their defaults.
 * @throws ProtocolError INVALID_REQUEST naming the field, its value and the allowed values; MESSAGE_TOO_LARGE for a list that is too long;
 * UNSUPPORTED_VERSION for a call that does not exist
 */
export function callFromJson(name: string, json: unknown): pb.CallRequest["call"] {
  const type = Object.hasOwn(callTypes, name) ? callTypes[name] : undefined;
  if (type === undefined)
    throw new ProtocolError("UNSUPPORTED_VERSION", `There is no call ${JSON.stringify(name)}${didYouMean(name, callNames)}`);
  return { case: name, value: messageFrom(type, json, "") } as pb.CallRequest["call"];
}

/**
 * The response of a call as JSON, with the field names of client.proto. Beside each `errorCode` other than 0, a field `error` gives the
 * code's name.
 */
export function answerToJson(answer: pb.CallResponse["answer"]): unknown {
  if (answer.case === undefined) return {};
  const type = clientFields["CallResponse"]?.[answer.case] ?? "";
  return jsonOf(type.replace(/\?$/, ""), answer.value);
}

/** @param path where `json` is in the request, for error messages, such as `topics[0]`; empty for the request itself */
function messageFrom(type: string, json: unknown, path: string): object {
  const fields = clientFields[type] ?? {};
  if (typeof json !== "object" || json === null || Array.isArray(json))
    throw wrongValue(path, json, `an object with ${list(Object.keys(fields))}`);
  const message = (pb as unknown as Record<string, { create(partial: object): object }>)[type]?.create({}) ?? {};
  const given: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(json)) {
    const fieldType = Object.hasOwn(fields, name) ? fields[name] : undefined;
    const at = path === "" ? name : `${path}.${name}`;
    if (fieldType === undefined) {
      const fieldNames = Object.keys(fields);
      throw invalid(`There is no ${at}${didYouMean(name, fieldNames) || `; the known fields are ${list(fieldNames)}`}`);
    }
    // As in protobuf's own JSON, null stands for a field that is left out.
    if (value !== null)
      given[name] = fieldType.endsWith("[]")
        ? listFrom(fieldType.slice(0, -2), value, at)
        : valueFrom(fieldType.replace("?", ""), value, at);
  }
  return Object.assign(message, jsonDefaults[type], given);
}

function listFrom(type: string, json: unknown, path: string): unknown[] {
  if (!Array.isArray(json)) throw wrongValue(path, json, "a list");
  if (json.length > limits.namedItems)
    throw new ProtocolError(
      "MESSAGE_TOO_LARGE",
      `${path} has ${json.length} items; at most ${limits.namedItems} are allowed. Split the request into several`,
    );
  return json.map((item: unknown, at) => valueFrom(type, item, `${path}[${at}]`));
}

function valueFrom(type: string, json: unknown, path: string): unknown {
  const enumeration = clientEnums[type];
  if (enumeration !== undefined) {
    const number = typeof json === "string" ? enumeration[json] : json;
    if (typeof number === "number" && Number.isInteger(number)) return number;
    throw wrongValue(path, json, list(Object.keys(enumeration)));
  }
  if (type in clientFields) return messageFrom(type, json, path);
  switch (type) {
    case "string":
      if (typeof json === "string") return json;
      throw wrongValue(path, json, "a string");
    case "bool":
      if (typeof json === "boolean") return json;
      throw wrongValue(path, json, "true or false");
    case "bytes":
      if (typeof json === "string" && /^[\w+/-]*={0,2}$/.test(json)) return Buffer.from(json, "base64");
      throw wrongValue(path, json, "bytes in base64");
    default: {
      // The remaining types are integers, such as uint32 and sint64.
      const isUnsigned = type.startsWith("u");
      const max = type.endsWith("32") ? (isUnsigned ? 2 ** 32 - 1 : 2 ** 31 - 1) : Number.MAX_SAFE_INTEGER;
      const min = isUnsigned ? 0 : -max;
      if (typeof json === "number" && Number.isInteger(json) && json >= min && json <= max) return json;
      throw wrongValue(path, json, `a whole number from ${min} to ${max}`);
    }
  }
}

/** Converts a decoded protobuf value to JSON: enumerations become names, and bytes become base64. */
function jsonOf(type: string, value: unknown): unknown {
  const fields = clientFields[type];
  if (fields !== undefined)
    return Object.fromEntries(
      Object.entries(value as object).flatMap(([name, each]: [string, unknown]) => {
        if (each === undefined) return [];
        if (name === "errorCode" && each !== 0)
          return [
            ["error", errorName(Number(each))],
            [name, each],
          ];
        const fieldType = (fields[name] ?? "").replace("?", "");
        return [[name, Array.isArray(each) ? each.map((item: unknown) => jsonOf(fieldType.slice(0, -2), item)) : jsonOf(fieldType, each)]];
      }),
    );
  const enumeration = clientEnums[type];
  if (enumeration !== undefined) return Object.keys(enumeration).find((name) => enumeration[name] === value) ?? value;
  if (value instanceof Uint8Array) return asBuffer(value).toString("base64");
  return value;
}

function wrongValue(path: string, json: unknown, expected: string): ProtocolError {
  const text = JSON.stringify(json) ?? "nothing";
  const shown = text.length > 100 ? `${text.slice(0, 100)}…` : text;
  return invalid(`${path === "" ? "The request" : path} is ${shown}; expected ${expected}`);
}

function invalid(message: string): ProtocolError {
  return new ProtocolError("INVALID_REQUEST", message);
}

function list(names: readonly string[]): string {
  return names.length === 0 ? "no fields" : names.join(", ");
}
