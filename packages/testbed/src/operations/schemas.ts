// Decoding and encoding for a test, with the cluster's registry and all permissions.
import type { OutgoingRecord, SchemaRegistryOptions } from "@ottla/client";
import { type CapturedSchema, encodingOf, type EncodingOptions, RecordEncoder, type RecordPart, schemaIdHeaders } from "@ottla/records";
import type { SchemaId, SchemaRegistry, SubjectVersion } from "@ottla/schemas";
import type { BrokerCluster } from "../brokers/broker-cluster.ts";
import { ADMINISTRATOR } from "../brokers/cluster-security.ts";

const INCOMPATIBLE = 409;
const ID_BYTES = 5;
const GUID_BYTES = 17;
/** The prefix of a subject in a context of Confluent's registry. This registry has no contexts. */
const CONTEXT = /^:\.[^:]*:/;

export function registryAccess({ schemaRegistry: url, logins }: BrokerCluster): SchemaRegistryOptions {
  return { url, ...(logins && { username: ADMINISTRATOR, password: logins.passwords[ADMINISTRATOR] ?? "" }) };
}

/** Loads the schema libraries. */
export async function openRegistry(cluster: BrokerCluster): Promise<SchemaRegistry> {
  const { SchemaRegistry } = await import("@ottla/schemas");
  return new SchemaRegistry(registryAccess(cluster));
}

/** @returns the records themselves if the options ask for no encoding
 * @throws Error naming the record and the field */
export async function encodeRecords(
  cluster: BrokerCluster,
  topic: string,
  records: readonly OutgoingRecord[],
  options: EncodingOptions,
  signal: AbortSignal,
): Promise<readonly OutgoingRecord[]> {
  const encoding = encodingOf(options);
  if (encoding === null) return records;
  const encoder = await RecordEncoder.open(await openRegistry(cluster), topic, encoding, signal);
  const encoded: OutgoingRecord[] = [];
  for (const [at, { headers = [], ...fields }] of records.entries()) {
    const record = { ...fields, headers: Array.isArray(headers) ? headers : Object.entries(headers) };
    encoded.push(
      await encoder.encode({ record, line: at + 1, sharesLine: false, origin: { place: `Record ${at + 1}`, notation: undefined } }),
    );
  }
  return encoded;
}

/** A schema of a capture, with the topic for which it was saved. */
export interface TopicSchema extends CapturedSchema {
  readonly topic: string;
}

type LoadedSchema = TopicSchema & { readonly localId: number };

/** Registers the schemas of a capture.
 * @returns a function that gives a captured record the ids of this registry */
export async function registerCaptured(
  cluster: BrokerCluster,
  captured: readonly TopicSchema[],
): Promise<(topic: string, record: OutgoingRecord) => OutgoingRecord> {
  if (captured.length === 0) return (_, record) => record;
  const { SchemaRecords, SchemaRegistryError } = await import("@ottla/schemas");
  const registry = await openRegistry(cluster);
  const registered = new Map<CapturedSchema, SubjectVersion | null>();
  const register = async (schema: CapturedSchema): Promise<SubjectVersion> => {
    const known = registered.get(schema);
    if (known === null) throw new Error(`The captured schema ${schema.id} refers to itself`);
    if (known !== undefined) return known;
    registered.set(schema, null);
    const references = [];
    for (const { name, subject, version } of schema.references) {
      const referred = captured.find((each) => each.subject === subject && each.version === version);
      if (referred === undefined)
        throw new Error(`The capture lacks version ${version} of ${subject}, which schema ${schema.id} refers to`);
      const here = await register(referred);
      references.push({ name, subject: here.subject, version: here.version });
    }
    const body = { type: schema.type, text: schema.text, references };
    let subject = schema.subject.replace(CONTEXT, "");
    await registry.register(subject, body).catch((error: unknown) => {
      // The test may have registered a later version already. Readers need only the id.
      if (!(error instanceof SchemaRegistryError) || error.status !== INCOMPATIBLE) throw error;
      subject = `${schema.subject.replace(CONTEXT, (context) => `${context.slice(2, -1)}.`)}-captured-${schema.id}`;
      return registry.register(subject, body);
    });
    const version = await registry.lookUp(subject, body);
    registered.set(schema, version);
    return version;
  };
  const byId = new Map<SchemaId | null, LoadedSchema[]>();
  for (const schema of captured.toSorted((a, b) => (a.version ?? 0) - (b.version ?? 0)))
    byId.set(schema.id, [...(byId.get(schema.id) ?? []), { ...schema, localId: (await register(schema)).id }]);
  const records = new SchemaRecords(registry);
  const withNewId = <T extends string | Uint8Array | null | undefined>(content: T, topic: string, part: RecordPart): T | Uint8Array => {
    if (content === null || content === undefined) return content;
    const bytes = Buffer.from(content);
    const oldId = records.idOf(bytes, [], "value");
    const id = localIdOf(byId.get(oldId) ?? [], topic, part);
    if (id === undefined) return content;
    const label = Buffer.alloc(ID_BYTES);
    label.writeInt32BE(id, 1);
    return Buffer.concat([label, bytes.subarray(typeof oldId === "number" ? ID_BYTES : GUID_BYTES)]);
  };
  return (topic, record) => {
    let headers = (record.headers ?? []) as readonly (readonly [string, string | Uint8Array | null])[];
    const changed = { ...record };
    for (const part of ["key", "value"] as const) {
      const header = schemaIdHeaders[part];
      if (!headers.some(([name]) => name === header)) changed[part] = withNewId(record[part] ?? null, topic, part);
      else headers = headers.map(([name, content]) => [name, name === header ? withNewId(content, topic, part) : content]);
    }
    return { ...changed, headers };
  };
}

/** Chooses among the captured schemas with one id, which may come from several contexts.
 * @throws Error if the capture does not say which is meant */
function localIdOf(schemas: readonly LoadedSchema[], topic: string, part: RecordPart): number | undefined {
  const ofTopic = schemas.filter((schema) => schema.topic === topic);
  const ofPart = ofTopic.filter((schema) => schema.part === part);
  const ofSubject = ofTopic.filter(({ subject }) => subject.replace(CONTEXT, "") === `${topic}-${part}`);
  const [first, ...others] = [ofPart, ofSubject, ofTopic].find(({ length }) => length > 0) ?? schemas;
  if (first === undefined || others.every(({ localId }) => localId === first.localId)) return first?.localId;
  throw new Error(
    `The capture has several schemas with the id ${first.id}, and does not say which one the ${part}s of topic "${topic}" have; capture that topic again, into a file of its own`,
  );
}
