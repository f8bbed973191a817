// How long 1 000 new partitions take until a record is acknowledged in each; the same for 6 000 (`--partitions N`), what they
// cost an idle node, and a restart with them to the first acknowledged record.
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { Kafka, logLevel } from "kafkajs";
import { NodeProcess } from "../test/rigs/node-process.ts";
import { freePort } from "../test/rigs/ports.ts";
import { createKafkaTopic } from "./support/kafka-topic.ts";
import { KafkaProcess } from "../test/rigs/kafka/kafka-process.ts";
import { createPartitions, idleUsage, timed, writeToEach } from "./support/many-partitions.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine, ratio } from "./support/report.ts";

const { rounds, kafkaLibs, directory, own } = await benchOptions({ partitions: "6000" });
const partitions = Number(own.partitions);
const created: number[] = [];
const allCreated: number[] = [];
const idle: { cpuPercent: number; megabytes: number }[] = [];
const recovered: number[] = [];
const stopped: number[] = [];
const restarted: number[] = [];
const kafkaCreated: number[] = [];
console.log(machine());
for (let round = 0; round < rounds; round += 1) {
  const options = { dataDir: join(directory, `ottla-${round}`), settings: { "grpc.listeners": `127.0.0.1:${await freePort()}` } };
  let node = await NodeProcess.start(options);
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  const thousandMs = await timed(() => createAndWrite(ottla, "thousand", 1_000));
  created.push(thousandMs);
  await using producer = ottla.producer({ lingerMs: 0 });
  const moreMs = await timed(async () => writeToEach(producer, await createPartitions(ottla, partitions - 1_000, 1)));
  allCreated.push(thousandMs + moreMs);
  idle.push(await idleUsage([node.pid]));
  stopped.push(await timed(() => node.stop()));
  const startAndWrite = async (): Promise<void> => {
    node = await NodeProcess.start(options);
    await ottla.producer({ lingerMs: 0 }).send("thousand", { value: "again", partition: 999 });
  };
  restarted.push(await timed(startAndWrite));
  await node.kill();
  recovered.push(await timed(startAndWrite));
  await node.stop();
  if (kafkaLibs) {
    const kafka = await KafkaProcess.start(kafkaLibs, join(directory, "kafka"), { fresh: true });
    kafkaCreated.push(await timed(() => createAndWriteKafka(kafka.bootstrap, "thousand", 1_000)));
    await kafka.stop();
  }
}
console.log(line("1 000 partitions created and written once, flush policy commit", created, "ms"));
if (kafkaLibs) {
  console.log(line("Kafka", kafkaCreated, "ms"));
  console.log(ratio("Kafka over Ottla", kafkaCreated, created));
}
console.log(line(`${partitions} partitions created and written once`, allCreated, "ms"));
console.log(
  line(
    "idle CPU with them",
    idle.map(({ cpuPercent }) => cpuPercent),
    "% of a core",
    1,
  ),
);
console.log(
  line(
    "idle memory",
    idle.map(({ megabytes }) => megabytes),
    "MB",
  ),
);
console.log(line("clean stop", stopped, "ms"));
console.log(line("restart to the first acknowledged record", restarted, "ms"));
console.log(line("the same after a kill", recovered, "ms"));

async function createAndWrite(ottla: Ottla, topic: string, partitions: number): Promise<void> {
  await ottla.admin().createTopic({ name: topic, partitions });
  await using producer = ottla.producer({ lingerMs: 0 });
  await Promise.all(Array.from({ length: partitions }, (_, partition) => producer.send(topic, { value: "record", partition })));
}

async function createAndWriteKafka(bootstrap: string, topic: string, partitions: number): Promise<void> {
  await createKafkaTopic(bootstrap, topic, partitions, { "flush.messages": "1" });
  const producer = new Kafka({ brokers: [bootstrap], logLevel: logLevel.ERROR }).producer();
  await producer.connect();
  await producer.send({
    topic,
    acks: -1,
    messages: Array.from({ length: partitions }, (_, partition) => ({ value: "record", partition })),
  });
  await producer.disconnect();
}
