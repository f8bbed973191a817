import { join } from "node:path";
import { Ottla, type OttlaOptions, type TopicPartition } from "@ottla/client";
import { Kafka, type KafkaConfig, logLevel } from "kafkajs";
import { NodeProcess } from "../../../test/rigs/node-process.ts";
import { ownCpuMs, threadsCpuMs } from "../process-usage.ts";
import { asText, orders, type TextRecord } from "./orders.ts";

/** One way to do an entry's work. It calls `trial.time` once, and returns what it has done, which must equal that of the other side. */
export type Side = (trial: Trial) => Promise<readonly string[]>;

export interface Entry {
  readonly name: string;
  /** Names the plain alternative. */
  readonly beside: string;
  /** The small and the large input, in records unless the entry says otherwise. Work that has no size has only one. */
  readonly counts: readonly [small: number, large: number] | readonly [only: number];
  /** Set if the work uses no topic, so that the entry need not run with each number of partitions. */
  readonly ignoresPartitions?: true;
  readonly ours: Side;
  readonly plain: Side;
}

export interface Place {
  readonly node: NodeProcess;
  readonly directory: string;
}

export interface Cost {
  readonly wallMs: number;
  /** Of this process, the programs that it ran, and the node. */
  readonly cpuMs: number;
}

export const FIRST_TIMESTAMP: number = Date.now() - 3_600_000;

let trials = 0;

/** Starts a node that ends with this process at the latest. */
export async function startNode(dataDir: string): Promise<NodeProcess> {
  const settings = { "grpc.listeners": "127.0.0.1:0", listeners: "127.0.0.1:0", "http.api.enable": "local" };
  const node = await NodeProcess.start({ dataDir, settings });
  const kill = (): void => void node.kill();
  // The node must end before the handler that removes its folder runs.
  process.prependOnceListener("exit", kill);
  void node.exited.then(() => process.off("exit", kill));
  return node;
}

/** One run of one side. It owns the side's clients and topics. */
export class Trial implements AsyncDisposable {
  /** No other trial has it, so it can name groups and transactions. */
  readonly id: string = `trial-${++trials}`;
  readonly count: number;
  readonly partitions: number;
  readonly node: NodeProcess;
  /** A path that is free for a file or a folder. */
  readonly path: string;
  readonly ottla: Ottla;
  readonly #resources = new AsyncDisposableStack();
  readonly #topics: string[] = [];
  #cost: Cost | null = null;

  constructor({ node, directory }: Place, count: number, partitions: number) {
    this.node = node;
    this.count = count;
    this.partitions = partitions;
    this.path = join(directory, this.id);
    this.ottla = this.client({});
    this.defer(() => (this.#topics.length > 0 ? this.ottla.admin().deleteTopics(this.#topics) : null));
  }

  get cost(): Cost {
    if (this.#cost === null) throw new Error("The side has timed nothing");
    return this.#cost;
  }

  get url(): string {
    return this.node.http.includes("://") ? this.node.http : `http://${this.node.http}`;
  }

  get kafkaConfig(): KafkaConfig {
    return { brokers: this.node.kafkaBootstrap, logLevel: logLevel.NOTHING };
  }

  /** @param othersCpuMs the CPU time of further processes that take part and are still running afterwards */
  async time<T>(work: () => Promise<T>, othersCpuMs = async (): Promise<number> => 0): Promise<T> {
    const othersBeforeMs = await othersCpuMs();
    // The young garbage of the preparation is not the side's. A full collection would take longer than most sides do.
    globalThis.gc?.({ type: "minor" });
    const cpuMs = (): number => ownCpuMs() + threadsCpuMs(this.node.pid);
    const [cpuBeforeMs, startMs] = [cpuMs(), performance.now()];
    const result = await work();
    const [wallMs, usedMs] = [performance.now() - startMs, cpuMs() - cpuBeforeMs];
    this.#cost = { wallMs, cpuMs: usedMs + (await othersCpuMs()) - othersBeforeMs };
    return result;
  }

  client(options: Partial<OttlaOptions>): Ottla {
    return this.#resources.use(new Ottla({ bootstrap: this.node.bootstrap, schemaRegistry: `${this.url}/registry`, ...options }));
  }

  kafkajs(): Kafka {
    return new Kafka(this.kafkaConfig);
  }

  /** Connects a producer, consumer or admin of kafkajs's API until the trial ends. */
  async connected<T extends { connect(): Promise<void>; disconnect(): Promise<void> }>(client: T): Promise<T> {
    await client.connect();
    this.defer(() => client.disconnect());
    return client;
  }

  defer(close: () => unknown): void {
    this.#resources.defer(async () => void (await close()));
  }

  /** Creates an empty topic. */
  async topic(configs: Record<string, string> = {}): Promise<string> {
    const name = `${this.id}-${this.#topics.length}`;
    await this.ottla.admin().createTopic({ name, partitions: this.partitions, configs });
    this.#topics.push(name);
    return name;
  }

  records(): TextRecord[] {
    return orders(this.count).map(asText);
  }

  /** A topic that holds {@link records}. All trials of one size read the same one. */
  input(): Promise<string> {
    return this.sharedInput("orders", (name) => this.ottla.producer().sendAll(name, this.records()));
  }

  /** Like {@link input}, but each order is a millisecond newer than the one before. */
  timedInput(): Promise<string> {
    return this.sharedInput("timed", (name) =>
      this.ottla.producer().sendAll(
        name,
        this.records().map((record, at) => ({ ...record, timestamp: FIRST_TIMESTAMP + at })),
      ),
    );
  }

  partitionsOf(topic: string): TopicPartition[] {
    return Array.from({ length: this.partitions }, (_, partition) => ({ topic, partition }));
  }

  /** Creates a group that has committed the offset 0 in every partition of the topic. */
  async groupBehind(topic: string, group: string = this.id): Promise<string> {
    await this.ottla.admin().commitGroupOffsets(
      group,
      this.partitionsOf(topic).map((each) => ({ ...each, offset: 0 })),
    );
    return group;
  }

  async sharedInput(kind: string, fill: (name: string) => Promise<unknown>): Promise<string> {
    const name = `${kind}-${this.count}-${this.partitions}`;
    const { existed } = await this.ottla.admin().createTopic({ name, partitions: this.partitions }, { ifNotExists: true });
    if (!existed) await fill(name);
    return name;
  }

  /** Reads the committed keys and values of a topic: up to its end, or until `count` have arrived. */
  async stored(topic: string, count?: number): Promise<string[]> {
    const found: string[] = [];
    await using consumer = this.ottla.consumer({
      assign: [topic],
      offsetReset: "earliest",
      ...(count === undefined ? { until: "end" } : { count }),
    });
    for await (const { records } of consumer.batches()) for (const { key, value } of records) found.push(`${String(key)} ${String(value)}`);
    return found;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }
}

/** A side that writes `trial.records()` to a new topic. `prepare` returns the work to time. */
export function writes(
  prepare: (trial: Trial, topic: string, records: TextRecord[]) => (() => Promise<unknown>) | Promise<() => Promise<unknown>>,
): Side {
  return async (trial) => {
    const topic = await trial.topic();
    await trial.time(await prepare(trial, topic, trial.records()));
    return trial.stored(topic);
  };
}

/** A side that reads `trial.input()`, and passes each value to `see`. */
export function reads(work: (trial: Trial, topic: string, see: (value: unknown) => void) => Promise<unknown>): Side {
  return async (trial) => {
    const topic = await trial.input();
    const seen: string[] = [];
    await trial.time(() => work(trial, topic, (value) => void seen.push(String(value))));
    return seen;
  };
}
