import { OptionError, type SchemaCodec, type StandardSchema } from "@ottla/client";

import { isStandardSchema, rejectUnknownOptions, schemaValidator, standardSchemaValues } from "@ottla/client/internal";
import { SchemaError, ValueError } from "../formats/errors.ts";
import { fromStandardSchema } from "../formats/json-schema/from-standard-schema.ts";
import { isObject, parseLargeIntegers, stringify } from "../formats/json-schema/json-text.ts";
import { type LoadedSchema, loadSchema } from "../formats/json-schema/load.ts";
import { jsonText, parseValue, titleOf } from "../formats/json-schema/parse.ts";
import { trustedValidator, type Validator } from "../formats/json-schema/validator.ts";
import { checkSchemaLimits } from "../formats/limits.ts";
import type { SchemaSource } from "../formats/schema.ts";
import { REGISTRY_CODEC_OPTIONS, registryCodec, type RegistryCodecOptions } from "./registry-codec.ts";
import { jsonOfFile } from "../formats/schema-file-text.ts";
import { afterId, type OwnSchema } from "./value-format.ts";

/** The options of `jsonSchema` for a JSON Schema. */
export interface JsonSchemaOptions extends RegistryCodecOptions {
  /** Further schemas, by the name that a `$ref` gives. Each is registered first, with its name as the subject. */
  readonly references?: Readonly<Record<string, string | object>>;
  /** What reading does with an integer whose digits a `number` would change. By default `"reject"`. A `bigint` can always be sent. */
  readonly largeIntegers?: "reject" | "bigint";
}

/** The options of `jsonSchema` for a schema of Zod, Valibot or ArkType. */
export interface StandardJsonSchemaOptions extends RegistryCodecOptions {
  /**
   * Registers objects with `additionalProperties: false`, and rejects sending properties that the schema does not name. Registries without
   * the LENIENT policy then accept a new optional field, but not the removal of a field. By default false.
   */
  readonly closed?: boolean;
}

/** How one kind of schema converts values to JSON text and back. */
interface TextFormat {
  readonly schema: OwnSchema;
  readonly title: string | null;
  write(value: unknown): string;
  read(json: string): unknown;
}

/**
 * JSON with a schema of Zod, ArkType or Valibot, whose input side is registered as JSON Schema. Sends take the input type and store the
 * value as given; reads return the output type.
 * @throws SchemaError for what cannot become JSON Schema, such as a Date
 */
export function jsonSchema<Input, Output>(
  schema: StandardSchema<Input, Output>,
  options?: StandardJsonSchemaOptions,
): SchemaCodec<Output, Input>;
/**
 * JSON with a registered JSON Schema, given as an object or as text. Values are checked against it when they are sent and read.
 * @throws SchemaError if the schema is invalid
 */
export function jsonSchema<T = unknown>(schema: string | object, options?: JsonSchemaOptions): SchemaCodec<T>;
export function jsonSchema(schema: string | object, options: JsonSchemaOptions & StandardJsonSchemaOptions = {}): SchemaCodec<unknown> {
  rejectUnknownOptions("the jsonSchema", options, [...REGISTRY_CODEC_OPTIONS, "references", "largeIntegers", "closed"]);
  // The result of Zod's `toJSONSchema()` is a JSON Schema with a hidden `~standard`.
  const standard = isStandardSchema(schema) && !Object.hasOwn(schema, "$schema") ? schema : null;
  for (const option of standard ? (["references", "largeIntegers"] as const) : (["closed"] as const)) {
    if (options[option] === undefined) continue;
    throw new OptionError(option, `The option ${option} does not apply to a ${standard ? "Standard" : "JSON"} Schema: remove it`);
  }
  const format = standard ? standardFormat(standard, options) : plainFormat(schema, options);
  const read = (bytes: Uint8Array, start: number): unknown => format.read(jsonText(bytes, start));
  const codec = registryCodec<unknown, unknown>(
    {
      name: "json-schema",
      schema: format.schema,
      recordName: format.title,
      messageIndexes: [],
      write(value, start) {
        const json = format.write(value);
        const bytes = Buffer.allocUnsafe(start + Buffer.byteLength(json));
        bytes.write(json, start);
        return bytes;
      },
      read,
      readerFor: null,
      readWithoutWriter: afterId(read),
      // The topic may have had `json()` before. No JSON text starts like a label.
      readsUnlabeled: true,
      ...(standard && { upgrade: standardSchemaValues(standard).upgrade }),
    },
    options,
  );
  return { ...codec, "~accepts": undefined };
}

/**
 * The JSON Schema that {@link jsonSchema} registers for a schema of Zod, ArkType or Valibot, to be saved for `ottla schema check` and
 * `register`. The library's own conversion gives another one, which a codec with `autoRegister: false` would not find.
 * @throws SchemaError for what cannot become JSON Schema, such as a Date
 */
export function toJsonSchema(
  schema: StandardSchema,
  { closed = false }: Pick<StandardJsonSchemaOptions, "closed"> = {},
): Record<string, unknown> {
  return fromStandardSchema(schema, { closed });
}

