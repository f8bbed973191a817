// What a test file pays for a cluster of its own with @ottla/test: its start, memory and end, and 100 cases that test a kafkajs service,
// with a reset before each; beside Kafka that is started for the file, formatted as its container does at each start, and not emptied
// between the cases.
import { fileURLToPath } from "node:url";
import { join } from "node:path";
import { Kafka, logLevel } from "kafkajs";
import { startBilling } from "../examples/bill-orders/billing.ts";
import { createKafkaTopic } from "./support/kafka-topic.ts";
import { KafkaProcess } from "../test/rigs/kafka/kafka-process.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine, median } from "./support/report.ts";
import { capture } from "./support/run-ottla.ts";
import type { TestFileRun } from "./support/test-file-run.ts";

const cases = 100;
const clusterId = "b3R0bGEtdGVzdC1maWxlcw";
const program = fileURLToPath(new URL("./support/test-file-run.ts", import.meta.url));
const { rounds, kafkaLibs, directory } = await benchOptions();
console.log(machine());
const runs = new Map<number, TestFileRun[]>([
  [1, []],
  [3, []],
]);
const kafkas: { startMs: number; casesMs: number }[] = [];
for (let round = 0; round < rounds; round++) {
  for (const [brokers, measured] of runs) {
    const args = ["--import", "tsx", "--conditions=ottla-source", program, String(brokers), String(cases)];
    measured.push(JSON.parse(await capture(process.execPath, args)));
  }
  if (kafkaLibs) kafkas.push(await runWithKafka(kafkaLibs, join(directory, "kafka")));
}
for (const [brokers, measured] of runs) {
  const print = (what: string, value: (run: TestFileRun) => number, unit = "ms"): void =>
    console.log(line(`${brokers} ${brokers === 1 ? "broker" : "brokers"}, ${what}`, measured.map(value), unit));
  print("start", ({ startMs }) => startMs);
  print("memory", ({ megabytes }) => megabytes, "MB");
  print(`memory after ${cases} cases`, ({ megabytesAfter }) => megabytesAfter, "MB");
  print("reset", ({ resetsMs }) => median(resetsMs));
  print("longest reset", ({ resetsMs }) => Math.max(...resetsMs));
  print(`${cases} cases`, ({ casesMs }) => casesMs);
  print("close", ({ closeMs }) => closeMs);
}
if (kafkas.length > 0) {
  console.log(
    line(
      "Kafka, start",
      kafkas.map(({ startMs }) => startMs),
      "ms",
    ),
  );
  console.log(
    line(
      `Kafka, ${cases} cases`,
      kafkas.map(({ casesMs }) => casesMs),
      "ms",
    ),
  );
}

/** The same with a test that writes and reads through kafkajs. */
async function runWithKafka(libs: string, place: string): Promise<{ startMs: number; casesMs: number }> {
  const startedMs = performance.now();
  const broker = await KafkaProcess.start(libs, place, { fresh: true, clusterId });
  const config = { brokers: [broker.bootstrap], logLevel: logLevel.NOTHING };
  for (const topic of ["orders", "invoices"]) await createKafkaTopic(broker.bootstrap, topic, 1, {});
  const startMs = performance.now() - startedMs;

  const billing = await startBilling(config);
  const producer = new Kafka(config).producer();
  const consumer = new Kafka(config).consumer({ groupId: "test" });
  await Promise.all([producer.connect(), consumer.connect()]);
  let arrived = (): void => {};
  await consumer.subscribe({ topics: ["invoices"], fromBeginning: true });
  await consumer.run({ eachMessage: async () => arrived() });
  const casesStartedMs = performance.now();
  for (let id = 0; id < cases; id++) {
    const invoice = new Promise<void>((resolve) => (arrived = resolve));
    await producer.send({ topic: "orders", messages: [{ value: JSON.stringify({ id, total: 12 }) }] });
    await invoice;
  }
  const casesMs = performance.now() - casesStartedMs;
  await Promise.all([billing.stop(), producer.disconnect(), consumer.disconnect()]);
  await broker.kill();
  return { startMs, casesMs };
}
