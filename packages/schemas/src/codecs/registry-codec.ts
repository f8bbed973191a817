import {
  type SchemaCodec,
  type CodecContext,
  type CodecStep,
  OptionError,
  type SchemaRegistryOptions,
  type TopicCodec,
} from "@ottla/client";
import { crc32c, type Header } from "@ottla/protocol";
import type { StoredValues } from "@ottla/client/internal";
import { SchemaError, ValueError } from "../formats/errors.ts";
import type { SchemaSource } from "../formats/schema.ts";
import { SchemaCache } from "../registry/schema-cache.ts";
import { SchemaRegistry } from "../registry/schema-registry.ts";
import { SharedRequests } from "../registry/shared-requests.ts";
import { findOrRegister } from "./registration.ts";
import { schemaSetupOf, setupRegistry } from "./setup-registry.ts";
import { type SubjectNameStrategy, subjectNamer } from "./subjects.ts";
import { afterId, type RecordReader, type ValueFormat } from "./value-format.ts";
import { idLength, labelOf, readSchemaId, schemaIdHeaders, writeLabel } from "./wire-format.ts";

/** The options that `avro`, `protobuf` and `jsonSchema` share. */
export interface RegistryCodecOptions {
  /** By default `"topic"`. */
  readonly subjectNameStrategy?: SubjectNameStrategy;
  /** Whether the first send registers the schema. If false, it must be a version of the subject already. By default true. */
  readonly autoRegister?: boolean;
  /** Whether the registry normalizes the schema before it looks for it or stores it. By default false. */
  readonly normalize?: boolean;
  /** The subjects of `references`, by their names. By default a reference's name is its subject. */
  readonly referenceSubjects?: Readonly<Record<string, string>>;
  /** Where records that are sent name their schema. Both are always read. By default `"prefix"`, which every client reads. */
  readonly idLocation?: "prefix" | "header";
}

export const REGISTRY_CODEC_OPTIONS = [
  "subjectNameStrategy",
  "autoRegister",
  "normalize",
  "referenceSubjects",
  "idLocation",
] satisfies (keyof RegistryCodecOptions)[];

interface Settings extends Required<Omit<RegistryCodecOptions, "subjectNameStrategy">> {
  subjectOf(topic: string, part: "key" | "value"): string;
}

/** A codec whose records name their schema. Its plain `encode` and `decode` have no registry, and work on the bare payload.
 * @throws OptionError */
export function registryCodec<T, Input>(format: ValueFormat<T, Input>, options: RegistryCodecOptions = {}): SchemaCodec<T, Input> {
  const { subjectNameStrategy = "topic", autoRegister = true, normalize = false, idLocation = "prefix", referenceSubjects = {} } = options;
  if (idLocation !== "prefix" && idLocation !== "header")
    throw new OptionError("idLocation", `idLocation is ${JSON.stringify(idLocation)}; it must be "prefix" or "header"`);
  const settings: Settings = {
    autoRegister,
    normalize,
    idLocation,
    referenceSubjects,
    subjectOf: subjectNamer(subjectNameStrategy, format.recordName),
  };
  const connections = new WeakMap<SchemaRegistryOptions, RegistryConnection<T>>();
  const connect = (registry: SchemaRegistryOptions): RegistryConnection<T> => {
    const connection = connections.get(registry) ?? new RegistryConnection(new SchemaRegistry(registry), format, settings);
    connections.set(registry, connection);
    return connection;
  };
  return {
    name: format.name,
    "~accepts": undefined,
    encode: (value) => format.write(value, 0),
    decode: (bytes) => format.read(bytes, 0),
    // Any version of a Protobuf schema reads the bare payload, even after a field is renamed, so stream programs store that.
    ...(format.schema.type !== "PROTOBUF" && { stored: storedValues(format) }),
    registration: {
      schemas: (topic, part) => [
        { ...schemaSetupOf(format.schema, referenceSubjects), subject: settings.subjectOf(topic, part), normalize, idLocation },
      ],
      open: (registry) => setupRegistry(new SchemaRegistry(registry)),
    },
    forTopic: (context) => new RegistryTopicCodec(format, settings, context, context.schemaRegistry && connect(context.schemaRegistry)),
  };
}

function storedValues<T, Input>(format: ValueFormat<T, Input>): StoredValues<T> {
  return {
    schemaVersion: crc32c(Buffer.from(JSON.stringify(format.schema))).toString(36),
    upgrade: (value) => format.upgrade?.(value) ?? format.read(format.write(value as unknown as Input, 0), 0),
  };
}

/** What one codec has learned from the registry of one client. */
class RegistryConnection<T> {
  readonly readers: SchemaCache<RecordReader<T>>;
  /** The label of the codec's own schema, by subject. */
  readonly labels = new Map<string, Uint8Array>();
  readonly #registry: SchemaRegistry;
  readonly #format: ValueFormat<T, never>;
  readonly #settings: Settings;
  readonly #registrations = new SharedRequests<string, Uint8Array>();

