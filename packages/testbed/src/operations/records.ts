import type { ConsumerRecord, OutgoingRecord, RecordMetadata } from "@ottla/client";
import { type EncodingOptions, RecordDecoder, type SchemaLabel } from "@ottla/records";
import type { BrokerCluster } from "../brokers/broker-cluster.ts";
import { encodeRecords, openRegistry } from "./schemas.ts";
import { consumerCauses } from "./usual-causes.ts";
import { pollUntil, timeoutMessage, seconds } from "./waiting.ts";

/** A record as plain data, so that it can be posted from the brokers' thread to the test. */
export interface PlainRecord {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: number;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly (readonly [name: string, value: Uint8Array | null])[];
  /** Only for what names a schema, if decoding was asked for. */
  readonly decoded?: Readonly<
    Record<"key" | "value", { readonly schema: SchemaLabel; readonly json: string } | { readonly error: string } | null>
  >;
}

/** The number of characters of a key or value, and the number of records, that an error message shows. */
const SHOWN_CHARACTERS = 100;
const SHOWN_RECORDS = 10;
/** The timeout for reading all records of a topic. */
const READ_TIMEOUT_MS = 30_000;

/** Writes records. Resolves once all in-sync replicas have them. */
export async function send(
  cluster: BrokerCluster,
  topic: string,
  given: readonly OutgoingRecord[],
  timeoutMs: number,
  encoding: EncodingOptions = {},
): Promise<RecordMetadata[]> {
  const records = await encodeRecords(cluster, topic, given, encoding, AbortSignal.timeout(READ_TIMEOUT_MS));
  await using producer = cluster.ottla.producer({ lingerMs: 0, deliveryTimeoutMs: Math.max(10, Math.ceil(timeoutMs)) });
  return await producer.sendAll(topic, records);
}

/** Waits until a topic has at least `count` records, and returns all its records, the oldest first.
 * @throws Error on timeout, listing the records that did arrive */
export async function waitForTopicRecords(cluster: BrokerCluster, topic: string, count: number, timeoutMs: number): Promise<PlainRecord[]> {
  const hasAll = count === 0 || (await arriveInTime(cluster, topic, count, timeoutMs));
  const explain = async (signal: AbortSignal): Promise<string> =>
    (await Promise.all([explainMissing(cluster, topic, count, timeoutMs, signal), consumerCauses(cluster, signal)])).join("");
  if (!hasAll) throw new Error(await timeoutMessage(explain));
  if (cluster.isImitation) await untilCommitsAreVisible(cluster);
  const records = await readAll(cluster, topic, AbortSignal.timeout(READ_TIMEOUT_MS));
  return records.sort((a, b) => a.timestamp - b.timestamp || a.partition - b.partition || a.offset - b.offset);
}

/** Adds to each record what the schemas that it names make of it. */
export async function decodeRecords(cluster: BrokerCluster, records: readonly PlainRecord[]): Promise<PlainRecord[]> {
  const decoder = await RecordDecoder.open(await openRegistry(cluster));
  const signal = AbortSignal.timeout(READ_TIMEOUT_MS);
  const result: PlainRecord[] = [];
  for (const record of records) {
    const { decoded } = await decoder.read({ ...record, headers: record.headers.map(([key, value]) => ({ key, value })) }, signal);
    const [key = null, value = null] = [decoded?.key, decoded?.value].map((part) =>
      part?.json === undefined ? part : { schema: part.schema, json: part.json.toString() },
    );
    result.push({ ...record, decoded: { key, value } });
  }
  return result;
}

/** An imitated cluster answers a commit before its markers are written, but a test must see what its code has committed. */
async function untilCommitsAreVisible({ ottla }: BrokerCluster): Promise<void> {
  const committing = async (): Promise<string[]> =>
    (await ottla.admin().listTransactions({ unfinished: true })).flatMap(({ transactionalId, state, changedMs }) =>
      state === "committing" ? `${transactionalId} ${changedMs}` : [],
    );
  const awaited = await committing();
  if (awaited.length === 0) return;
  await pollUntil(
    READ_TIMEOUT_MS,
    async () => ((await committing()).some((each) => awaited.includes(each)) ? undefined : true),
    async () => `A committed transaction has no markers after ${seconds(READ_TIMEOUT_MS)}`,
  );
}

