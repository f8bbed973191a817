import { type SchemaCodec, OptionError } from "@ottla/client";
import { asBuffer, errorLogger } from "@ottla/runtime";
import { rejectUnknownOptions } from "@ottla/client/internal";
import { applyAliases } from "../formats/avro/aliases.ts";
import type { ValueOptions } from "../formats/avro/cursor.ts";
import { createDecoder } from "../formats/avro/decoder.ts";
import { createEncoder, notAFieldOf } from "../formats/avro/encoder.ts";
import { type Json, stringifyExactJson } from "../formats/avro/exact-json.ts";
import { abbreviate, describeType, type RecordType, type UnionType } from "../formats/avro/model.ts";
import { isPlainBytes, withoutLength } from "../formats/avro/plain-bytes.ts";
import { type AvroSchema, parseAvroSchema } from "../formats/avro/schema-parser.ts";
import { namesIn } from "../formats/avro/used-names.ts";
import { warnsOnce } from "../formats/avro/warns-once.ts";
import { SchemaError } from "../formats/errors.ts";
import { checkSchemaLimits } from "../formats/limits.ts";
import { Misfit } from "../formats/misfit.ts";
import type { SchemaSource } from "../formats/schema.ts";
import { REGISTRY_CODEC_OPTIONS, registryCodec, type RegistryCodecOptions } from "./registry-codec.ts";
import { jsonOfFile } from "../formats/schema-file-text.ts";
import { afterId, type OwnSchema, type PayloadReader } from "./value-format.ts";

/** The options of {@link avro}. */
export interface AvroOptions extends RegistryCodecOptions {
  /** Schemas that define types which the schema uses by name, each under the full name of its type, in any order. */
  readonly references?: Readonly<Record<string, string | object>>;
  /** How a long is read. `"auto"`, the default, gives a number, or a bigint beyond 2^53. Both can always be sent. */
  readonly longs?: "auto" | "bigint";
  /** If false, decimals, dates and other logical types are the bytes and numbers that they are stored as. By default true. */
  readonly logicalTypes?: boolean;
  /**
   * How a value is read whose union has several branches for numbers, for text or for bytes, such as `["int", "long"]`. `"plain"`, the
   * default, gives the value, which keeps its branch only while it stays in the object that was read. `"tagged"` gives
   * `{ $type: "long", value: 5 }`. Both can always be sent.
   */
  readonly unions?: "plain" | "tagged";
  /** What a send does with a property that is no field of its record, such as a misspelled one. `"reject"`, the default, fails.
   * `"warn"` and `"ignore"` leave it out, the first with one process warning for each of the first 20 names. */
  readonly unknownFields?: "reject" | "warn" | "ignore";
}

/**
 * Avro with a schema registry. Records that were written with another version of the schema are read as values of this one.
 * @param schema its JSON text, the parsed object, or the name of a primitive or referenced type
 * @throws SchemaError if the schema is invalid; an invalid name or default only causes a process warning
 */
export function avro<T, Input = T>(schema: string | object, options: AvroOptions = {}): SchemaCodec<T, Input> {
  rejectUnknownOptions("the avro", options, [...REGISTRY_CODEC_OPTIONS, "references", "longs", "logicalTypes", "unions", "unknownFields"]);
  const { references = {}, logicalTypes = true } = options;
  const longs = choice("longs", options.longs, ["auto", "bigint"]);
  const tagsBranches = choice("unions", options.unions, ["plain", "tagged"]) === "tagged";
  // Each has its own limit, so that many unknown properties do not hide a changed branch.
  const [warnOfUnion, warn] = [warnsOnce(), warnsOnce()];
  const onGuessedBranch = (union: UnionType): void =>
    warnOfUnion(
      union,
      () =>
        `An Avro value that is sent for the union ${abbreviate(describeType(union))} may change its branch: this process has read such values whose branch a plain value does not show. Give the avro() that reads them the option unions: "tagged"`,
    );
  const warnOfField = (name: string, record: RecordType): void =>
    warn(
      name,
      () =>
        `The property "${abbreviate(name)}" ${notAFieldOf(record)}, so it is not sent. Correct its name, or give avro() the option unknownFields: "reject" or "ignore"`,
    );
  const unknownFields = choice("unknownFields", options.unknownFields, ["reject", "warn", "ignore"]);
  const onUnknownField = { warn: warnOfField, reject: rejectField, ignore: undefined }[unknownFields];
  const values: ValueOptions = {
    json: false,
    logicalTypes,
    longs,
    onUnknownField,
    tagsBranches,
    notesBranches: !tagsBranches,
    onGuessedBranch,
  };
  const { own, source } = link(textOf(schema), references);
  const { root } = parseOwnSchema(source);
  const write = createEncoder(root, values);
  const readerOf = (writer: typeof root): PayloadReader<T> => {
    const decode = createDecoder<T>(root, writer, values);
    if (!isPlainBytes(writer)) return decode;
    const withLength = createEncoder(writer, values);
    return (bytes, start) => decode(withLength(asBuffer(bytes).subarray(start), 0), 0);
  };
  const read = readerOf(root);
  let writeStored: typeof write | undefined;
  const codec = registryCodec<T, Input>(
    {
      name: "avro",
      schema: own,
      recordName: "name" in root ? root.name : null,
      messageIndexes: [],
      write: isPlainBytes(root) ? (value, start) => withoutLength(write(value, start), start) : write,
      read,
      upgrade(value) {
        applyAliases(root, value);
        // A stored value may have fields that the schema has lost since, which is no mistake of the program.
        writeStored ??= createEncoder(root, { json: false, logicalTypes, longs });
        return isPlainBytes(root) ? value : read(writeStored(value, 0), 0);
      },
      readerFor(writer) {
        checkSchemaLimits(writer);
        return afterId(readerOf(parseAvroSchema(writer, { lenient: true }).root));
      },
    },
    options,
  );
  if (!tagsBranches || codec.stored === undefined) return codec;
  // Values that were stored without the option have another shape, and need `upgrade`.
  return { ...codec, stored: { ...codec.stored, schemaVersion: `${codec.stored.schemaVersion}-tagged` } };
}

