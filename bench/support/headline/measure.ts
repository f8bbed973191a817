import { readdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Ottla } from "@ottla/client";
import { kafka, ottla, type Subject } from "../kafka-subject.ts";
import { createKafkaTopic } from "../kafka-topic.ts";
import { kcatConsume, kcatProduce, LibrdkafkaGapMeter, linesOf1KiB, pacedLatency } from "../librdkafka.ts";
import { timed } from "../many-partitions.ts";
import { usage } from "../process-usage.ts";
import { machine } from "../report.ts";
import { capture } from "../run-ottla.ts";

export const RATES = [1_000, 5_000, 10_000, 20_000] as const;
const RECORDS = 300_000;
const WARMUP_SECONDS = 46;
const LATENCY_SECONDS = 6;
const BACKLOG_PARTS = 2;
const WARMUP_READS = 3;

export type Server = "Ottla" | "Kafka" | "Kafka, synced";
export type Figure =
  | "produced"
  | "consumed"
  | `${"p50" | "p99"} at ${(typeof RATES)[number]}`
  | "failover"
  | "start"
  | "memory"
  | "test cluster";
type Note = (server: Server, figure: Figure, value: number) => void;

export interface Recording {
  readonly machine: string;
  readonly commit: string;
  readonly kafkaVersion: string;
  /** A value for each round. */
  readonly runs: Readonly<Record<Server, Partial<Record<Figure, number[]>>>>;
}

export async function measureHeadline(kafkaLibs: string, directory: string, rounds: number): Promise<Recording> {
  const commit = (await capture("git", ["describe", "--always", "--dirty"])).trim();
  const runs: Recording["runs"] = { Ottla: {}, Kafka: {}, "Kafka, synced": {} };
  const note: Note = (server, figure, value) => {
    (runs[server][figure] ??= []).push(Number(value.toPrecision(4)));
    console.log(`${server}, ${figure}: ${runs[server][figure].join(", ")}`);
  };
  const lines = await linesOf1KiB(join(directory, "lines"), RECORDS);
  const start = (server: Server, nodes: 1 | 3): Promise<Subject> =>
    server === "Ottla" ? ottla({ nodes, policy: "commit", directory }) : kafka(kafkaLibs, { nodes, policy: "os", directory });
  for (let round = 0; round < rounds; round += 1) {
    const inTurn = (...servers: Server[]): Server[] => (round % 2 === 0 ? servers : servers.reverse());
    for (const server of inTurn("Ottla", "Kafka")) {
      await measureNode(server, await start(server, 1), note);
      await using cluster = await start(server, 3);
      await measureLoads(server === "Ottla" ? [server] : inTurn(server, "Kafka, synced"), cluster, lines, note);
      note(server, "failover", await failoverMs(cluster));
    }
    const testFile = await capture(process.execPath, [...process.execArgv, join(import.meta.dirname, "../test-file-run.ts"), "3", "0"]);
    note("Ottla", "test cluster", JSON.parse(testFile).startMs);
  }
  const kafkaVersion = /kafka-clients-([\d.]+)\.jar/.exec(readdirSync(kafkaLibs).join())?.[1] ?? "";
  return { machine: machine(), commit, kafkaVersion, runs };
}

async function measureNode(server: Server, subject: Subject, note: Note): Promise<void> {
  await using node = subject;
  await using client = new Ottla({ bootstrap: node.bootstrap });
  const firstRecordMs = await timed(async () => {
    await client.admin().createTopic({ name: "first", partitions: 1 });
    await client.producer().send("first", { value: "record" });
  });
  note(server, "start", (node.startMs ?? Number.NaN) + firstRecordMs);
  await delay(5_000);
  note(server, "memory", (await usage(node.pids[0] ?? -1)).rssBytes / 1e6);
}

/** Kafka's two ways of storing are two topics of one cluster. */
async function measureLoads(servers: readonly Server[], { bootstrap }: Subject, lines: string, note: Note): Promise<void> {
  const topics = servers.map((server, at) => ({ server, topic: `load-${at}` }));
  for (const { server, topic } of topics) {
    await createKafkaTopic(bootstrap, topic, 6, server === "Kafka, synced" ? { "flush.messages": "1" } : {}, 3);
    // Without a linger, for many requests: compilers count calls.
    await pacedLatency(bootstrap, { topic, rate: 5_000, warmup: 0, records: (5_000 * WARMUP_SECONDS) / topics.length, lingerMs: 0 });
  }
  for (const { server, topic } of topics) {
    await capture("sync", []);
    for (const rate of RATES) {
      const { latencyMs } = await pacedLatency(bootstrap, { topic, rate, warmup: 2 * rate, records: rate * LATENCY_SECONDS, lingerMs: 5 });
      for (const share of ["p50", "p99"] as const) note(server, `${share} at ${rate}`, latencyMs?.[share] ?? Number.NaN);
    }
  }
  // Last, because the disk stays busy afterwards. The first run does not count.
  for (const { server, topic } of topics) {
    await kcatProduce(bootstrap, topic, lines, RECORDS);
    await capture("sync", []);
    note(server, "produced", await kcatProduce(bootstrap, topic, lines, RECORDS));
  }
  // Syncing makes no difference to a consumer.
  for (const server of servers.filter((each) => each !== "Kafka, synced")) note(server, "consumed", await backlogRate(bootstrap, lines));
}

/** Reads a topic of its own, so that both servers have the same batches. */
async function backlogRate(bootstrap: string, lines: string): Promise<number> {
  const topic = "backlog";
  await createKafkaTopic(bootstrap, topic, 6, {}, 3);
  for (let part = 0; part < BACKLOG_PARTS; part += 1) await kcatProduce(bootstrap, topic, lines, RECORDS);
  await capture("sync", []);
  for (let read = 0; read < WARMUP_READS; read += 1) await kcatConsume(bootstrap, topic, BACKLOG_PARTS * RECORDS);
  return await kcatConsume(bootstrap, topic, BACKLOG_PARTS * RECORDS);
}

async function failoverMs({ bootstrap, pids }: Subject): Promise<number> {
  const topic = "load-0";
  const listing = await capture("kcat", ["-L", "-b", bootstrap, "-t", topic]);
  const leader = pids[Number(/partition 0, leader (\d+)/.exec(listing)?.[1]) - 1];
  if (leader === undefined) throw new Error(`Partition 0 has no leader:\n${listing}`);
  const meter = new LibrdkafkaGapMeter(bootstrap, topic);
  await meter.reached(200);
  meter.reset();
  process.kill(leader, "SIGKILL");
  await meter.reached(100);
  await meter.stop();
  return meter.longestMs;
}
