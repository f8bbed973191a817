import type { DescFile, DescMessage } from "@bufbuild/protobuf";
import { type SchemaCodec, OptionError } from "@ottla/client";
import { rejectUnknownOptions } from "@ottla/client/internal";
import { SchemaError } from "../formats/errors.ts";
import { checkSchemaLimits } from "../formats/limits.ts";
import { load } from "../formats/protobuf/load.ts";
import { messageReader } from "../formats/protobuf/message-reader.ts";
import { messageWriter } from "../formats/protobuf/message-writer.ts";
import { declaredMessages, indexesOf } from "../formats/protobuf/messages.ts";
import { checkingReaders, type ReadableMessage, trustingReaders } from "./protobuf-readers.ts";
import { REGISTRY_CODEC_OPTIONS, registryCodec, type RegistryCodecOptions } from "./registry-codec.ts";
import type { OwnSchema, PayloadReader, ValueFormat } from "./value-format.ts";

/** The options of {@link protobuf}. */
export interface ProtobufOptions extends RegistryCodecOptions {
  /** Such as `Order`, `Order.Item` or `shop.Order`. By default the first message of the text. */
  readonly message?: string;
  /** The texts of imported files by their names, also of those that they import. Each is registered with its name as the subject. */
  readonly references?: Readonly<Record<string, string>>;
  /**
   * Whether a record of another message is rejected. If false, every record is read as `message`, without a request to the registry: only
   * for topics with one message, whose writers may call it by another name. By default true.
   */
  readonly checkMessage?: boolean;
}

/** What a codec of {@link protobuf} was made of. */
interface ProtobufParts<T> {
  readonly message: ReadableMessage<T>;
  readonly format: ValueFormat<T, T>;
  readonly options: ProtobufOptions;
}

export const protobufParts: WeakMap<object, ProtobufParts<unknown>> = new WeakMap();

/**
 * Protobuf with a schema registry. Values are plain objects with names in lowerCamelCase, 64-bit integers as `bigint` and enums as their
 * names. `ottla schema pull` writes `T`.
 * @param text the content of a .proto file
 * @throws SchemaError if the schema is invalid
 * @throws OptionError
 */
export function protobuf<T>(text: string, options: ProtobufOptions = {}): SchemaCodec<T> {
  rejectUnknownOptions("the protobuf", options, [...REGISTRY_CODEC_OPTIONS, "references", "message", "checkMessage"]);
  const texts = new Map(Object.entries(options.references ?? {}));
  for (const each of [text, ...texts.values()])
    if (typeof each !== "string")
      throw new SchemaError(`A Protobuf schema is the text of a .proto file, not a value of type ${typeof each}`);
  const source = { type: "PROTOBUF", text, references: Array.from(texts, ([name, text]) => ({ name, text })) } as const;
  checkSchemaLimits(source);
  const { file } = load(source);
  const type = findMessage(file, options.message);
  const message: ReadableMessage<T> = { name: type.typeName, indexes: indexesOf(type), read: messageReader(type) as PayloadReader<T> };
  const format: ValueFormat<T, T> = {
    name: "protobuf",
    schema: ownSchema(file, text, texts, new Map()),
    recordName: message.name,
    messageIndexes: message.indexes,
    write: messageWriter(type),
    read: message.read,
    ...(options.checkMessage === false ? trustingReaders(message) : checkingReaders(message, file)),
  };
  const codec = registryCodec(format, options);
  protobufParts.set(codec, { message, format, options });
  return codec;
}

function findMessage(file: DescFile, name: string | undefined): DescMessage {
  const messages = declaredMessages(file);
  if (messages.length === 0) throw new SchemaError("The Protobuf schema has no message");
  const named = (wanted: string): DescMessage | undefined => messages.find(({ typeName }) => typeName === wanted);
  const found = name === undefined ? messages[0] : (named(name) ?? named(`${file.proto.package}.${name}`));
  if (found !== undefined) return found;
  const names = messages.slice(0, 20).map(({ typeName }) => typeName);
  throw new OptionError("message", `The Protobuf schema has no message ${JSON.stringify(name)}; it has ${names.join(", ")}`);
}

function ownSchema(file: DescFile, text: string, texts: ReadonlyMap<string, string>, done: Map<string, OwnSchema>): OwnSchema {
  const references = file.dependencies.flatMap((imported) => {
    const { name } = imported.proto;
    const given = texts.get(name);
    if (given === undefined) return [];
    const schema = done.get(name) ?? ownSchema(imported, given, texts, done);
    done.set(name, schema);
    return { name, schema };
  });
  return { type: "PROTOBUF", text, references };
}
