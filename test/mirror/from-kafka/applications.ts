import { execFileSync } from "node:child_process";
import { delimiter, join } from "node:path";
import { json, string, topic } from "@ottla/client";
import { run, stream } from "@ottla/streams";
import { Kafka, logLevel } from "kafkajs";
import { NEWEST_KAFKA } from "../../any-kafka/rig/servers.ts";
import { fetchPrograms } from "../../judges/java.ts";
import { SMALL_JVM } from "../../rigs/kafka/kafka-process.ts";
import type { ProgramOptions, Programs } from "../../rigs/programs.ts";
import type { Cluster } from "./clusters.ts";
import type { Entry } from "./dump.ts";

export const PRODUCERS = ["transactions", "producer"] as const;
export const GROUPS = ["java-group", "kafkajs-group"] as const;
/** Each counts the words in `orders`, and writes every count to `counts-of-NAME`. */
export const COUNTERS = ["kafka-streams", "ottla-streams"] as const;
/** What the groups read. Keys are unique. */
export const READ_TOPICS = ["orders", "events"];
export const COMPACTED_TOPIC = "prices";
export const PRODUCED_TOPICS = [...READ_TOPICS, COMPACTED_TOPIC];

export type Name = (typeof PRODUCERS | typeof GROUPS | typeof COUNTERS)[number];
type Stop = () => Promise<void>;

/** One application, from a start to its stop. */
interface Run {
  readonly name: Name;
  readonly bootstrap: string;
  /** Those that were acknowledged to a producer, or read by a group. */
  readonly records: Entry[];
  /** How often it has logged the error with which a mirror rejects producers. */
  rejections: number;
  /** Where kafkajs has crashed because a broker died before it could commit: the error, and how many records it then read again. */
  readonly crashes: { readonly error: string; repeats: number }[];
  /** After a change of leader, kafkajs may fetch from the new one in the middle of the old one's batch, and then repeats the rest of it. */
  readonly refetched: string[];
}

/** The applications that move, and what they have done. */
export class Applications {
  readonly #runs: Run[] = [];
  readonly #stops = new Map<Name, Stop>();
  readonly #programs: Programs;
  readonly #seed: number;
  readonly #classPath: string;

  constructor(programs: Programs, seed: number) {
    this.#programs = programs;
    this.#seed = seed;
    this.#classPath = [programs.directory, fetchPrograms(NEWEST_KAFKA)["streams.tests"]].join(delimiter);
    const sources = ["Clients.java", "../../compat/exactly-once/WordCount.java", "../../compat/share-groups/Worker.java"].map((file) =>
      join(import.meta.dirname, file),
    );
    execFileSync("javac", [...SMALL_JVM.map((option) => `-J${option}`), "-cp", this.#classPath, "-d", programs.directory, ...sources]);
  }

  async start(names: readonly Name[], { kafkaBootstrap }: Cluster): Promise<void> {
    for (const name of names) {
      const started: Run = { name, bootstrap: kafkaBootstrap, records: [], rejections: 0, crashes: [], refetched: [] };
      this.#runs.push(started);
      this.#stops.set(name, await this.#launch(started));
    }
  }

  async stop(names: readonly Name[]): Promise<void> {
    await Promise.all([...this.#stops].flatMap(([name, stop]) => (names.includes(name) ? [stop()] : [])));
  }

  runsOf(name: Name): Run[] {
    return this.#runs.filter((each) => each.name === name);
  }

  recordsOf(name: Name): Entry[] {
    return this.runsOf(name).flatMap(({ records }) => records);
  }

  acknowledged(topics: readonly string[]): Entry[] {
    return PRODUCERS.flatMap((name) => this.recordsOf(name)).filter((record) => topics.includes(record.topic));
  }

  /** Waits until each has written or read another record. */
  async advance(names: readonly Name[]): Promise<void> {
    for (const [name, before] of names.map((each) => [each, this.recordsOf(each).length] as const))
      await this.#programs.until(`progress of ${name}`, () => this.recordsOf(name).length > before);
  }

  /** Runs a Java worker of the share group "workers" on "jobs", until it has finished the job at an offset.
   * @returns the jobs that it got */
  async work({ kafkaBootstrap }: Cluster, lastOffset: number): Promise<string[]> {
    const lines: string[] = [];
    const args = ["Worker", kafkaBootstrap, "workers", "jobs", "explicit"];
    const stop = this.#startJava({ name: "worker", args, onExit: "fail", onLine: (line) => lines.push(line) });
    await this.#programs.until(`job ${lastOffset} to be finished`, () => lines.includes(`done 0 ${lastOffset}`));
    await stop();
    return lines.flatMap((line) => /^got .* (\S+)$/.exec(line)?.[1] ?? []);
  }

  async #launch(started: Run): Promise<Stop> {
    const { name, bootstrap } = started;
    const id = `${this.#seed}.${this.#runs.length}`;
    const stateDirectory = join(this.#programs.directory, `state-${this.#seed % 2 === 0 ? name : id}`);
    if (name === "kafkajs-group") return startKafkajs(started);
    if (name === "ottla-streams") return startOttlaStreams(started, stateDirectory);
    // WordCount ends at any error of its thread, which a killed broker can cause.
    if (name === "kafka-streams")
      return this.#startJava({
        name,
        args: ["WordCount", bootstrap, "orders", `counts-of-${name}`, name, stateDirectory],
        onExit: "restart",
      });
    return this.#startJava({ name, args: ["Clients", name, bootstrap, id], onExit: "fail", onLine: (line) => collect(started, line) });
  }

  #startJava(options: ProgramOptions): Stop {
    const properties = ["-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", `-Djava.io.tmpdir=${this.#programs.directory}`];
    const program = this.#programs.spawn("java", {
      ...options,
      args: [...SMALL_JVM, ...properties, "-cp", this.#classPath, ...options.args],
    });
    return () => program.stop();
  }
}

