// Latency as partitions multiply: librdkafka spreads 5,000 records of 200 bytes a second evenly over a topic, with a linger of 5 ms, on a
// disk that syncs like a cloud volume; with Ottla, Kafka and a bare Node.js server in turn. Kafka does not sync, as by default.
// --rounds N  --kafka VERSION; in the environment: NODES=1|3, PARTITIONS=6,1000,3000, POLICIES=commit,os, WARMUP=45 and DURATION=30
// (seconds), IDEMPOTENCE=true, and DISK=local for the machine's disk as it is
import { setTimeout as delay } from "node:timers/promises";
import { CloudVolume } from "./support/cloud-volume.ts";
import { cpuSeconds, floor, kafka, ottla, type Policy, type Subject } from "./support/kafka-subject.ts";
import { createKafkaTopic } from "./support/kafka-topic.ts";
import { spreadLatency } from "./support/librdkafka.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine } from "./support/report.ts";

const RATE = 5_000;
const FLOOR = "bare server";
/** A JVM needs this long. The first trim of the journal falls into it, and later ones come every 22 s. */
const WARMUP_SECONDS = Number(process.env["WARMUP"] ?? 45);
const { rounds, kafkaLibs, directory } = await benchOptions();
const nodes = process.env["NODES"] === "3" ? 3 : 1;
const seconds = Number(process.env["DURATION"] ?? 30);
const policies = (process.env["POLICIES"] ?? "commit,os").split(",") as Policy[];
const partitionCounts = (process.env["PARTITIONS"] ?? "6,1000,3000").split(",").map(Number);
const volume = process.env["DISK"] === "local" ? null : new CloudVolume(directory);

interface Run {
  readonly p50: number;
  readonly p99: number;
  /** In the busiest second of the busiest node. */
  readonly mostSyncs: number;
  readonly cpuMicros: number;
}

console.log(machine());
for (const partitions of partitionCounts) {
  const servers = new Map(policies.map((policy) => [`Ottla, ${policy}`, () => ottla({ nodes, policy, directory })]));
  if (kafkaLibs) servers.set("Kafka", () => kafka(kafkaLibs, { nodes, policy: "os", directory }));
  if (nodes === 1 && process.env["IDEMPOTENCE"] !== "true") servers.set(FLOOR, () => floor(directory, "spread", partitions));
  const runs = new Map<string, Run[]>();
  for (let round = 0; round < rounds; round += 1)
    for (const [name, start] of servers) runs.set(name, [...(runs.get(name) ?? []), await measure(name, start, partitions)]);
  for (const [name, own] of runs) report(`${name}, ${nodes} node(s), ${partitions} partitions`, own);
}

function report(what: string, runs: readonly Run[]): void {
  const of = (figure: keyof Run): number[] => runs.map((run) => run[figure]);
  console.log(line(`${what}: median`, of("p50"), "ms", 1));
  console.log(line(`${what}: p99`, of("p99"), "ms", 1));
  if (volume !== null) console.log(line(`${what}: busiest second`, of("mostSyncs"), "syncs"));
  console.log(line(`${what}: CPU per record`, of("cpuMicros"), "µs"));
}

async function measure(name: string, start: () => Promise<Subject>, partitions: number): Promise<Run> {
  await using subject = await (volume?.under(start) ?? start());
  if (name !== FLOOR) await createKafkaTopic(subject.bootstrap, "spread", partitions, subject.topicConfigs, nodes);
  const load = { topic: "spread", partitions, rate: RATE, warmup: RATE * WARMUP_SECONDS, records: RATE * seconds };
  const { warmedUp, latencyMs } = spreadLatency(subject.bootstrap, load);
  await warmedUp;
  const [cost, latency] = await Promise.all([watch(subject.pids), latencyMs]);
  return { ...cost, ...latency };
}

async function watch(pids: readonly number[]): Promise<Pick<Run, "mostSyncs" | "cpuMicros">> {
  const syncs = (): number[] => pids.map((pid) => volume?.syncsOf(pid) ?? 0);
  const cpuBefore = await cpuSeconds(pids);
  let mostSyncs = 0;
  for (let second = 0; second < seconds; second += 1) {
    const before = syncs();
    await delay(1000);
    mostSyncs = Math.max(mostSyncs, ...syncs().map((count, at) => count - (before[at] ?? 0)));
  }
  return { mostSyncs, cpuMicros: (1e6 * ((await cpuSeconds(pids)) - cpuBefore)) / (seconds * RATE) };
}
