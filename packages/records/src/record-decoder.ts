import type { Header, RecordView } from "@ottla/protocol";
import type { SchemaId, SchemaRecords, SchemaRegistry } from "@ottla/schemas";
import { BoundedMap } from "@ottla/host";
import { type DecodedPart, type DecodedRecord, type RecordPart, schemaIdHeaders, type SchemaLabel } from "./decoded-record.ts";
import { compactJson, jsonString, jsonTypeOf } from "./json-parts.ts";

type Schemas = typeof import("@ottla/schemas") & typeof import("@ottla/schemas/internal");

/** What is known of an id besides its schema: where it is registered, or why the user may not read it. */
type IdFacts = { readonly versions: readonly Required<Pick<SchemaLabel, "subject" | "version">>[] } | { readonly denial: string };

/** A schema id that was found in a topic's keys or values, with the strings that decoding derives from it. */
interface IdUse {
  readonly id: SchemaId;
  readonly topic: string;
  readonly subject: string;
  /** The key under which the decoder caches the id's {@link IdFacts}. */
  readonly key: string;
  /** The label of the last decoded record, without that record's union branches. It is reused until the facts change. */
  last?: { readonly label: SchemaLabel; readonly facts: IdFacts };
}

interface DecoderOptions {
  /** Whether records keep their bytes if the registry cannot be asked. */
  readonly isRegistryOptional?: boolean;
  /** Whether the output has the schema labels or the bytes, and so the branches of Avro unions. Otherwise a hidden one causes a warning. */
  readonly keepsBranches?: boolean;
}

const MAX_IDS = 1000;
const FORBIDDEN = 403;
const OPTIONAL_REGISTRY_TIMEOUT_MS = 5000;

/** Decodes keys and values by the schemas that they name. */
export class RecordDecoder {
  readonly #schemas: Schemas;
  readonly #registry: SchemaRegistry;
  readonly #records: SchemaRecords;
  readonly #parts: readonly RecordPart[];
  /** By id and subject, because an id means another schema in each context of a registry. */
  readonly #facts = new BoundedMap<string, IdFacts>(MAX_IDS);
  /** The schema ids of the previous key and value. Consecutive records mostly share them, which saves building the strings again. */
  readonly #lastUses: Partial<Record<RecordPart, IdUse>> = {};
  readonly #isRegistryOptional: boolean;
  /** Why an optional registry has failed. It is not asked again, because each id would cost another timeout. */
  #outage: string | null = null;
  #registryProblem: string | null = null;

  /** Loads the schema libraries. */
  static async open(
    registry: SchemaRegistry,
    parts: readonly RecordPart[] = ["key", "value"],
    options: DecoderOptions = {},
  ): Promise<RecordDecoder> {
    const schemas = { ...(await import("@ottla/schemas")), ...(await import("@ottla/schemas/internal")) };
    return new RecordDecoder(schemas, registry, parts, options);
  }

  private constructor(
    schemas: Schemas,
    registry: SchemaRegistry,
    parts: readonly RecordPart[],
    { isRegistryOptional = false, keepsBranches = false }: DecoderOptions,
  ) {
    this.#schemas = schemas;
    this.#registry = registry;
    this.#records = new schemas.SchemaRecords(registry, { keepsBranches });
    this.#parts = parts;
    this.#isRegistryOptional = isRegistryOptional;
  }

  /** The first reason for which the registry has not given a schema: it is forbidden, or an optional registry has failed. */
  get registryProblem(): string | null {
    return this.#registryProblem;
  }

  /** Fetches the schemas of a record.
   * @returns null if there is nothing to wait for
   * @throws SchemaRegistryError if the registry cannot be asked, which says nothing about the record */
  prepare(record: RecordView, signal: AbortSignal): Promise<unknown> | null {
    const headers = headersOf(record);
    const steps: Promise<void>[] = [];
    for (const part of this.#parts) {
      const step = this.#preparePart(record, headers, part, signal);
      if (step !== null) steps.push(step);
    }
    return steps.length === 0 ? null : Promise.all(steps);
  }

