// Clients on one node of Apache Kafka: ours, @platformatic/kafka, kafkajs and Java's take turns with the loads of the benchmark `sends`,
// and then read a backlog in a group. Records of 100 bytes without keys. Needs a JDK and Maven.
// --rounds N  --seconds S: for each figure (1.5)  --kafka VERSION (4.4.0)  --bootstrap HOST:PORT: a Kafka that runs already
// --clients LIST: some of ottla,platformatic,kafkajs,java
import { execFileSync } from "node:child_process";
import { delimiter, join } from "node:path";
import { fetchKafka } from "../test/rigs/kafka/jars.ts";
import { KafkaProcess } from "../test/rigs/kafka/kafka-process.ts";
import { NEWEST_KAFKA } from "../test/any-kafka/rig/servers.ts";
import { fill, withTopic } from "./support/kafka-topic.ts";
import { type LoadReport, type LoadTarget, runConsumeLoad, runFixedSendLoad, runSendLoads, sendLoads } from "./support/loads.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine, ratio } from "./support/report.ts";
import { fetchClients, peersDirectory } from "./support/send-peers.ts";

const BACKLOG_RECORDS = 3_000_000;
const FIXED_RECORDS = 300_000;
const repository = join(import.meta.dirname, "..");

const defaults = { seconds: "1.5", bootstrap: "", clients: "ottla,platformatic,kafkajs,java" };
const { rounds, directory, kafkaLibs = fetchKafka(NEWEST_KAFKA), own: options } = await benchOptions(defaults);
const jars = join(kafkaLibs, "*");
const packagesOf = new Map([
  ["ottla", repository],
  ["platformatic", peersDirectory],
  ["kafkajs", repository],
  ["java", [directory, jars].join(delimiter)],
]);
const clients = options.clients.split(",");
const unknown = clients.find((client) => !packagesOf.has(client));
if (unknown !== undefined) throw new Error(`There is no client "${unknown}"; there are: ${defaults.clients}`);
fetchClients();
// Compiled ahead, so that the compiler's memory does not count.
if (clients.includes("java")) execFileSync("javac", ["-cp", jars, "-d", directory, join(import.meta.dirname, "support/ClientLoad.java")]);

console.log(machine());
await using broker = options.bootstrap === "" ? await KafkaProcess.start(kafkaLibs, join(directory, "kafka"), { fresh: true }) : null;
const address = broker?.bootstrap ?? options.bootstrap;
const runs: { client: string; sending: LoadReport; sendingFixed: LoadReport; consuming: LoadReport }[] = [];
await withTopic(address, "backlog", async (backlog) => {
  await fill(address, backlog, BACKLOG_RECORDS);
  // The broker's JVM is slow for its first tens of thousands of requests.
  if (broker !== null) await withTopic(address, "warm-up", (topic) => runSendLoads({ ...target("kafkajs", topic), seconds: "4" }));
  for (let round = 0; round < rounds; round++)
    for (const client of round % 2 === 0 ? clients : clients.toReversed()) {
      const sending = await withTopic(address, `${client}-${round}`, (topic) => runSendLoads(target(client, topic)));
      const sendingFixed = await withTopic(address, `${client}-${round}-fixed`, (topic) =>
        runFixedSendLoad(target(client, topic), FIXED_RECORDS),
      );
      runs.push({ client, sending, sendingFixed, consuming: await runConsumeLoad(target(client, backlog), BACKLOG_RECORDS) });
    }
});

for (const [at, { name }] of sendLoads.entries()) reportLoad(name, ({ sending }) => sending.loads[at]);
reportLoad("consuming", ({ consuming }) => consuming.loads[0]);
report(`peak memory for ${FIXED_RECORDS} records in batches`, "MiB", 0, ({ sendingFixed }) => sendingFixed.peakBytes / 2 ** 20);
report("peak memory over all sends", "MiB", 0, ({ sending }) => sending.peakBytes / 2 ** 20);
report("peak memory while consuming", "MiB", 0, ({ consuming }) => consuming.peakBytes / 2 ** 20);

function target(client: string, topic: string): LoadTarget {
  return { client, packages: packagesOf.get(client) ?? repository, address, topic, seconds: options.seconds };
}

function reportLoad(name: string, loadOf: (run: (typeof runs)[number]) => LoadReport["loads"][number] | undefined): void {
  report(name, "records/s", 0, (run) => loadOf(run)?.rate ?? Number.NaN);
  report(`${name}, CPU time`, "µs a record", 2, (run) => loadOf(run)?.cpuMicros ?? Number.NaN);
}

function report(name: string, unit: string, digits: number, figureOf: (run: (typeof runs)[number]) => number): void {
  const figures = (client: string): number[] => runs.filter((run) => run.client === client).map(figureOf);
  for (const client of clients) console.log(line(`${name}, ${client}`, figures(client), unit, digits));
  if (clients.includes("ottla"))
    for (const peer of clients) if (peer !== "ottla") console.log(ratio(`${name}, ottla over ${peer}`, figures("ottla"), figures(peer)));
}