  constructor(registry: SchemaRegistry, format: ValueFormat<T, never>, settings: Settings) {
    this.#registry = registry;
    this.#format = format;
    this.#settings = settings;
    this.readers = new SchemaCache(registry, (writer) => this.#readerFor(writer), format.fallback);
  }

  async register(subject: string, part: CodecContext["part"], signal: AbortSignal): Promise<Uint8Array> {
    return this.labels.get(subject) ?? this.#registrations.run(subject, (shared) => this.#register(subject, part, shared), signal);
  }

  async #register(subject: string, part: CodecContext["part"], signal: AbortSignal): Promise<Uint8Array> {
    const { autoRegister, normalize, idLocation, referenceSubjects } = this.#settings;
    const { id, guid } = await findOrRegister(this.#registry, subject, this.#format.schema, {
      autoRegister,
      normalize,
      referenceSubjects,
      signal,
      isInKeyBytes: part === "key" && idLocation === "prefix",
    });
    const label = writeLabel(idLocation === "header" ? (guid ?? id) : id, this.#format.messageIndexes);
    this.labels.set(subject, label);
    return label;
  }

  #readerFor(writer: SchemaSource): RecordReader<T> {
    const { schema, readerFor, read } = this.#format;
    if (writer.type !== schema.type) throw new SchemaError(`its format is ${writer.type}, and this codec reads ${schema.type}`);
    return readerFor?.(writer) ?? afterId(read);
  }
}

const NO_HEADERS: readonly Header[] = [];

class RegistryTopicCodec<T, Input> implements TopicCodec<T, Input> {
  headers = NO_HEADERS;
  readonly #format: ValueFormat<T, Input>;
  readonly #context: CodecContext;
  readonly #connection: RegistryConnection<T> | undefined;
  readonly #subject: string;
  /** Undefined if records are read by their writers' schemas. */
  readonly #readWithoutWriter: RecordReader<T> | undefined;
  /** Bytes before the payload. They are known before the id is, so a value can be encoded at once. */
  readonly #prefixLength: number;
  #label: Uint8Array | undefined;

  constructor(format: ValueFormat<T, Input>, settings: Settings, context: CodecContext, connection: RegistryConnection<T> | undefined) {
    this.#format = format;
    this.#context = context;
    this.#connection = connection;
    this.#subject = settings.subjectOf(context.topic, context.part);
    this.#readWithoutWriter = format.readerFor === null || connection === undefined ? format.readWithoutWriter : undefined;
    this.#prefixLength = settings.idLocation === "header" ? 0 : writeLabel(0, format.messageIndexes).length;
  }

  encode(value: Input): Uint8Array | CodecStep<Uint8Array> {
    const bytes = this.#format.write(value, this.#prefixLength);
    const label = this.#label ?? this.#connection?.labels.get(this.#subject);
    if (label !== undefined) return this.#labeled(bytes, label);
    const step: CodecStep<Uint8Array> = async (signal) =>
      this.#labeled(bytes, await this.#connected().register(this.#subject, this.#context.part, signal));
    return Object.assign(step, { heldBytes: bytes.length });
  }

  prepareDecode(bytes: Uint8Array, headers: readonly Header[]): CodecStep<void> | null {
    if (this.#readWithoutWriter !== undefined) return null;
    const id = readSchemaId(labelOf(bytes, headers, this.#context.part));
    if (id === null || this.#connection?.readers.has(id, this.#subject)) return null;
    return async (signal) => this.#connected().readers.fetch(id, this.#subject, signal);
  }

  decode(bytes: Uint8Array, headers: readonly Header[]): T {
    const { name, read, readsUnlabeled } = this.#format;
    const label = labelOf(bytes, headers, this.#context.part);
    const id = readSchemaId(label);
    if (id === null && readsUnlabeled === true) return read(bytes, 0);
    if (id === null) throw new ValueError(`The ${this.#context.part} names no schema, so it was not written by a registry's ${name} codec`);
    return (this.#readWithoutWriter ?? this.#connected().readers.get(id, this.#subject))(bytes, label, idLength(id));
  }

  #labeled(bytes: Uint8Array, label: Uint8Array): Uint8Array {
    if (this.#prefixLength === 0 && this.#label === undefined) this.headers = [{ key: schemaIdHeaders[this.#context.part], value: label }];
    this.#label = label;
    for (let index = 0; index < this.#prefixLength; index++) bytes[index] = label[index] as number;
    return bytes;
  }

  #connected(): RegistryConnection<T> {
    if (this.#connection !== undefined) return this.#connection;
    throw new OptionError(
      "schemaRegistry",
      `The ${this.#format.name} codec of topic "${this.#context.topic}" needs a schema registry: give the client the option schemaRegistry, such as "http://localhost:9094/registry"`,
    );
  }
}