function standardFormat(schema: StandardSchema, { closed = false }: StandardJsonSchemaOptions): TextFormat {
  const validate = schemaValidator(schema);
  const converted = fromStandardSchema(schema, { closed });
  const source = sourceOf(converted, {});
  const checkClosed = closed ? trustedValidator(loadSchema(source), { formats: false }) : null;
  const check = (value: unknown): unknown => {
    try {
      return validate(value);
    } catch (cause) {
      throw cause instanceof TypeError ? new ValueError(cause.message, { cause }) : cause;
    }
  };
  // The schema decides about a large integer: it rejects a bigint where it wants a number, and ignores one in a field that it does not know.
  const parse = (json: string): unknown => {
    const value = parseValue(json);
    return parseLargeIntegers(json, BigInt) ?? value;
  };
  return {
    schema: { type: "JSON", text: source.text, references: [] },
    title: typeof converted["title"] === "string" ? converted["title"] : null,
    write(value) {
      check(value);
      const json = stringify(value);
      // What is stored can differ from the value, as with NaN or `toJSON`, and must be readable too.
      check(parse(json));
      if (checkClosed) mustFit(checkClosed(JSON.parse(json)));
      return json;
    },
    read: (json) => check(parse(json)),
  };
}

function plainFormat(schema: string | object, { references = {}, largeIntegers = "reject" }: JsonSchemaOptions): TextFormat {
  if (largeIntegers !== "reject" && largeIntegers !== "bigint") {
    throw new OptionError("largeIntegers", `largeIntegers is ${JSON.stringify(largeIntegers)}; it must be "reject" or "bigint"`);
  }
  const source = sourceOf(schema, references);
  const loaded = loadSchema(source);
  const convert = largeIntegers === "bigint" ? BigInt : rejectLargeInteger;
  let checkSent: Validator | undefined;
  let checkRead: Validator | undefined;
  return {
    schema: ownSchema(source, loaded),
    title: titleOf(loaded),
    write(value) {
      checkSent ??= trustedValidator(loaded, { formats: true });
      const json = stringify(value);
      // A value with a Date, a bigint or an undefined property can fit only as JSON.
      if (checkSent(value) !== null) mustFit(checkSent(JSON.parse(json)));
      return json;
    },
    read(json) {
      // Most other clients do not check formats, so their records must not fail on one.
      checkRead ??= trustedValidator(loaded, { formats: false });
      const value = parseValue(json);
      mustFit(checkRead(value));
      return parseLargeIntegers(json, convert) ?? value;
    },
  };
}

function rejectLargeInteger(digits: string, key: string): never {
  const where = key === "" ? "the value" : `field ${JSON.stringify(key)}`;
  throw new ValueError(
    `${where} is ${digits.slice(0, 40)}, which a number cannot hold: give jsonSchema() the option largeIntegers: "bigint"`,
  );
}

function mustFit(problem: string | null): void {
  if (problem !== null) throw new ValueError(problem);
}

function sourceOf(schema: string | object, references: Readonly<Record<string, string | object>>): SchemaSource {
  const textOf = (given: string | object): string => {
    if (typeof given === "string") return jsonOfFile(given);
    rejectLookalike(given);
    try {
      return stringify(given);
    } catch (cause) {
      throw new SchemaError(`The schema is neither JSON Schema nor a Standard Schema: ${(cause as Error).message}`, { cause });
    }
  };
  const named = Object.entries(references).map(([name, given]) => ({ name, text: textOf(given) }));
  const source: SchemaSource = { type: "JSON", text: textOf(schema), references: named };
  checkSchemaLimits(source);
  return source;
}

/** JSON Schema ignores unknown keywords, so that most of these mistakes would be a schema that accepts any value. */
function rejectLookalike(given: object): void {
  if (given instanceof Uint8Array)
    throw new SchemaError('A JSON Schema must be text or an object; read a file with readFileSync(path, "utf8")');
  if (!isObject(given)) return;
  const [name] = Object.entries(given).find(([, part]) => isStandardSchema(part) && !Object.hasOwn(part, "$schema")) ?? [];
  if (name !== undefined)
    throw new SchemaError(
      `This is no schema, but an object with one under ${JSON.stringify(name)}; wrap the fields, as in z.object({ … })`,
    );
  if (Object.keys(given).join() === "default" && isObject(given["default"]))
    throw new SchemaError("This is no schema, but a module that exports one; give its property `default`");
}

/** Gives each schema the references that it uses directly. */
function ownSchema(source: SchemaSource, { uses }: LoadedSchema): OwnSchema {
  const built = new Map<string | null, OwnSchema | null>();
  const build = (name: string | null, text: string): OwnSchema => {
    const known = built.get(name);
    if (known === null)
      throw new SchemaError(`The reference ${JSON.stringify(name)} needs itself through others: merge them into one schema`);
    if (known) return known;
    built.set(name, null);
    const used = source.references.filter((reference) => uses.get(name)?.has(reference.name));
    const own: OwnSchema = { type: "JSON", text, references: used.map(({ name, text }) => ({ name, schema: build(name, text) })) };
    built.set(name, own);
    return own;
  };
  return build(null, source.text);
}
