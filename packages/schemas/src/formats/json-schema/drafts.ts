import { getOrCreate } from "@ottla/runtime";
import { Ajv, type Options } from "ajv";
import { Ajv2019 } from "ajv/dist/2019.js";
import { Ajv2020 } from "ajv/dist/2020.js";

import { SchemaError } from "../errors.ts";
import { canonical, isObject } from "./json-text.ts";
import { LISTS, MAPS, SINGLE } from "./node.ts";

/** A schema as it is written. */
export type RawSchema = boolean | Record<string, unknown>;

const DRAFT_07 = { Validator: Ajv, id: "http://json-schema.org/draft-07/schema" };
const META_SCHEMAS = {
  "draft-04": DRAFT_07,
  "draft-06": DRAFT_07,
  "draft-07": DRAFT_07,
  "draft/2019-09": { Validator: Ajv2019, id: "https://json-schema.org/draft/2019-09/schema" },
  "draft/2020-12": { Validator: Ajv2020, id: "https://json-schema.org/draft/2020-12/schema" },
};
export type Draft = keyof typeof META_SCHEMAS;

export const AJV_OPTIONS: Options = { strict: false, strictNumbers: true, logger: false, ownProperties: true, validateSchema: false };

/** Replaces ajv's `uniqueItems`, which compares every pair. */
export function withLinearUniqueItems<A extends Pick<Ajv, "removeKeyword" | "addKeyword">>(ajv: A): A {
  ajv.removeKeyword("uniqueItems");
  ajv.addKeyword({
    keyword: "uniqueItems",
    type: "array",
    errors: false,
    error: { message: "must not have duplicate items" },
    validate: (unique: boolean, items: unknown[]) => !unique || new Set(items.map(canonical)).size === items.length,
  });
  return ajv;
}

/** The direct subschemas of a schema. It need not be valid. */
export function subschemas(schema: Record<string, unknown>): Record<string, unknown>[] {
  const listed = [...SINGLE, ...LISTS, "additionalItems"].flatMap((keyword) => schema[keyword]);
  const named = [...MAPS, "dependencies", "definitions", "$defs"].map((keyword) => schema[keyword]).filter(isObject);
  return [...listed, ...named.flatMap((map) => Object.values(map))].filter(isObject);
}

export function draftOf(schema: unknown, fallback: Draft): Draft {
  const uri = isObject(schema) ? schema["$schema"] : undefined;
  if (uri === undefined) return fallback;
  const name = typeof uri === "string" ? /^https?:\/\/json-schema\.org\/(?:(.+)\/)?schema#?$/.exec(uri) : null;
  const draft = name === null ? "" : (name[1] ?? fallback);
  if (Object.hasOwn(META_SCHEMAS, draft)) return draft as Draft;
  throw new SchemaError(`"$schema" is ${JSON.stringify(uri)}: use JSON Schema draft 04, 06, 07, 2019-09 or 2020-12`);
}

const metaValidators = new Map<string, Pick<Ajv, "validate" | "errors">>();

/** Checks a schema against its draft. One of draft 04 is first rewritten, in place, as draft 07.
 * @param what the schema in a message */
export function checkSchema(schema: unknown, draft: Draft, what: string): asserts schema is RawSchema {
  if (draft === "draft-04" && isObject(schema)) upgradeDraft04(schema);
  const { Validator, id } = META_SCHEMAS[draft];
  const ajv = getOrCreate(metaValidators, id, () => withLinearUniqueItems(new Validator({ ...AJV_OPTIONS, validateFormats: false })));
  if (ajv.validate(id, schema)) return;
  const error = ajv.errors?.[0];
  const allowed: unknown = error?.params["allowedValues"];
  const choices = Array.isArray(allowed) ? ` (${allowed.join(", ")})` : "";
  throw new SchemaError(`${what} is not valid JSON Schema: #${error?.instancePath} ${error?.message}${choices}`);
}

function upgradeDraft04(schema: Record<string, unknown>): void {
  if (typeof schema["id"] === "string") schema["$id"] = schema["id"];
  for (const [flag, bound] of [
    ["exclusiveMinimum", "minimum"],
    ["exclusiveMaximum", "maximum"],
  ] as const) {
    if (schema[flag] === true && bound in schema) schema[flag] = schema[bound];
    else if (schema[flag] === false) delete schema[flag];
  }
  subschemas(schema).forEach(upgradeDraft04);
}
