import type { Header } from "@ottla/protocol";
import { SchemaError } from "../formats/errors.ts";
import { parseSchema } from "../formats/parse.ts";
import type { MessageIndexes, ParsedSchema, SchemaField, SchemaSource, SchemaType, UnionBranches } from "../formats/schema.ts";
import { SchemaCache } from "../registry/schema-cache.ts";
import { SchemaMap } from "../registry/schema-map.ts";
import type { RegistryCallOptions, SchemaId, SchemaRegistry } from "../registry/schema-registry.ts";
import { type CellConverter, cellConverter } from "./table-cells.ts";
import { idLength, labelOf, readMessageIndexes, readSchemaId, schemaIdHeaders, writeLabel } from "./wire-format.ts";

/** The schema of a record. */
export interface RecordSchema {
  readonly id: SchemaId;
  readonly type: SchemaType;
  /** The full name of the record or message, or the title. */
  readonly name: string | null;
}

/** Writes JSON as the keys or values of one schema. */
export interface SchemaEncoder {
  readonly schema: RecordSchema;
  /** @param branches those of the {@link DecodedValue} that the JSON comes from
   * @throws ValueError */
  encode(json: string, branches?: UnionBranches): Uint8Array;
}

/** An encoder for a schema of the caller's choice. */
export interface ChosenEncoder extends SchemaEncoder {
  /** The header that the record needs; null if the id is in the bytes. */
  readonly header: Header | null;
  /** The JSON for a row of a table, in which each cell has the type of its field. */
  readonly fromCells: CellConverter;
}

/** A key or value as JSON. `encode` writes other JSON in the same way, with the id where this record has it. */
export interface DecodedValue extends SchemaEncoder {
  readonly json: string;
  /** Missing if the JSON shows the branches of all its unions. */
  readonly branches?: UnionBranches;
}

/** Converts between JSON and the records of any schema in a registry, for tools that do not know the schemas beforehand. */
export class SchemaRecords {
  readonly #registry: SchemaRegistry;
  readonly #schemas: SchemaCache<ParsedSchema>;

  /** @param options.keepsBranches whether the caller keeps the `branches` of decoded values, which then cause no warning */
  constructor(registry: SchemaRegistry, { keepsBranches = false }: { readonly keepsBranches?: boolean } = {}) {
    this.#registry = registry;
    this.#schemas = new SchemaCache(registry, (source) => parseSchema(source, { lenient: true, keepsBranches }));
  }

  /** @returns null if the bytes name no schema */
  idOf(bytes: Uint8Array, headers: readonly Header[], part: "key" | "value"): SchemaId | null {
    return readSchemaId(labelOf(bytes, headers, part));
  }

  /** @param options with `topic`, the id is looked up in the registry's context that has the topic's subject
   * @returns null if `decode` can be called now, or else a promise after which it can
   * @throws SchemaRegistryError if the registry does not say whether it has the schema */
  prepare(
    bytes: Uint8Array,
    headers: readonly Header[],
    part: "key" | "value",
    options: RegistryCallOptions & { readonly topic?: string } = {},
  ): Promise<void> | null {
    const id = this.idOf(bytes, headers, part);
    const subject = subjectOf(options.topic, part);
    return id === null || this.#schemas.has(id, subject) ? null : this.#schemas.fetch(id, subject, options.signal);
  }

  /** @param topic as given to `prepare`
   * @returns null if the bytes name no schema
   * @throws ValueError if that schema is unknown, or they do not fit it */
  decode(bytes: Uint8Array, headers: readonly Header[], part: "key" | "value", topic?: string): DecodedValue | null {
    const label = labelOf(bytes, headers, part);
    const id = readSchemaId(label);
    if (id === null) return null;
    const parsed = this.#schemas.get(id, subjectOf(topic, part));
    const { indexes, end } =
      parsed.type === "PROTOBUF"
        ? readMessageIndexes(label, idLength(id), (found) => parsed.recordName(found) !== null)
        : { indexes: [], end: idLength(id) };
    const start = label === bytes ? end : 0;
    const hidden: { branches?: UnionBranches } = {};
    return {
      json: parsed.toJson(bytes.subarray(start), indexes, (branches) => (hidden.branches = branches)),
      schema: { id, type: parsed.type, name: parsed.recordName(indexes) },
      encode: (json, branches = hidden.branches) => Buffer.concat([bytes.subarray(0, start), parsed.fromJson(json, indexes, branches)]),
      ...hidden,
    };
  }

