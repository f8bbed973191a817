// Consumers with handlers of 0, 5 and 50 ms a record, on Ottla and on Kafka: kafkajs, kcat and Java's consumer, with their default
// settings, read the same backlog of 1 KiB records from one node of each, on 1, 8 and 100 partitions. "kafkajs-8" is kafkajs with
// `partitionsConsumedConcurrently: 8`. Each figure is from a new process, and includes its first fetch. Needs kcat, a JDK and Maven.
// --rounds N  --kafka VERSION (4.4.0)  --seconds S: for each figure, unless the backlog ends sooner (3)
// --records N: in each topic, rounded up to whole batches (1000000)  --batch-bytes N (1000000, the default of Ottla's producer)
// --only LIST: such as kcat,java,0ms,100p. If it names no client, no handler or no number of partitions, all of that kind run.
import { execFileSync, spawn } from "node:child_process";
import { rm } from "node:fs/promises";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import { fetchKafka, KAFKA_VERSION } from "../test/rigs/kafka/jars.ts";
import { kafka, ottla, type Subject } from "./support/kafka-subject.ts";
import { createKafkaTopic } from "./support/kafka-topic.ts";
import { kcatConsume, linesOf1KiB } from "./support/librdkafka.ts";
import { benchOptions } from "./support/options.ts";
import { machine, median } from "./support/report.ts";
import { capture } from "./support/run-ottla.ts";

const CLIENTS = ["kafkajs", "kafkajs-8", "kcat", "java"];
const HANDLERS = ["0ms", "5ms", "50ms"];
const TOPICS = ["1p", "8p", "100p"];
const BATCH_HEADER_BYTES = 61;
/** The value, and the most that a batch adds to it. */
const RECORD_BYTES = 1_024 + 11;
/** A consumer is ended if it takes this much longer than it should. */
const PATIENCE_MS = 120_000;
/** kafkajs sets a timer with a negative delay, about which every process would warn. */
const NO_TIMER_WARNING = "--disable-warning=TimeoutNegativeWarning";

interface Cell {
  readonly client: string;
  readonly handler: string;
  readonly topic: string;
}

const defaults = { seconds: "3", records: "1000000", "batch-bytes": "1000000", only: "" };
const { rounds, directory, kafkaLibs = fetchKafka(KAFKA_VERSION), own: options } = await benchOptions(defaults);
const only = options.only.split(",").filter((name) => name !== "");
const known = [...CLIENTS, ...HANDLERS, ...TOPICS];
const unknown = only.find((name) => !known.includes(name));
if (unknown !== undefined) throw new Error(`--only cannot choose "${unknown}"; there are: ${known.join(",")}`);
const [clients, handlers, topics] = [chosen(CLIENTS), chosen(HANDLERS), chosen(TOPICS)];
const batchRecords = Math.max(1, Math.floor((Number(options["batch-bytes"]) - BATCH_HEADER_BYTES) / RECORD_BYTES));
const jars = join(kafkaLibs, "*");
if (clients.includes("java")) execFileSync("javac", ["-cp", jars, "-d", directory, join(import.meta.dirname, "support/HandlerLoad.java")]);

console.log(machine());
// The backlog is synced as it is written, so that the disk is idle while the consumers run.
await using ours = await ottla({ nodes: 1, policy: "commit", directory });
await using theirs = await kafka(kafkaLibs, { nodes: 1, policy: "commit", directory });
for (const topic of topics) await writeBacklog(topic);
console.error("Warming up");
for (const server of [ours, theirs]) {
  for (const topic of topics) await kcatConsume(server.bootstrap, topic, recordsOf(topic));
  for (const topic of topics.slice(-1)) for (const client of clients) await startConsumer(server, { client, handler: "0ms", topic }).rate;
}

const cells = clients.flatMap((client) => handlers.flatMap((handler) => topics.map((topic): Cell => ({ client, handler, topic }))));
const runs: { cell: Cell; server: Subject; rate: Promise<number> }[] = [];
for (let round = 0; round < rounds; round++) {
  console.error(`Round ${round + 1} of ${rounds}`);
  for (const [at, cell] of cells.entries())
    for (const server of (round + at) % 2 === 0 ? [ours, theirs] : [theirs, ours]) {
      // Without a handler, a consumer needs the machine alone. With one it mostly sleeps, so the next starts once it has its first record.
      const isAlone = cell.handler === "0ms";
      if (isAlone) await Promise.all(runs.map(({ rate }) => rate));
      const { firstRecord, rate } = startConsumer(server, cell);
      runs.push({ cell, server, rate });
      await (isAlone ? rate : firstRecord);
    }
}

