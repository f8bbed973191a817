import { json, Ottla, type Producer, topic as topicOf } from "@ottla/client";
import { delay, memoryHost, type MemoryHost, messageOf, silentLogger } from "@ottla/host";
import { Node, type NodeInspector } from "@ottla/node";
import { type App, run } from "@ottla/streams";
import {
  type Case,
  factorOf,
  GLOBAL_TOPIC,
  type InputRecord,
  KEYS,
  mayRepeat,
  RATE_TIMES_MS,
  rateOf,
  RATES_TOPIC,
  type Restart,
  SHARES,
  SHARES_TOPIC,
  TABLE_TOPIC,
} from "./case.ts";
import { checkerOf, type Written } from "./compare.ts";
import { DrawnProgram } from "./program.ts";

const BOOTSTRAP = "node:9093";
const KAFKA_BOOTSTRAP = "node:9092";
/** On Kafka, the partitions of a killed process wait this long. */
const SESSION_TIMEOUT_MS = 6_000;

export type Protocol = "grpc" | "kafka";
const STATE_DIRECTORY = "/state";
/**
 * The results must be right this long after the last record and restart. The transaction of a process that has lost its disk times out
 * before.
 */
const COMPLETE_WITHIN_MS = 40_000;
/** They must then stay right for this long. */
const STABLE_MS = 2_000;
/** Longer than it takes to write the input, so that no record is late because of it. */
const IDLE_AFTER_MS = 10_000;

/** The program that a case runs, and how its results are checked. */
export interface Subject {
  /** @param wait makes the calls of `mapAsync` take time */
  program(wait: (ms: number) => Promise<void>): Pick<DrawnProgram, "parts" | "inputs" | "outputs" | "onRecord">;
  /** @returns how the records differ from the expected ones */
  check(written: readonly Written[]): string[];
}

/** Runs a case on simulated machines: one node, and a machine for each process.
 * @param protocol what the processes speak
 * @returns how the results differ from the rule, and the errors that have ended a process */
export async function runOnCluster(
  drawn: Case,
  protocol: Protocol = "grpc",
  subject: Subject = { program: (wait) => new DrawnProgram(drawn, wait), check: checkerOf(drawn) },
): Promise<string[]> {
  const driver = memoryHost({ seed: drawn.seed, hostName: "driver" });
  const host = memoryHost({ seed: drawn.seed, beside: driver, hostName: "node" });
  const config = { "node.id": 1, "data.dir": "/data", "grpc.listeners": BOOTSTRAP, "http.listeners": "", "node.listeners": "node:9095" };
  // Kafka responds to a commit before it writes the markers.
  const markerDelayMs = protocol === "kafka" ? ([0, 5, 25, 200][drawn.seed % 4] ?? 0) : 0;
  const inspector: NodeInspector = { broker: (broker) => void (broker.inspect().markers.delayMs = markerDelayMs) };
  const kafka = protocol === "kafka" && { listeners: KAFKA_BOOTSTRAP };
  await driver.clock.run(
    Node.start({ host, config: { ...config, ...kafka, "controller.quorum.voters": "1@node:9095" }, logger: silentLogger, inspector }),
  );
  return await driver.clock.run(drive(drawn, subject, driver, protocol));
}

async function drive(drawn: Case, subject: Subject, driver: MemoryHost, protocol: Protocol): Promise<string[]> {
  const { clock, random } = driver;
  await using ottla = new Ottla({ bootstrap: BOOTSTRAP, host: driver, logger: silentLogger });
  const { inputs, outputs } = subject.program(() => Promise.resolve());
  const configs = { "retention.ms": "-1" };
  await ottla.admin().createTopics([
    ...[...inputs, TABLE_TOPIC, GLOBAL_TOPIC, RATES_TOPIC, SHARES_TOPIC].map((name) => ({
      name,
      partitions: drawn.partitions,
      configs,
    })),
    ...outputs.map((name) => ({ name, partitions: 1, configs })),
  ]);
  const producer = ottla.producer({ lingerMs: 0 });
  // The table is newer than all other records, and must not advance their time.
  const factors = KEYS.map((key) => ({ key, value: String(factorOf(key)) }));
  const rates = RATE_TIMES_MS.flatMap((timestamp) => KEYS.map((key) => ({ key, value: String(rateOf(key, timestamp)), timestamp })));
  await Promise.all([
    producer.sendAll(TABLE_TOPIC, factors),
    producer.sendAll(GLOBAL_TOPIC, factors),
    producer.sendAll(RATES_TOPIC, rates),
    producer.sendAll(
      SHARES_TOPIC,
      SHARES.map((row) => ({ ...row, value: String(row.value) })),
    ),
  ]);
  const batches = batchesOf(drawn.input);
  let sent = 0;
  while (sent < drawn.backlog) sent += await sendBatch(producer, batches.shift() ?? []);

  const errors: string[] = [];
  const processes = Array.from({ length: drawn.processes }, (_, at) => new Process(drawn, subject, driver, at, errors, protocol));
  const starting = Promise.all(processes.map((process) => process.start()));
  if (drawn.backlog === 0) await starting;
  const restarting = (async () => {
    for (const restart of drawn.restarts) await processes[restart.process]?.restart(restart);
  })();
  for (const batch of batches) {
    await sendBatch(producer, batch);
    await delay(clock, [0, 0, 0, 10, 50, 150, 150, 800][random.below(8)] ?? 0);
  }
  await restarting;

  const written: Written[] = [];
  await using consumer = ottla.consumer({ assign: outputs.map((name) => topicOf(name, json<number>())), offsetReset: "earliest" });
  void consumer.run({
    eachRecord: ({ topic, key, value, timestamp }) => void written.push({ topic, key: keyOf(key ?? ""), value, timestamp }),
  });
  const { check } = subject;
  const limitMs = clock.monotonicMs() + COMPLETE_WITHIN_MS;
  if (drawn.idles) await delay(clock, 1.5 * IDLE_AFTER_MS);
  while (check(written).length > 0 && clock.monotonicMs() < limitMs) await delay(clock, 500);
  await delay(clock, STABLE_MS);
  return [...errors, ...check(written)];
}

