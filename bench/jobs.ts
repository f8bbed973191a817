// Jobs for many workers: how many are done in a second, each acknowledged for good; the 99th percentile from a send to its worker at 1 000
// a second; and the processor time that idle workers take. One node, then three. With --peers DIR, a folder in which `bullmq` and `amqplib`
// are installed, the same with BullMQ on Redis (each write synced, and as it is by default) and with a quorum queue of RabbitMQ; their
// servers must be installed. With --kafka-libs DIR, the jars of Kafka 4.4, the same with Java's share consumers on Kafka and on Ottla.
// --rounds N  --idle N: how many idle workers (10 000)
import { join } from "node:path";
import { parseArgs } from "node:util";
import { bullmq, javaWorkers, type JobSystem, ottlaJobs, rabbitmq } from "./support/job-systems.ts";
import { kafka, ottla } from "./support/kafka-subject.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine } from "./support/report.ts";

const total = 50_000;
const perSecond = 1_000;
const pacedSeconds = 20;
const joiningSeconds = 10;

const { values } = parseArgs({ options: { peers: { type: "string" }, idle: { type: "string", default: "10000" } }, strict: false });
const own = ["--peers", "--idle"];
for (const name of own) {
  const at = process.argv.indexOf(name);
  if (at > 0) process.argv.splice(at, 2);
}
const { rounds, directory, kafkaLibs } = await benchOptions();
const figures = new Map<string, number[]>();
const note = (what: string, value: number): void => {
  figures.set(what, [...(figures.get(what) ?? []), value]);
  // A run takes minutes, and the server of a peer may fail at its end.
  console.log(`${what}: ${value.toFixed(1)}`);
};
console.log(machine());

async function measure(who: string, starting: Promise<JobSystem>, idle: number): Promise<void> {
  await using system = await starting;
  await system.add(total);
  // Until the workers have joined nothing is done, which says nothing about the rest.
  let [first, last] = [Infinity, 0];
  await system.work(total, (_, receivedMs) => {
    first = Math.min(first, receivedMs);
    last = Math.max(last, receivedMs);
  });
  note(`${who}: jobs a second`, total / ((last - first) / 1_000));

  const delays: number[] = [];
  const joinedMs = Date.now() + 1_000 * joiningSeconds;
  const paced = system.work(perSecond * pacedSeconds, (sentMs, receivedMs) => {
    if (sentMs > joinedMs) delays.push(receivedMs - sentMs);
  });
  for (let tick = 0; tick < 100 * pacedSeconds; tick += 1) {
    const dueMs = performance.now() + 10;
    await system.add(perSecond / 100);
    await new Promise((resolve) => setTimeout(resolve, Math.max(0, dueMs - performance.now())));
  }
  await paced;
  delays.sort((one, other) => one - other);
  note(`${who}: ms from a send to its worker, 99 %`, delays[Math.floor(delays.length * 0.99)] ?? Number.NaN);
  if (idle > 0) note(`${who}: % of a core for ${idle} idle workers`, await system.idleCost(idle));
}

for (let round = 0; round < rounds; round += 1) {
  const place = (name: string): string => join(directory, `${name}-${round}`);
  await measure("Ottla, one node", ottlaJobs(1, place("one")), Number(values.idle));
  await measure("Ottla, three nodes", ottlaJobs(3, place("three")), 0);
  if (kafkaLibs) {
    await measure("Java on Kafka", javaWorkers(kafkaLibs, kafka(kafkaLibs, { nodes: 1, policy: "commit", directory: place("kafka") })), 0);
    await measure("Java on Ottla", javaWorkers(kafkaLibs, ottla({ nodes: 1, policy: "commit", directory: place("java") })), 0);
  }
  if (typeof values.peers !== "string") continue;
  await measure("BullMQ, Redis syncs each write", bullmq(values.peers, place("redis-always"), "always"), 0);
  await measure("BullMQ, Redis as it is", bullmq(values.peers, place("redis"), null), 0);
  await measure("RabbitMQ, quorum queue", rabbitmq(values.peers, place("rabbit")), 0);
}
for (const [what, values_] of figures) console.log(line(what, values_, ""));
