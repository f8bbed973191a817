// Runs a program on kafkajs and on @ottla/kafkajs against one cluster, and compares what the two observe.
import { randomUUID } from "node:crypto";
import { Ottla } from "@ottla/client";
import * as dropIn from "@ottla/kafkajs";
import { type Cluster, startCluster } from "@ottla/test";
import original, { type Consumer, type ConsumerConfig, type Kafka, type KafkaConfig, type Producer, type ProducerConfig } from "kafkajs";
import { afterAll, beforeAll, expect } from "vitest";
import { untilTrue } from "../support/wait.ts";

export type Library = typeof original;
export const libraries = { kafkajs: original, ottla: dropIn as unknown as Library };

/** What a program gets. Everything that it opens through this object is closed afterwards. */
export class Scene implements AsyncDisposable {
  readonly library: Library;
  readonly brokers: string[];
  readonly native: Ottla;
  /** Begins the names of this run's topics and groups, and is removed from what it returns. */
  readonly prefix = `${randomUUID().slice(0, 8)}.`;
  readonly group = `${this.prefix}group`;
  readonly #open: { disconnect(): Promise<void> }[] = [];

  constructor(library: Library, brokers: string[]) {
    this.library = library;
    this.brokers = brokers;
    this.native = new Ottla({ bootstrap: brokers, protocol: "kafka", logger: false });
  }

  kafka(config: Partial<KafkaConfig> = {}): Kafka {
    return new this.library.Kafka({ brokers: this.brokers, logLevel: this.library.logLevel.NOTHING, ...config });
  }

  /** Creates a topic. Each partition gets `records` records in one batch, with the values "PARTITION:OFFSET". */
  async topic(name: string, { partitions = 1, records = 0, configs = {} } = {}): Promise<string> {
    const topic = this.prefix + name;
    await this.native.admin().createTopic({ name: topic, partitions, configs });
    // A busy Kafka may take longer to show the topic than the client waits.
    const ends = Array.from({ length: partitions }, (_, partition) => ({ topic, partition, at: -1 }));
    const isShown = (): Promise<boolean> =>
      this.native
        .admin()
        .listOffsets(ends)
        .then(
          () => true,
          () => false,
        );
    await untilTrue(isShown, 60_000, `the offsets of ${topic}`);
    await using producer = this.native.producer();
    const recordsOf = (partition: number) => Array.from({ length: records }, (_, at) => ({ partition, value: `${partition}:${at}` }));
    await producer.sendAll(topic, Array.from({ length: partitions }, (_, partition) => recordsOf(partition)).flat());
    return topic;
  }

  async connect<T extends { connect(): Promise<void>; disconnect(): Promise<void> }>(part: T): Promise<T> {
    this.#open.push(part);
    await part.connect();
    return part;
  }

  producer(config: ProducerConfig = {}): Promise<Producer> {
    return this.connect(this.kafka().producer(config));
  }

  /** kafkajs notices a stop, a resume or a rebalance only between its fetches, so they are short. */
  consumer(config: Partial<ConsumerConfig> = {}): Promise<Consumer> {
    return this.connect(this.kafka().consumer({ groupId: this.group, maxWaitTimeInMs: 50, heartbeatInterval: 100, ...config }));
  }

  /** The group's offsets, such as `{ "orders-0": 3 }`. */
  async committed(): Promise<Record<string, number>> {
    const offsets = await this.native.admin().fetchGroupOffsets(this.group);
    return Object.fromEntries(offsets.map(({ topic, partition, offset }) => [`${topic.replace(this.prefix, "")}-${partition}`, offset]));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#open.map((part) => part.disconnect()));
    await this.native.close();
  }
}

type Program = (scene: Scene) => Promise<unknown>;

/** Gives the tests of a file a cluster: the one in ANY_KAFKA, or else one of the test kit. */
export function useBoth(): Record<"onBoth" | "onOttla" | "onKafkajs", (program: Program) => Promise<unknown>> {
  let brokers = process.env["ANY_KAFKA"]?.split(",") ?? [];
  let cluster: Cluster | undefined;
  beforeAll(async () => {
    if (brokers.length === 0) brokers = (cluster = await startCluster()).kafkaBootstrap;
  });
  afterAll(() => cluster?.close());
  const on = async (library: Library, program: Program): Promise<unknown> => {
    await using scene = new Scene(library, brokers);
    return JSON.parse(JSON.stringify(await program(scene), toPlain).replaceAll(scene.prefix, ""));
  };
  return {
    onOttla: (program) => on(libraries.ottla, program),
    onKafkajs: (program) => on(libraries.kafkajs, program),
    /** @returns the result, once it is the same for both */
    async onBoth(program) {
      const [ours, theirs] = await Promise.all([on(libraries.ottla, program), on(libraries.kafkajs, program)]);
      expect(ours).toEqual(theirs);
      return ours;
    },
  };
}

/** Errors are compared without their messages, many of which differ. */
function toPlain(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const raw = this[key];
  if (Buffer.isBuffer(raw)) return `<${raw.toString("latin1")}>`;
  if (raw instanceof Error) return { name: raw.name, retriable: Reflect.get(raw, "retriable"), type: Reflect.get(raw, "type") };
  return key === "" ? (value ?? null) : value;
}

/** The result of a call, or what it throws or rejects with. */
export async function outcomeOf(call: () => unknown): Promise<unknown> {
  try {
    return await call();
  } catch (error) {
    return error;
  }
}