/** Consecutive records of one partition are written together, so that none is overtaken by a later one of another partition. */
function batchesOf(input: readonly InputRecord[]): InputRecord[][] {
  const batches: InputRecord[][] = [];
  for (const record of input) {
    const last = batches.at(-1);
    if (last?.[0]?.topic === record.topic && last[0].partition === record.partition) last.push(record);
    else batches.push([record]);
  }
  return batches;
}

async function sendBatch(producer: Producer, batch: readonly InputRecord[]): Promise<number> {
  const records = batch.map(({ key, value, timestamp, partition }) => ({ key, value: String(value), timestamp, partition }));
  await producer.sendAll(batch[0]?.topic ?? "", records);
  return batch.length;
}

function keyOf(text: string): Written["key"] {
  if (!text.startsWith("{")) return text;
  const { key, start, end } = JSON.parse(text) as Record<"key" | "start" | "end", string>;
  return { key, start: Date.parse(start), end: Date.parse(end) };
}

/** A process of the program on a machine of its own, with its own pace. */
class Process {
  readonly #case: Case;
  readonly #subject: Subject;
  readonly #driver: MemoryHost;
  readonly #errors: string[];
  readonly #protocol: Protocol;
  #host: MemoryHost;
  #app: App | null = null;
  #networkDelayMs = 0;
  #onRecord: () => void = () => {};

  constructor(drawn: Case, subject: Subject, driver: MemoryHost, number: number, errors: string[], protocol: Protocol) {
    this.#protocol = protocol;
    this.#case = drawn;
    this.#subject = subject;
    this.#driver = driver;
    this.#errors = errors;
    this.#host = memoryHost({ seed: driver.random.below(2 ** 32), beside: driver, hostName: `process-${number}` });
  }

  /** Resolves when the process has joined the group, unless it is killed before. */
  async start(): Promise<void> {
    const host = this.#host;
    const { random } = this.#driver;
    const report = (error: unknown): void => void (host.crashed || this.#errors.push(`a process has ended: ${messageOf(error)}`));
    this.#networkDelayMs = [0, 1, 5, 20][random.below(4)] ?? 0;
    host.network.setFault({ delayMs: this.#networkDelayMs });
    const program = this.#subject.program((ms) => delay(host.clock, ms));
    program.onRecord = () => this.#onRecord();
    const options = { id: "drawn", stateDirectory: STATE_DIRECTORY, commitInterval: [1, 100, 300][random.below(3)] ?? 1 };
    const cluster =
      this.#protocol === "kafka" ? { bootstrap: KAFKA_BOOTSTRAP, sessionTimeoutMs: SESSION_TIMEOUT_MS } : { bootstrap: BOOTSTRAP };
    const { guarantee, idles } = this.#case;
    const modes = { guarantee, ...(idles && { idleAfter: IDLE_AFTER_MS }) };
    const app = await run(program.parts, { ...options, ...cluster, ...modes, host, logger: silentLogger }).catch(report);
    if (app === undefined || host.crashed) return;
    this.#app = app;
    app.finished.catch(report);
  }

  async restart({ afterMs, how, downMs }: Restart): Promise<void> {
    const { clock } = this.#driver;
    await (how !== "close" && mayRepeat(this.#case) ? this.#untilCommitting(afterMs) : delay(clock, afterMs));
    if (how === "close") await this.#app?.close();
    this.#app = null;
    this.#host.kill();
    await delay(clock, downMs);
    this.#host = this.#host.restart();
    if (how === "lose disk") await this.#host.disk.removeDirectory(STATE_DIRECTORY);
    void this.start();
  }

  /** Waits until the process is likely to be between sending results and committing, which a random time seldom is. */
  async #untilCommitting(withinMs: number): Promise<void> {
    const { clock, random } = this.#driver;
    const working = new Promise<void>((resolve) => (this.#onRecord = () => void (random.below(12) === 0 && resolve())));
    await Promise.race([working, delay(clock, withinMs)]);
    await delay(clock, random.below(1 + 5 * this.#networkDelayMs));
  }
}
