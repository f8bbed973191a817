// Throughput of stream programs with one node: records that are only changed, records that are counted in windows, words that are counted,
// each exactly once. With --kafka-libs Kafka Streams does the same on a node of Kafka. --rounds N  --kafka-libs DIR
// --broker kafka: our programs run on a node of Kafka too (ottla)
import { type ChildProcess, fork, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Kafka, logLevel } from "kafkajs";
import { ClusterProcesses } from "../test/rigs/cluster-processes.ts";
import { java } from "../test/compat/exactly-once/java.ts";
import { KafkaProcess } from "../test/rigs/kafka/kafka-process.ts";
import { createKafkaTopic } from "./support/kafka-topic.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine, ratio } from "./support/report.ts";

const records = 1_000_000;
const lines = 100_000;
const wordsPerLine = 4;
const partitions = 4;
const keys = 1_000;

const { rounds, kafkaLibs, directory, own } = await benchOptions({ broker: "ottla" });
if (own.broker !== "ottla" && (own.broker !== "kafka" || kafkaLibs === undefined))
  throw new Error(`Cannot use --broker ${own.broker}: it must be ottla, or kafka together with --kafka VERSION`);
const figures = new Map<string, number[]>();
/** What is measured, the topic that the program writes, and how many results there are. */
const programs: readonly (readonly [what: string, output: string, results: number])[] = [
  ["changed", "changed", records],
  ["counted in windows", "counted", records],
  ["words counted", "words", lines * wordsPerLine],
];

async function ofOttla(place: string): Promise<void> {
  await using cluster = await ClusterProcesses.start({ directory: join(place, "ottla"), nodes: 1 });
  await measureOurs(cluster.kafkaBootstrap[0] ?? "", cluster.bootstrap.join(","), place);
}

async function ofOttlaOnKafka(libs: string, place: string): Promise<void> {
  await using node = await KafkaProcess.start(libs, join(place, "kafka"), { fresh: true });
  await measureOurs(node.bootstrap, node.bootstrap, place);
}

async function measureOurs(kafkaBootstrap: string, bootstrap: string, place: string): Promise<void> {
  const file = fileURLToPath(new URL("support/clicks-program.ts", import.meta.url));
  await measure("ottla", kafkaBootstrap, (output) =>
    fork(file, [bootstrap, output, join(place, "state")], { execArgv: ["--import", "tsx", "--conditions=ottla-source"] }),
  );
}

async function ofKafka(libs: string, place: string): Promise<void> {
  await using node = await KafkaProcess.start(libs, join(place, "kafka"), { fresh: true });
  const clicks = new URL("support/Clicks.java", import.meta.url).href;
  const state = join(place, "kafka-state");
  await measure("kafka", node.bootstrap, (output) => {
    const [command = "", ...args] =
      output === "words"
        ? java("WordCount.java", node.bootstrap, "lines", "words", "counting", state)
        : java(clicks, node.bootstrap, output, state);
    return spawn(command, args, { stdio: "ignore" });
  });
}

async function measure(whose: string, bootstrap: string, start: (output: string) => ChildProcess): Promise<void> {
  await fill(bootstrap);
  for (const [what, output, results] of programs) {
    const program = start(output);
    const exited = once(program, "exit");
    const failed = exited.then(([code]) => Promise.reject(new Error(`The program that writes "${output}" has ended with code ${code}`)));
    const name = `${whose}: ${what}`;
    figures.set(name, [...(figures.get(name) ?? []), await Promise.race([resultsPerSecond(bootstrap, output, results), failed])]);
    failed.catch(() => {});
    program.kill("SIGKILL");
    await exited;
  }
}

async function fill(bootstrap: string): Promise<void> {
  for (const topic of ["clicks", "lines", "changed", "counted", "words"]) await createKafkaTopic(bootstrap, topic, partitions, {});
  const producer = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING }).producer();
  await producer.connect();
  const send = async (topic: string, count: number, message: (n: number) => { key: string | null; value: string }): Promise<void> => {
    for (let sent = 0; sent < count; sent += 10_000)
      await producer.send({ topic, messages: Array.from({ length: 10_000 }, (_, n) => message(sent + n)) });
  };
  await send("clicks", records, (n) => ({ key: `page-${n % keys}`, value: JSON.stringify({ page: "/", at: n }) }));
  await send("lines", lines, (n) => ({
    key: `line-${n}`,
    value: Array.from({ length: wordsPerLine }, (_, at) => `word-${(n * wordsPerLine + at) % keys}`).join(" "),
  }));
  await producer.disconnect();
}

/** Measures from the first tenth of the results to the last, without the time to start the program, and to wait for late records at the
 * end. Counts offsets: less than a hundredth of them are markers of transactions. */
async function resultsPerSecond(bootstrap: string, topic: string, results: number): Promise<number> {
  const admin = new Kafka({ brokers: [bootstrap], logLevel: logLevel.NOTHING }).admin();
  await admin.connect();
  let first: { readonly ms: number; readonly count: number } | undefined;
  for (;;) {
    const count = (await admin.fetchTopicOffsets(topic)).reduce((sum, { high }) => sum + Number(high), 0);
    const ms = performance.now();
    if (count > 0.1 * results) first ??= { ms, count };
    if (first !== undefined && count >= 0.9 * results) {
      await admin.disconnect();
      return (1_000 * (count - first.count)) / (ms - first.ms);
    }
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

console.log(machine());
for (let round = 0; round < rounds; round += 1) {
  const place = join(directory, `round-${round}`);
  await (own.broker === "kafka" && kafkaLibs !== undefined ? ofOttlaOnKafka(kafkaLibs, place) : ofOttla(place));
  if (kafkaLibs !== undefined) await ofKafka(kafkaLibs, place);
}
for (const [what, values] of figures) console.log(line(`${what}, results/s`, values, "", 0));
if (kafkaLibs !== undefined)
  for (const [what] of programs)
    console.log(ratio(`${what}, ottla to kafka`, figures.get(`ottla: ${what}`) ?? [], figures.get(`kafka: ${what}`) ?? []));