  /** Call {@link prepare} first. A key or value that names no schema, or cannot be decoded, keeps its bytes. */
  decode(record: RecordView): DecodedRecord {
    const { topic, partition, offset, timestamp } = record;
    const headers = headersOf(record);
    const decoded = { key: this.#decodePart(record, headers, "key"), value: this.#decodePart(record, headers, "value") };
    if (decoded.key === null && decoded.value === null) return record;
    const [key, value] = [contentOf(decoded.key) ?? record.key, contentOf(decoded.value) ?? record.value];
    return { topic, partition, offset, timestamp, key, value, headers: record.headers, decoded };
  }

  /** {@link prepare} and {@link decode}. */
  async read(record: RecordView, signal: AbortSignal): Promise<DecodedRecord> {
    await this.prepare(record, signal);
    return this.decode(record);
  }

  #preparePart(record: RecordView, headers: readonly Header[], part: RecordPart, signal: AbortSignal): Promise<void> | null {
    const bytes = record[part];
    const id = bytes === null ? null : this.#idOf(bytes, headers, part);
    if (bytes === null || id === null) return null;
    const use = this.#useOf(id, record.topic, part);
    const facts = this.#facts.get(use.key);
    if (facts !== undefined && "denial" in facts) return null;
    if (facts === undefined && this.#outage !== null) return null;
    const fetched = this.#records.prepare(bytes, headers, part, { topic: record.topic, signal });
    return fetched === null ? null : this.#learn(use, fetched, signal);
  }

  async #learn({ id, subject, key }: IdUse, fetched: Promise<void>, signal: AbortSignal): Promise<void> {
    let facts: IdFacts;
    try {
      await this.#withTimeout(fetched);
      facts = { versions: await this.#withTimeout(this.#versionsOf(id, subject, signal)) };
    } catch (error) {
      if (!(error instanceof this.#schemas.SchemaRegistryError)) throw error;
      // Otherwise one record that names a schema of another team would keep the user from reading the rest of the topic.
      const isForbidden = error.status === FORBIDDEN && error.errorCode !== null;
      if (!isForbidden && !this.#isRegistryOptional) throw error;
      if (!isForbidden) this.#outage = error.message;
      facts = { denial: `Cannot read schema ${id}. ${error.message}` };
      this.#registryProblem ??= facts.denial;
    }
    this.#facts.set(key, facts);
  }

  async #withTimeout<T>(response: Promise<T>): Promise<T> {
    if (!this.#isRegistryOptional) return await response;
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise<never>((_, reject) => {
      const message = `The schema registry did not respond within ${OPTIONAL_REGISTRY_TIMEOUT_MS} ms`;
      timer = setTimeout(() => reject(new this.#schemas.SchemaRegistryError(message, { retriable: true })), OPTIONAL_REGISTRY_TIMEOUT_MS);
    });
    return await Promise.race([response, timeout]).finally(() => clearTimeout(timer));
  }

  async #versionsOf(id: SchemaId, topicSubject: string, signal: AbortSignal): Promise<{ subject: string; version: number }[]> {
    if (typeof id !== "number") return [];
    const ask = (query: string): Promise<unknown> =>
      this.#registry.call("GET", `/schemas/ids/${id}/versions${query}`, undefined, { signal });
    try {
      const versions = await ask(`?subject=${encodeURIComponent(topicSubject)}`).catch((error: unknown) => {
        // As for the schema itself: some registries take the subject as a filter.
        if (this.#schemas.isNotRegistered(error)) return ask("");
        throw error;
      });
      return Array.isArray(versions)
        ? versions.map(({ subject, version }) => ({ subject: String(subject), version: Number(version) }))
        : [];
    } catch (error) {
      // Records can be read without this, and not every registry has the call.
      if (error instanceof this.#schemas.SchemaRegistryError) return [];
      throw error;
    }
  }

  #decodePart(record: RecordView, headers: readonly Header[], part: RecordPart): DecodedPart | null {
    const bytes = record[part];
    const id = bytes === null || !this.#parts.includes(part) ? null : this.#idOf(bytes, headers, part);
    if (bytes === null || id === null) return null;
    const use = this.#useOf(id, record.topic, part);
    const facts =
      this.#facts.get(use.key) ?? (this.#outage === null ? { versions: [] } : { denial: `Cannot read schema ${id}. ${this.#outage}` });
    if ("denial" in facts) return { error: facts.denial };
    try {
      const found = this.#records.decode(bytes, headers, part, record.topic);
      if (found === null) return null;
      const { id, type, name } = found.schema;
      // One Protobuf schema has several messages, so the name can change.
      if (use.last?.facts !== facts || use.last.label.name !== name) {
        const version =
          facts.versions.find(({ subject }) => subject === use.subject || subject.endsWith(`:${use.subject}`)) ?? facts.versions[0];
        use.last = { label: { id, type, name, ...version }, facts };
      }
      const { branches } = found;
      const schema = branches === undefined ? use.last.label : { ...use.last.label, branches };
      return { schema, json: compactJson(Buffer.from(found.json.trim())), encode: found.encode };
    } catch (error) {
      if (error instanceof this.#schemas.ValueError || error instanceof this.#schemas.SchemaError) return { error: error.message };
      throw error;
    }
  }

  #useOf(id: SchemaId, topic: string, part: RecordPart): IdUse {
    const last = this.#lastUses[part];
    if (last?.id === id && last.topic === topic) return last;
    const subject = `${topic}-${part}`;
    return (this.#lastUses[part] = { id, topic, subject, key: `${id} ${subject}` });
  }

  #idOf(bytes: Uint8Array, headers: readonly Header[], part: RecordPart): SchemaId | null {
    const id = this.#records.idOf(bytes, headers, part);
    // Ids begin at 1. What looks like 0 is a number in 8 bytes, as Java's LongSerializer writes keys.
    return id === 0 ? null : id;
  }
}

/** Only those with schema ids: a record can have very many. */
function headersOf(record: RecordView): Header[] {
  let found: Map<string, Header> | undefined;
  for (const header of record.headers)
    if (header.value !== null && (header.key === schemaIdHeaders.key || header.key === schemaIdHeaders.value))
      (found ??= new Map()).set(header.key, header);
  return found === undefined ? [] : [...found.values()];
}

function contentOf(part: DecodedPart | null): Uint8Array | undefined {
  const json = part?.json;
  return json !== undefined && jsonTypeOf(json) === "string" ? Buffer.from(jsonString(json)) : json;
}