function collect(into: Run, line: string): void {
  const [kind, name = "", partition, key = "", value = null] = line.split("\t");
  if (kind === "record") into.records.push({ topic: name, partition: Number(partition), key, value });
  else if (line.includes("NOT_ENOUGH_REPLICAS")) into.rejections += 1;
}

async function startKafkajs({ name, bootstrap, records, crashes, refetched }: Run): Promise<Stop> {
  const retry = { retries: 10, maxRetryTime: 500 };
  const kafka = new Kafka({ brokers: bootstrap.split(","), logLevel: logLevel.NOTHING, connectionTimeout: 10_000, retry });
  // A large minBytes makes it fetch and commit twice a second, instead of for every batch.
  const consumer = kafka.consumer({ groupId: name, minBytes: 1 << 20, maxWaitTimeInMs: 500, metadataMaxAge: 2_000, retry });
  await consumer.subscribe({ topics: READ_TOPICS, fromBeginning: true });
  const uncommitted = new Set<string>();
  let abandoned = new Set<string>();
  consumer.on(consumer.events.COMMIT_OFFSETS, ({ payload }) => {
    for (const { topic: from, partitions } of payload.topics)
      for (const { partition } of partitions)
        for (const place of uncommitted) if (place.startsWith(`${from} ${partition} `)) uncommitted.delete(place);
  });
  consumer.on(consumer.events.CRASH, ({ payload }) => {
    crashes.push({ error: payload.error.message, repeats: 0 });
    abandoned = new Set(uncommitted);
  });
  const lastBatches = new Map<string, readonly [first: number, last: number]>();
  consumer.on(consumer.events.END_BATCH_PROCESS, ({ payload }) => {
    if (payload.batchSize > 0)
      lastBatches.set(`${payload.topic} ${payload.partition}`, [Number(payload.firstOffset), Number(payload.lastOffset)]);
  });
  await consumer.run({
    async eachMessage({ message, ...from }) {
      const place = `${from.topic} ${from.partition} ${message.offset}`;
      const crash = crashes.at(-1);
      const [first, last] = lastBatches.get(`${from.topic} ${from.partition}`) ?? [0, -1];
      uncommitted.add(place);
      if (crash !== undefined && abandoned.delete(place)) crash.repeats += 1;
      else if (Number(message.offset) >= first && Number(message.offset) <= last) refetched.push(place);
      else records.push({ topic: from.topic, partition: from.partition, key: String(message.key), value: String(message.value) });
    },
  });
  return () => consumer.disconnect();
}

async function startOttlaStreams({ name, bootstrap }: Run, stateDirectory: string): Promise<Stop> {
  const counts = stream(topic("orders", string()))
    .flatMap((line) => line.split(" "))
    .groupBy((word) => word)
    .count({ name: "counts" })
    .to(topic(`counts-of-${name}`, json<number>()));
  const app = await run(counts, { bootstrap, id: name, stateDirectory, commitInterval: "500ms" });
  return () => app.close();
}
