import type { Admin, OutgoingRecord } from "@ottla/client";
import { ottlaCommand, partitionOfKey, ProtocolError } from "@ottla/protocol";
import { advice, type Advice, option } from "./advice.ts";
import { InputError } from "./errors.ts";
import { findTopic } from "./find-topic.ts";
import type { InputFormat, InputRecord } from "./input.ts";

/** The retention is not looked up for younger records, so that a live feed costs no extra request. */
const FRESH_MS = 60_000;
/** Kafka's default, for a user who may not read the settings. */
const ASSUMED_RETENTION_MS = 7 * 86_400_000;
/** The largest number of partitions that is guessed from keys. */
const GUESSED_PARTITIONS_MAX = 100;
const KEEP_FOR_EVER = { "retention.ms": "-1" };

export interface ImportTargetOptions {
  readonly admin: Admin;
  readonly topic: string;
  /** False if the target only checks, and creates nothing. */
  readonly mayCreateTopic: boolean;
  /** The flags with which a suggested command reaches this cluster. */
  readonly connectionFlags: readonly string[];
}

/**
 * The topic into which records with their own partitions and timestamps are imported. A missing topic is created so that it keeps them all.
 * A topic that exists is never changed: records that it has no partition for, or would delete at once, are rejected. But a topic with a
 * single partition takes the exported records of any partition, because that keeps both their order and the records of a key together.
 */
export class ImportTarget {
  readonly #options: ImportTargetOptions;
  readonly #format: InputFormat;
  readonly #tell: (text: string | Advice) => void;
  readonly #signal: AbortSignal;
  /** `missing`: the topic is left to the producer, which either creates it or fails. */
  #state: "unknown" | "existing" | "created" | "missing" = "unknown";
  #partitions = 0;
  /** Records up to this age are known to be kept. */
  #keptAgeMs = FRESH_MS;

  constructor(options: ImportTargetOptions, format: InputFormat, tell: (text: string | Advice) => void, signal: AbortSignal) {
    this.#options = options;
    this.#format = format;
    this.#tell = tell;
    this.#signal = signal;
  }

  /** Whether the record is known to fit, so that it needs no {@link admit}. */
  fits(input: InputRecord): boolean {
    return !this.#lacksPartition(input) && !this.#isTooOld(input) && !(input.isExported === true && this.#state === "unknown");
  }