  /** @param which beside an id, `subject` selects the registry's context
   * @param options `message` names a Protobuf message, by default the first of the file; `headerOf` puts the id into the header for
   * keys or values
   * @throws SchemaRegistryError, SchemaError */
  encoder(
    which:
      | { readonly subject: string; readonly version?: number | "latest" | undefined }
      | { readonly id: SchemaId; readonly subject?: string },
    options: RegistryCallOptions & { readonly message?: string | undefined; readonly headerOf?: "key" | "value" | undefined } = {},
  ): Promise<ChosenEncoder> {
    return new SchemaEncoders().load(this.#registry, which, options);
  }
}

/** Makes encoders, and parses each text only once. It asks the registry every time, so it can serve users with different permissions. */
export class SchemaEncoders {
  readonly #parsed = new SchemaMap<ParsedSchema>();

  /** As {@link SchemaRecords.encoder}. */
  async load(registry: SchemaRegistry, ...[which, options = {}]: Parameters<SchemaRecords["encoder"]>): Promise<ChosenEncoder> {
    const found =
      "id" in which
        ? { ...(await registry.schema(which.id, { signal: options.signal, subject: which.subject })), id: which.id, guid: null }
        : await registry.version(which.subject, which.version ?? "latest", options);
    const parsed = this.#parse(await registry.withReferences(found, options));
    const indexes = parsed.type === "PROTOBUF" ? findMessage(parsed, options.message) : [];
    const schema = { id: found.id, type: parsed.type, name: parsed.recordName(indexes) };
    let convert: ChosenEncoder["fromCells"] | undefined;
    const fromCells: ChosenEncoder["fromCells"] = (cells, numberOf) =>
      (convert ??= cellConverter(fieldsOf(parsed, schema.name)))(cells, numberOf);
    if (options.headerOf !== undefined) {
      const header = { key: schemaIdHeaders[options.headerOf], value: writeLabel(found.guid ?? found.id, indexes) };
      return { schema, header, fromCells, encode: (json, branches) => parsed.fromJson(json, indexes, branches) };
    }
    const label = writeLabel(found.id, indexes);
    return {
      schema,
      header: null,
      fromCells,
      encode: (json, branches) => Buffer.concat([label, parsed.fromJson(json, indexes, branches)]),
    };
  }

  #parse(source: SchemaSource): ParsedSchema {
    const key = JSON.stringify(source);
    let parsed = this.#parsed.get(key);
    if (parsed === undefined) this.#parsed.add(key, source, (parsed = parseSchema(source, { lenient: true })));
    return parsed;
  }
}

function subjectOf(topic: string | undefined, part: "key" | "value"): string {
  return topic === undefined ? "" : `${topic}-${part}`;
}

/** The paths of Protobuf fields begin with their message, without its package. */
function fieldsOf(schema: ParsedSchema, name: string | null): SchemaField[] {
  if (schema.type !== "PROTOBUF" || name === null) return schema.fields();
  return schema.fields().flatMap(({ path, description }) => {
    const dot = path.lastIndexOf(".");
    return `.${name}`.endsWith(`.${path.slice(0, dot)}`) ? { path: path.slice(dot + 1), description } : [];
  });
}

function findMessage(schema: ParsedSchema, wanted: string | undefined): MessageIndexes {
  if (wanted === undefined) return [0];
  const all = [...messagesIn(schema, [])];
  const found = all.find(({ name }) => name === wanted) ?? all.find(({ name }) => name.endsWith(`.${wanted}`));
  if (found !== undefined) return found.indexes;
  const names = all.slice(0, 20).map(({ name }) => name);
  throw new SchemaError(`The schema has no message ${JSON.stringify(wanted)}; it has ${names.join(", ")}`);
}

function* messagesIn(schema: ParsedSchema, parent: MessageIndexes): Generator<{ name: string; indexes: MessageIndexes }> {
  for (let index = 0; ; index++) {
    const indexes = [...parent, index];
    const name = schema.recordName(indexes);
    if (name === null) return;
    yield { name, indexes };
    yield* messagesIn(schema, indexes);
  }
}
