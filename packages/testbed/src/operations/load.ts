import { readFile } from "node:fs/promises";
import { Readable } from "node:stream";
import type { Admin, OutgoingRecord } from "@ottla/client";
import { decodeText, messageOf } from "@ottla/host";
import { ageMsOf, type CapturedSchema, guessPartitions, type InputFormat, inputRecords, LineRanges, retentionMsOf } from "@ottla/records";
import type { BrokerCluster } from "../brokers/broker-cluster.ts";
import { registerCaptured, type TopicSchema } from "./schemas.ts";

/** How a capture file is parsed: one JSON record per line. */
const format: InputFormat = {
  format: "json-records",
  keySeparator: undefined,
  csv: { columns: undefined, keyColumn: undefined, delimiter: undefined, hasQuotes: true, numbers: false },
  headers: [],
  partition: undefined,
  encoding: undefined,
  lines: new LineRanges(), // all lines
};

/**
 * Writes the records of files that `ottla capture` has created. They keep their old timestamps, so retention is turned off to keep them
 * from expiring.
 */
export class CaptureLoader {
  readonly #cluster: BrokerCluster;
  /** The topics whose retention is turned off for loaded records. */
  readonly #retentionOff = new Set<string>();

  constructor(cluster: BrokerCluster) {
    this.#cluster = cluster;
  }

  /** Writes each record with its topic, partition and timestamp, keeping the order within each partition.
   * @returns the number of records
   * @throws Error naming the line and what is wrong with it, or a topic whose own retention would delete records at once */
  async load(path: string): Promise<number> {
    const { ottla } = this.#cluster;
    const lines = (await readText(path)).split("\n");
    const topics = [...new Set(lines.flatMap((line, at) => (line.trim() === "" ? [] : topicOf(line, path, at + 1))))];
    const withLocalIds = await registerCaptured(this.#cluster, lines.flatMap(capturedSchemaOf));
    const { signal } = new AbortController();
    const recordsByTopic = new Map<string, OutgoingRecord[]>();
    for (const topic of topics) {
      // The lines of other topics are blanked, not removed, so that errors have the right line number.
      const topicLines = lines.map((line, at) => (line.trim() !== "" && topicOf(line, path, at + 1) === topic ? line : "")).join("\n");
      const source = { name: path, bytes: Readable.from([Buffer.from(topicLines)]) };
      const records: OutgoingRecord[] = [];
      const ignoreWarning = (): void => {};
      for await (const { record } of inputRecords([source], format, signal, ignoreWarning)) records.push(record);
      await ensureTopic(ottla.admin(), topic, records);
      await this.#disableRetention(topic);
      const retentionMs = await retentionMsOf(ottla.admin(), topic, signal);
      if (records.some((record) => ageMsOf(record) > retentionMs))
        throw new Error(
          `${path} has records that topic ${topic} would delete at once, because it sets retention.ms=${retentionMs}; nothing was loaded. Create the topic without that setting, or remove "timestamp" from the lines`,
        );
      recordsByTopic.set(topic, records);
    }
    await using producer = ottla.producer();
    let count = 0;
    for (const [topic, records] of recordsByTopic) {
      await producer.sendAll(
        topic,
        records.map((record) => withLocalIds(topic, record)),
      );
      count += records.length;
    }
    return count;
  }

  /** Gives the topics their usual retention again, for the next test. */
  async restoreRetention(): Promise<void> {
    if (this.#retentionOff.size === 0) return;
    const admin = this.#cluster.ottla.admin();
    const topics = (await admin.listTopics()).filter((topic) => this.#retentionOff.has(topic));
    if (topics.length > 0) await admin.alterConfigs(topics.map((topic) => ({ resource: { topic }, set: { "retention.ms": null } })));
    this.#retentionOff.clear();
  }

  /** Turns retention off, unless the topic has its own `retention.ms`. */
  async #disableRetention(topic: string): Promise<void> {
    const admin = this.#cluster.ottla.admin();
    const [described] = await admin.describeConfigs([{ topic }]);
    if (described?.configs.some(({ name, source }) => name === "retention.ms" && source === "topic")) return;
    await admin.alterConfigs([{ resource: { topic }, set: { "retention.ms": "-1" } }]);
    this.#retentionOff.add(topic);
  }
}

async function readText(path: string): Promise<string> {
  const bytes = await readFile(path);
  try {
    return decodeText(bytes);
  } catch (cause) {
    throw new Error(`Cannot read ${path}: ${messageOf(cause)}`, { cause });
  }
}

function capturedSchemaOf(line: string): TopicSchema[] {
  if (!line.includes('"capturedSchema"')) return [];
  const { topic, capturedSchema }: { topic: string; capturedSchema?: CapturedSchema } = JSON.parse(line);
  return capturedSchema === undefined ? [] : [{ ...capturedSchema, topic }];
}

function topicOf(line: string, path: string, number: number): string {
  let parsed: unknown;
  try {
    parsed = JSON.parse(line);
  } catch (cause) {
    throw new Error(`${path}, line ${number} is not valid JSON`, { cause });
  }
  const topic: unknown = typeof parsed === "object" && parsed !== null && "topic" in parsed ? parsed.topic : undefined;
  if (typeof topic === "string") return topic;
  throw new Error(`${path}, line ${number} names no topic; expected a line as ottla capture writes it: {"topic": "orders", "value": …}`);
}

/** Creates the topic, or adds partitions to it, so that every partition that the records name exists. */
async function ensureTopic(admin: Admin, name: string, records: readonly OutgoingRecord[]): Promise<void> {
  const needed = 1 + records.reduce((last, { partition = 0 }) => Math.max(last, partition), 0);
  const partitions = guessPartitions(records);
  const { partitions: present } = await admin.createTopic({ name, partitions }, { ifNotExists: true });
  if (present < needed) await admin.createPartitions(name, partitions, { force: true });
}