  /** Resolves once the topic will store and keep the records.
   * @throws InputError */
  async admit(inputs: readonly InputRecord[]): Promise<void> {
    if (inputs.every((input) => this.fits(input))) return;
    if (this.#state === "unknown") await this.#open(inputs);
    for (const input of inputs) {
      if (this.#lacksPartition(input)) await this.#requirePartition(input);
      if (this.#isTooOld(input)) await this.#requireRetention(input);
    }
  }

  /** The record as it is sent, once it has been admitted. */
  placed(input: InputRecord): InputRecord {
    return this.#isMerged(input) ? { ...input, record: { ...input.record, partition: 0 } } : input;
  }

  #isMerged({ isExported }: InputRecord): boolean {
    return isExported === true && this.#state === "existing" && this.#partitions === 1 && this.#format.partition === undefined;
  }

  #lacksPartition(input: InputRecord): boolean {
    const { partition } = input.record;
    if (this.#isMerged(input)) return false;
    return partition !== undefined && partition >= this.#partitions && this.#format.partition === undefined;
  }

  #isTooOld({ record }: InputRecord): boolean {
    return this.#format.timestamps !== "keep" && ageMsOf(record) > this.#keptAgeMs;
  }

  async #open(inputs: readonly InputRecord[]): Promise<void> {
    const { admin, topic, mayCreateTopic } = this.#options;
    this.#state = "existing";
    this.#partitions = await this.#countPartitions();
    if (this.#partitions > 0) return;
    const mayCreate = await this.#mayCreate();
    if (!mayCreateTopic || mayCreate !== true) {
      this.#state = "missing";
      this.#partitions = Infinity;
      if (mayCreate !== "unknown") this.#keptAgeMs = Infinity;
      return;
    }
    // An export does not say whether its topic was compacted or how long it kept records. Only a copy without retention loses nothing.
    const isCopy = inputs.some(({ isExported }) => isExported);
    const named = inputs.flatMap(({ record }) => (record.partition === undefined ? [] : record));
    const layout = isCopy ? { configs: KEEP_FOR_EVER, ...(named.length > 0 && { partitions: guessPartitions(named) }) } : {};
    const { existed, partitions } = await admin.createTopic({ name: topic, ...layout }, { ifNotExists: true, signal: this.#signal });
    this.#partitions = partitions;
    if (existed) return;
    this.#state = "created";
    if (!isCopy) return;
    this.#onKeptForEver();
    if (inputs.every(({ record: { key = null } }) => key !== null))
      this.#tell(
        `Hint: the copy is not compacted, so it keeps replaced and deleted values. If the original is compacted, run: ${this.#alterCommand("--set", "cleanup.policy=compact")}\n`,
      );
  }

  async #requirePartition({ line, record: { partition = 0 } }: InputRecord): Promise<void> {
    const { admin, topic } = this.#options;
    // The input names the partition of each record, so added partitions move no key.
    if (this.#state === "created") await admin.createPartitions(topic, partition + 1, { signal: this.#signal, force: true });
    this.#partitions = this.#state === "created" ? partition + 1 : await this.#countPartitions();
    if (partition < this.#partitions) return;
    throw new InputError(
      advice`Line ${line} has a record for partition ${partition}, but topic ${topic} has only 0 to ${this.#partitions - 1}. Let the keys choose the partitions with ${option("repartition")}, import into a new topic, or add partitions: ${this.#alterCommand("--partitions", String(partition + 1))}`,
    );
  }

  async #requireRetention(input: InputRecord): Promise<void> {
    const { admin, topic } = this.#options;
    const retentionMs = this.#state === "missing" ? null : await retentionMsOf(admin, topic, this.#signal).catch(nullIfDenied);
    this.#keptAgeMs = retentionMs ?? ASSUMED_RETENTION_MS;
    if (!this.#isTooOld(input)) return;
    if (this.#state === "created") {
      await admin.alterConfigs([{ resource: { topic }, set: KEEP_FOR_EVER }], { signal: this.#signal });
      return this.#onKeptForEver();
    }
    const fate =
      retentionMs === null
        ? `a default retention would delete at once, and you may not read the settings of topic ${topic}`
        : `the retention of topic ${topic} (retention.ms=${retentionMs}) would delete at once`;
    throw new InputError(
      advice`Line ${input.line} has a record from ${new Date(input.record.timestamp ?? 0).toISOString()}, which ${fate}. Raise the retention (${this.#alterCommand("--set", "retention.ms=-1")}), or give the records the current time with ${option("timestamps", "now")}. ${option("timestamps", "keep")} writes them anyway`,
    );
  }

  #onKeptForEver(): void {
    this.#keptAgeMs = Infinity;
    this.#tell(`Topic ${this.#options.topic} was created with retention.ms=-1, so that it keeps the imported records\n`);
  }

  #alterCommand(...flags: string[]): string {
    return ottlaCommand("topic alter", [this.#options.topic], [...flags, ...this.#options.connectionFlags]);
  }

  /** @returns 0 if the topic does not exist */
  async #countPartitions(): Promise<number> {
    return (await findTopic(this.#options.admin, this.#options.topic, this.#signal))?.partitions.length ?? 0;
  }

  /** Whether the cluster allows creating topics automatically. */
  async #mayCreate(): Promise<boolean | "unknown"> {
    const { admin } = this.#options;
    const { nodes } = await admin.describeCluster({ signal: this.#signal });
    const described = await admin
      .describeConfigs([{ broker: nodes[0]?.nodeId ?? "default" }], { names: ["auto.create.topics.enable"], signal: this.#signal })
      .catch(nullIfDenied);
    return described === null ? "unknown" : described[0]?.configs[0]?.value === "true";
  }
}

export function nullIfDenied(error: unknown): null {
  if (error instanceof ProtocolError && error.error.endsWith("_AUTHORIZATION_FAILED")) return null;
  throw error;
}

/** 0 for a record without a timestamp, whose retention begins when it is written. */
export function ageMsOf({ timestamp = -1 }: OutgoingRecord): number {
  return timestamp < 0 ? 0 : Date.now() - timestamp;
}

/** The age at which a topic deletes a record, by the record's own timestamp; Infinity if it never does. */
export async function retentionMsOf(admin: Admin, topic: string, signal: AbortSignal): Promise<number> {
  const names = ["retention.ms", "cleanup.policy", "message.timestamp.type"];
  const [described] = await admin.describeConfigs([{ topic }], { names, signal });
  const [retentionMs, policy, timestampType] = names.map((wanted) => described?.configs.find(({ name }) => name === wanted)?.value);
  const expires = Number(retentionMs ?? -1) >= 0 && policy?.includes("delete") !== false && timestampType !== "LogAppendTime";
  return expires ? Number(retentionMs) : Infinity;
}

/**
 * Guesses the partition count of an exported topic. The file does not state it, and may have no record of the last partitions. With another
 * count, later records of a key would go to another partition than the imported ones.
 * @returns the smallest count with which each key hashes to the partition of its record; the highest partition plus 1 if none fits, as
 *   when a capture has masked the keys
 */
export function guessPartitions(records: readonly OutgoingRecord[]): number {
  const needed = 1 + records.reduce((last, { partition = 0 }) => Math.max(last, partition), 0);
  const keyed = records.flatMap(({ key = null, partition }) =>
    key === null || partition === undefined ? [] : { key: Buffer.from(key), partition },
  );
  for (let count = needed; count <= GUESSED_PARTITIONS_MAX; count++)
    if (keyed.every(({ key, partition }) => partitionOfKey(key, count) === partition)) return count;
  return needed;
}