function rejectField(name: string, record: RecordType): never {
  const advice = 'Add it to the schema, or give avro() the option unknownFields: "ignore" to send values without it';
  throw Misfit.within(new Misfit(`${notAFieldOf(record)}. ${advice}`), `.${name}`);
}

/** An invalid name or default may be the program's mistake, or come from another registry, whose records must stay readable. */
function parseOwnSchema(source: SchemaSource): AvroSchema {
  try {
    return parseAvroSchema(source, { checksReferences: true });
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error;
    const schema = parseAvroSchema(source, { lenient: true });
    errorLogger.error({}, `${error.message}. avro() accepts the schema and ignores invalid defaults, but a registry may reject it`);
    return schema;
  }
}

/** @param choices the first is the default */
function choice<const Choice extends string>(option: string, given: Choice | undefined, choices: readonly [Choice, ...Choice[]]): Choice {
  if (given === undefined) return choices[0];
  if (choices.includes(given)) return given;
  throw new OptionError(option, `${option} is ${JSON.stringify(given)}; it must be ${choices.map((each) => `"${each}"`).join(" or ")}`);
}

function textOf(schema: string | object): string {
  if (typeof schema === "string") return /^[\w.-]+$/.test(schema) ? JSON.stringify(schema) : jsonOfFile(schema);
  if (typeof schema !== "object" || schema === null || schema instanceof Uint8Array)
    throw new SchemaError('An Avro schema must be text or an object; read a file with readFileSync(path, "utf8")');
  // A type of avsc has `toJSON`.
  return stringifyExactJson("toJSON" in schema && typeof schema.toJSON === "function" ? schema.toJSON() : schema);
}

/** Finds which schema needs which, because a registry wants each with its own references. Those that nothing needs are left out. */
function link(text: string, given: Readonly<Record<string, string | object>>): { own: OwnSchema; source: SchemaSource } {
  const texts = Object.entries(given).map(([name, schema]) => ({ name, text: textOf(schema) }));
  checkSchemaLimits({ type: "AVRO", text, references: texts });
  const candidates = texts.map((reference) => ({
    ...reference,
    ...namesIn(parsed(reference.text, ` in the reference "${reference.name}"`)),
  }));
  const linked = new Map<string, OwnSchema>();
  const ordered: { name: string; text: string }[] = [];
  const visit = (text: string, used: ReadonlySet<string>, users: readonly string[]): OwnSchema => {
    const sourceOf = (type: string): (typeof candidates)[number] | undefined =>
      candidates.find(({ name, defined }) => name === type && defined.has(type)) ?? candidates.find(({ defined }) => defined.has(type));
    const needed = new Set([...used].map(sourceOf));
    const references = candidates
      .filter((candidate) => needed.has(candidate) && candidate.text !== text)
      .map(({ name, text, used }) => {
        if (users.includes(name)) throw new SchemaError(`The Avro references use each other in a cycle: ${[...users, name].join(", ")}`);
        let schema = linked.get(name);
        if (schema === undefined) {
          schema = visit(text, used, [...users, name]);
          linked.set(name, schema);
          ordered.push({ name, text });
        }
        return { name, schema };
      });
    return { type: "AVRO", text, references };
  };
  const own = visit(text, namesIn(parsed(text, "")).used, []);
  return { own, source: { type: "AVRO", text, references: ordered } };
}

function parsed(text: string, where: string): Json {
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw new SchemaError(`Invalid Avro schema${where}: it is not JSON (${(cause as Error).message})`, { cause });
  }
}
