// A fourth broker joins three under load, gets its share by itself, and is drained again. Prints how long that takes and the producer's p99
// before and meanwhile, and checks that every record is read once and in order. Replication factor 3, acks=all.
// `--megabytes N` of records at the start (default 1000), `--per-second N` records of 1 kB meanwhile (default 1000).
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { Ottla } from "@ottla/client";
import { ClusterProcesses } from "../test/rigs/cluster-processes.ts";
import { benchOptions } from "./support/options.ts";
import { machine } from "./support/report.ts";

const TOPIC = "balance";
const PARTITIONS = 24;
const BASELINE_MS = 15_000;
const MAX_PHASE_MS = 30 * 60_000;
const value = randomBytes(1000);

const { directory, own } = await benchOptions({ megabytes: "1000", "per-second": "1000" });
console.log(machine());
await using cluster = await ClusterProcesses.start({ directory });
await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
const admin = ottla.admin();
await admin.createTopic({ name: TOPIC, partitions: PARTITIONS, replicationFactor: 3 });
await using producer = ottla.producer({ compression: "none" });

/** The key of a record is its number, which also decides its partition. */
let sent = 0;
function send(): Promise<unknown> {
  const number = sent++;
  return producer.send(TOPIC, { key: String(number), value, partition: number % PARTITIONS });
}

while (sent < Number(own.megabytes) * 1000) await Promise.all(Array.from({ length: 5000 }, send));

await underLoad("before", () => sleep(BASELINE_MS));
await underLoad("while broker 4 starts and the balance waits for it", async () => {
  await cluster.join(4);
  await until(async () => ((await admin.describeBalance())?.movesLeft ?? 0) > 0);
});
await underLoad("during the balance", () => until(async () => (await admin.describeBalance())?.phase === "finished"));
await printShares();
await underLoad("during the drain, which has no throttle", () => until(async () => (await admin.drainBroker(4)).replicasLeft === 0));
await printShares();
await checkRecords();

/** Sends at a steady rate, whatever the latency, while `phase` runs. */
async function underLoad(what: string, phase: () => Promise<unknown>): Promise<void> {
  const startedMs = performance.now();
  const latencies: Promise<number>[] = [];
  const timer = setInterval(() => {
    const nowMs = performance.now();
    while (latencies.length < ((nowMs - startedMs) * Number(own["per-second"])) / 1000)
      latencies.push(send().then(() => performance.now() - nowMs));
  }, 5);
  await phase().finally(() => clearInterval(timer));
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
  const sorted = (await Promise.all(latencies)).sort((a, b) => a - b);
  const at = (share: number): string => (sorted[Math.floor((sorted.length - 1) * share)] ?? Number.NaN).toFixed(1);
  console.log(`${what}: ${seconds} s, p50 ${at(0.5)} ms, p99 ${at(0.99)} ms, longest ${at(1)} ms`);
}

async function until(holds: () => Promise<boolean>): Promise<void> {
  for (const endMs = Date.now() + MAX_PHASE_MS; !(await holds()); await sleep(500))
    if (Date.now() > endMs) throw new Error(`The cluster has made no end: ${JSON.stringify(await admin.describeBalance())}`);
}

async function printShares(): Promise<void> {
  const partitions = (await admin.describeTopics([TOPIC])).flatMap((topic) => topic.partitions);
  const shares = cluster.nodeIds.map((nodeId) => partitions.filter(({ replicas }) => replicas.includes(nodeId)).length);
  const preferred = cluster.nodeIds.map((nodeId) => partitions.filter(({ replicas }) => replicas[0] === nodeId).length);
  console.log(`  replicas per broker: ${shares.join(", ")}; preferred leaders: ${preferred.join(", ")}`);
}

async function checkRecords(): Promise<void> {
  const next = Array.from({ length: PARTITIONS }, (_, partition) => partition);
  let read = 0;
  for await (const { key, partition } of ottla.consumer({ assign: [TOPIC], offsetReset: "earliest", until: "end" })) {
    const number = Number(Buffer.from(key ?? []).toString());
    if (number !== next[partition]) throw new Error(`Partition ${partition} has record ${number} instead of ${next[partition]}`);
    next[partition] = number + PARTITIONS;
    read++;
  }
  if (read !== sent) throw new Error(`${sent} records were acknowledged, but ${read} were read`);
  console.log(`all ${read} records were read once and in order`);
}