const rows = [
  ["Client", "Handler", ...topics.map((topic) => (topic === "1p" ? "1 partition" : `${Number.parseInt(topic)} partitions`))],
  ["---", "--:", ...topics.map(() => "--:")],
];
for (const client of clients)
  for (const handler of handlers) {
    const row = cells.filter((cell) => cell.client === client && cell.handler === handler);
    rows.push([client, `${Number.parseInt(handler)} ms`, ...(await Promise.all(row.map(describe)))]);
  }
console.log(`\nOttla's throughput over Kafka's (records/s of Ottla / of Kafka), with ${batchRecords} records in a batch:\n`);
for (const row of rows) console.log(`| ${row.join(" | ")} |`);

function chosen(all: readonly string[]): readonly string[] {
  const named = all.filter((name) => only.includes(name));
  return named.length > 0 ? named : all;
}

function recordsOf(topic: string): number {
  const step = Number.parseInt(topic) * batchRecords;
  return Math.ceil(Number(options.records) / step) * step;
}

/** Both servers get the same batches: kcat cuts them by their number of records, and never by time. */
async function writeBacklog(topic: string): Promise<void> {
  console.error(`Writing ${recordsOf(topic)} records to the topic ${topic}`);
  const partitions = Number.parseInt(topic);
  const lines = await linesOf1KiB(join(directory, "lines"), recordsOf(topic) / partitions);
  const settings = [`batch.num.messages=${batchRecords}`, "linger.ms=60000", "batch.size=100000000", "message.max.bytes=100000000"];
  for (const { bootstrap, topicConfigs } of [ours, theirs]) {
    await createKafkaTopic(bootstrap, topic, partitions, topicConfigs);
    const args = ["-P", "-b", bootstrap, "-t", topic, "-l", lines, ...settings.flatMap((setting) => ["-X", setting])];
    for (let partition = 0; partition < partitions; partition++) await capture("kcat", [...args, "-p", String(partition)]);
  }
  await rm(lines);
}

function startConsumer({ bootstrap }: Subject, { client, handler, topic }: Cell): { firstRecord: Promise<unknown>; rate: Promise<number> } {
  const load = [bootstrap, topic, String(Number.parseInt(handler)), options.seconds, String(recordsOf(topic))];
  const [program, ...args] =
    client === "java"
      ? (["java", "-cp", [directory, jars].join(delimiter), "HandlerLoad"] as const)
      : ([process.execPath, NO_TIMER_WARNING, join(import.meta.dirname, "support/handler-load.ts"), client] as const);
  const timeout = 1_000 * Number(options.seconds) + PATIENCE_MS;
  const child = spawn(program, [...args, ...load], { stdio: ["ignore", "pipe", "inherit"], timeout });
  const closed = new Promise((resolve) => child.once("close", resolve));
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const firstRecord = lines.next();
  const rate = Promise.all([lines.next(), closed]).then(([{ done, value }]) => {
    if (done !== true) return Number(value);
    // The other figures are still of use.
    console.error(`${client} with a handler of ${handler} gave no figure for the topic ${topic} at ${bootstrap}`);
    process.exitCode = 1;
    return Number.NaN;
  });
  return { firstRecord, rate };
}

async function describe(cell: Cell): Promise<string> {
  const ratesOn = (server: Subject): Promise<number[]> =>
    Promise.all(runs.filter((run) => run.cell === cell && run.server === server).map(({ rate }) => rate));
  const [our, their] = [await ratesOn(ours), await ratesOn(theirs)];
  const ratios = our.map((rate, round) => rate / (their[round] ?? Number.NaN));
  if (ratios.some(Number.isNaN)) return "failed";
  const text = (rates: readonly number[]): string => median(rates).toLocaleString("en-US", { maximumSignificantDigits: 3 });
  return `${median(ratios).toFixed(2)} (${text(our)} / ${text(their)})`;
}
