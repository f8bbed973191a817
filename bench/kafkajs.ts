// The drop-in beside kafkajs, through the same calls, and beside the client that it is built on. One node of Apache Kafka, records of 100
// bytes without keys. Needs a JDK and Maven.
// --rounds N  --seconds S: for each figure (1.5)  --kafka VERSION (4.4.0)  --bootstrap HOST:PORT: a Kafka that runs already
import { join } from "node:path";
import { NEWEST_KAFKA } from "../test/any-kafka/rig/servers.ts";
import { fetchKafka } from "../test/rigs/kafka/jars.ts";
import { KafkaProcess } from "../test/rigs/kafka/kafka-process.ts";
import { fill, withTopic } from "./support/kafka-topic.ts";
import { type LoadTarget, runConsumeLoad, runFixedSendLoad, runSendLoads, sendLoads } from "./support/loads.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine, ratio } from "./support/report.ts";
import { fetchClients } from "./support/send-peers.ts";

const CLIENTS = ["drop-in", "kafkajs", "ottla"];
const BACKLOG_RECORDS = 3_000_000;
const FIXED_RECORDS = 300_000;

const { rounds, directory, kafkaLibs = fetchKafka(NEWEST_KAFKA), own: options } = await benchOptions({ seconds: "1.5", bootstrap: "" });
fetchClients();
console.log(machine());
await using broker = options.bootstrap === "" ? await KafkaProcess.start(kafkaLibs, join(directory, "kafka"), { fresh: true }) : null;
const address = broker?.bootstrap ?? options.bootstrap;
const figures: { name: string; client: string; value: number }[] = [];

await withTopic(address, "backlog", async (backlog) => {
  await fill(address, backlog, BACKLOG_RECORDS);
  // The broker's JVM is slow for its first tens of thousands of requests.
  if (broker !== null) await withTopic(address, "warm-up", (topic) => runSendLoads(target("kafkajs", topic, "4")));
  for (let round = 0; round < rounds; round++)
    for (const client of round % 2 === 0 ? CLIENTS : CLIENTS.toReversed())
      await withTopic(address, `${client}-${round}`, (topic) => measureWork(client, topic, backlog));
});
// Idle consumers hardly disturb each other.
await withTopic(address, "idle", (topic) => Promise.all(CLIENTS.map((client) => measureIdle(client, topic))));

for (const name of new Set(figures.map((figure) => figure.name))) {
  const of = (client: string): number[] => figures.filter((each) => each.name === name && each.client === client).map(({ value }) => value);
  for (const client of CLIENTS) console.log(line(`${name}, ${client}`, of(client), ""));
  for (const peer of CLIENTS.slice(1)) console.log(ratio(`${name}, drop-in over ${peer}`, of("drop-in"), of(peer)));
}

function target(client: string, topic: string, seconds = options.seconds): LoadTarget {
  return { client, packages: join(import.meta.dirname, ".."), address, topic, seconds };
}

async function measureWork(client: string, topic: string, backlog: string): Promise<void> {
  const add = (name: string, value = Number.NaN): number => figures.push({ name, client, value });
  const { loads } = await runSendLoads(target(client, topic));
  for (const [at, { name }] of sendLoads.entries()) add(`${name}, records/s`, loads[at]?.rate);
  // Every client reads the whole backlog, however long that takes.
  const consuming = await runConsumeLoad(target(client, backlog, "600"), BACKLOG_RECORDS, "async");
  add("eachMessage, records/s", consuming.loads[0]?.rate);
  add("consuming, peak MiB", consuming.peakBytes / 2 ** 20);
  add("sending, peak MiB", (await runFixedSendLoad(target(client, topic), FIXED_RECORDS)).peakBytes / 2 ** 20);
}

async function measureIdle(client: string, topic: string): Promise<void> {
  const { loads } = await runConsumeLoad(target(client, topic, "20"), 0);
  figures.push({ name: "idle consumer, µs of CPU/s", client, value: loads[0]?.cpuMicros ?? Number.NaN });
}
