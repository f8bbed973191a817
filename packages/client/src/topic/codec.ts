import { messageOf } from "@ottla/runtime";
import { OptionError } from "../errors.ts";
import type { SchemaSetup, SetupRegistry } from "./schema-setup.ts";
import { isStandardSchema, schemaValidator, type StandardSchema } from "./standard-schema.ts";
import { standardSchemaValues, type StoredValues } from "./stored-values.ts";
import type { CodecContext, SchemaRegistryOptions, TopicCodec } from "./topic-codec.ts";

/**
 * Converts values to bytes and back. Null keys and values (tombstones) are not passed to a codec. `T` is what is read, and `Input` what may
 * be sent.
 */
export interface Codec<T, Input = T> {
  /** The name in error messages, such as `json`. */
  readonly name: string;
  /** May throw if the value cannot be encoded. The record is then refused and not sent. */
  encode(value: Input): Uint8Array;
  /** `bytes` stay valid after the call. Throws if they cannot be decoded. */
  decode(bytes: Uint8Array): T;
  /** If present, producers and consumers use its result in place of `encode` and `decode`. */
  forTopic?(context: CodecContext): TopicCodec<T, Input>;
  /** Present if the codec has a schema. */
  readonly stored?: StoredValues<T>;
  /** What a set-up registers for a codec that uses a schema registry.
   * @internal */
  readonly registration?: {
    schemas(topic: string, part: CodecContext["part"]): SchemaSetup[];
    open(options: SchemaRegistryOptions): SetupRegistry;
  };
}

/** A codec that checks its values. The compiler is strict about what is sent with it: a value of a wider type than `Input` is an error. */
export interface SchemaCodec<T, Input = T> extends Codec<T, Input> {
  /** Exists only for the compiler, which compares the parameter of a property more strictly than that of a method. */
  readonly "~accepts": ((value: Input) => void) | undefined;
}

/** UTF-8 text. Decoding invalid UTF-8 is an error; such bytes are not replaced silently.
 * @returns always the same codec, so that it can be recognized */
export function string(): Codec<string> {
  return text;
}

/** Bytes without any conversion. */
export function bytes(): Codec<Uint8Array> {
  return { name: "bytes", encode: (value) => value, decode: (value) => value };
}

/**
 * JSON in UTF-8. The type `T` is not checked at run time. JavaScript rounds numbers beyond 2^53: write longer ids as strings, or use a
 * codec with a parser that keeps them.
 */
export function json<T>(): Codec<T>;
/**
 * JSON in UTF-8 that a schema of Zod, Valibot, ArkType or any other Standard Schema checks when it is sent and when it is read. Sends take
 * the schema's input type and store the value as given; reads return the schema's output.
 * @throws OptionError for an object that is not a Standard Schema, or an asynchronous schema
 */
export function json<Input, Output>(schema: StandardSchema<Input, Output>): SchemaCodec<Output, Input>;
// Last, because a function that is passed as a value has the type of its last overload.
export function json<T>(): Codec<T>;
export function json(schema?: unknown): Codec<unknown> {
  if (isStandardSchema(schema)) return checkedJson(schema);
  // A primitive cannot be meant as a schema, as in `names.map(json)`.
  if (typeof schema === "function" || (typeof schema === "object" && schema !== null))
    throw new OptionError(
      "schema",
      "Cannot use json() with this argument: it is not a Standard Schema. Give a schema of Zod (3.24 or later), Valibot or ArkType; for a JSON Schema use jsonSchema() of @ottla/schemas",
    );
  return { name: "json", encode: writeJson, decode: readJson };
}

function checkedJson(schema: StandardSchema): SchemaCodec<unknown> {
  const validate = schemaValidator(schema);
  const encode = writesText((value: unknown) => {
    validate(value);
    const text = jsonText(value);
    try {
      validate(JSON.parse(text));
    } catch (cause) {
      throw new TypeError(
        `it fits the schema, but its JSON does not, so no consumer could read it: ${messageOf(cause)}. Let the schema accept what JSON stores, such as text for a Date`,
        { cause },
      );
    }
    return text;
  });
  const fromText = (text: string): unknown => validate(JSON.parse(text));
  const decode: Decode<unknown> = Object.assign((bytes: Uint8Array) => fromText(utf8.decode(bytes)), { fromText });
  return { name: "json", encode, decode, stored: standardSchemaValues(schema), "~accepts": undefined };
}

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

const text: Codec<string> = {
  name: "string",
  // `asText` (see `Encode`) passes a string through unchanged. Other values, from untyped callers, go to `textBytes`, which converts or
  // refuses them.
  encode: Object.assign(textBytes, { asText: (value: string) => (typeof value === "string" ? value : textBytes(value)) }),
  decode: readText,
};

function textBytes(value: string): Uint8Array {
  try {
    return utf8Bytes(value);
  } catch (cause) {
    // Untyped JavaScript callers may also pass numbers or undefined.
    throw new TypeError(`Cannot write ${JSON.stringify(value)} as text: convert it to a string, or use another codec, such as json()`, {
      cause,
    });
  }
}

function readText(bytes: Uint8Array): string {
  return utf8.decode(bytes);
}

const writeJson = writesText(jsonText);

function jsonText(value: unknown): string {
  const json: string | undefined = JSON.stringify(value);
  if (json === undefined) throw new TypeError(`JSON cannot express ${typeof value}; send null to write a tombstone`);
  return json;
}

function readJson<T>(bytes: Uint8Array): T {
  return JSON.parse(utf8.decode(bytes));
}
readJson.fromText = <T>(text: string): T => JSON.parse(text);

/**
 * An `encode` function that may also offer its result as a string, which a producer writes into its batch without an intermediate buffer.
 */
interface Encode<T> {
  (value: T): Uint8Array;
  readonly asText?: (value: T) => Uint8Array | string;
}

/** Creates a codec's `encode` from a function that returns text. Exported for @ottla/streams. */
export function writesText<T>(asText: (value: T) => string): (value: T) => Uint8Array {
  return Object.assign((value: T) => utf8Bytes(asText(value)), { asText }) satisfies Encode<T>;
}

/** Encodes a value: as a string if the codec offers `asText`, else as bytes. Exported for @ottla/streams. */
export function encoded<T>(codec: Codec<unknown, T>, value: T): Uint8Array | string {
  const encode: Encode<T> | undefined = codec.encode;
  return encode?.asText === undefined ? codec.encode(value) : encode.asText(value);
}

/**
 * A `decode` function that may also parse text, which saves a consumer the conversion of each record. The result must not keep that text in
 * memory.
 */
interface Decode<T> {
  (bytes: Uint8Array): T;
  readonly fromText?: (text: string) => T;
}

/** The codec's shortcut for text, if it has one. */
export function textParserOf<T>(codec: Codec<T, never>): Decode<T>["fromText"] {
  const decode: Decode<T> | undefined = codec.decode;
  return decode?.fromText;
}

/** Whether the codec decodes as {@link string} does. */
export function decodesAsText<T>({ decode }: Codec<T, never>): boolean {
  return (decode as unknown) === readText;
}

export function utf8Bytes(text: string): Uint8Array {
  return Buffer.from(text, "utf8");
}