/** Whether the topic has `count` records before the timeout. The topic may be created during the wait. */
async function arriveInTime({ ottla }: BrokerCluster, topic: string, count: number, timeoutMs: number): Promise<boolean> {
  const signal = AbortSignal.timeout(Math.ceil(timeoutMs));
  await using consumer = ottla.consumer({ assign: [topic], offsetReset: "earliest", count, maxWaitMs: 100, signal });
  let found = 0;
  for await (const _ of consumer) found++;
  return found === count;
}

/** The records that a topic has now.
 * @throws Error for a topic that does not exist */
async function readAll({ ottla }: BrokerCluster, topic: string, signal: AbortSignal): Promise<PlainRecord[]> {
  await using consumer = ottla.consumer({ assign: [topic], until: "end", expectsOpenTransactions: true, signal });
  const found: PlainRecord[] = [];
  for await (const record of consumer) found.push(plain(record));
  signal.throwIfAborted();
  return found;
}

function plain({ topic, partition, offset, timestamp, key, value, headers }: ConsumerRecord): PlainRecord {
  const pairs = headers.map((header) => [header.key, header.value] as const);
  return { topic, partition, offset, timestamp, key, value, headers: pairs };
}

async function explainMissing(
  cluster: BrokerCluster,
  topic: string,
  count: number,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<string> {
  const topics = (await cluster.ottla.admin().listTopics({ signal })).filter((name) => !name.startsWith("__"));
  if (!topics.includes(topic))
    return `There is no topic ${topic} after ${seconds(timeoutMs)}; existing topics: ${topics.join(", ") || "none"}`;
  // Reading the topic would wait for a repair.
  if (await hasDamagedRecords(cluster, topic, signal))
    return `${topic} still has damaged records after ${seconds(timeoutMs)}: only a broker with an intact replica can repair them`;
  const found = await readAll(cluster, topic, signal);
  const elsewhere = await Promise.all(
    topics.filter((name) => name !== topic).map(async (name) => ({ name, count: (await readAll(cluster, name, signal)).length })),
  );
  const others = elsewhere.filter((each) => each.count > 0).map((each) => `${each.name} has ${each.count}`);
  const lines = found.slice(0, SHOWN_RECORDS).map((record) => `\n  ${describeRecord(record)}`);
  const more = found.length > SHOWN_RECORDS ? `\n  and ${found.length - SHOWN_RECORDS} more` : "";
  return (
    `${topic} has ${found.length === 0 ? "no records" : `${found.length} of ${count} records`} after ${seconds(timeoutMs)}` +
    `${found.length === 0 ? "" : `:${lines.join("")}${more}\n`}${others.length === 0 ? "" : `; ${others.join(", ")}`}`
  );
}

async function hasDamagedRecords({ brokers, ottla }: BrokerCluster, topic: string, signal: AbortSignal): Promise<boolean> {
  // Other brokers may be frozen or cut off, and would use up the time for the explanation.
  const nodes = brokers.filter(({ wasDamaged }) => wasDamaged).map(({ nodeId }) => nodeId);
  const directories = nodes.length === 0 ? [] : await ottla.admin().describeLogDirs({ nodes, signal });
  return directories.some(({ partitions }) => partitions.some((log) => log.topic === topic && log.damaged.length > 0));
}

function describeRecord({ partition, offset, key, value }: PlainRecord): string {
  const text = (bytes: Uint8Array | null): string => (bytes === null ? "null" : Buffer.from(bytes).toString().slice(0, SHOWN_CHARACTERS));
  return `partition ${partition}, offset ${offset}: ${key === null ? "" : `${text(key)} `}${text(value)}`;
}
