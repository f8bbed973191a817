// One run of the headline benchmark. A machine's speed drifts, so the servers take turns in many short rounds, seconds apart.
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Ottla } from "@ottla/client";
import { kafka, ottla, type Subject } from "../kafka-subject.ts";
import { createKafkaTopic, withTopic } from "../kafka-topic.ts";
import { kcatConsume, kcatProduce, LibrdkafkaGapMeter, linesOf1KiB, pacedLatency, SHORT_FETCH_WAIT } from "../librdkafka.ts";
import { timed } from "../many-partitions.ts";
import { usage } from "../process-usage.ts";
import { capture } from "../run-ottla.ts";
import { startTlsServers } from "../tls-servers.ts";
import { type Figure, RATES, type Run, type Server } from "./recording.ts";

const RECORDS = 300_000;
const BACKLOG_PARTS = 2;
const WARMUP_SECONDS = 46;
const LATENCY_SECONDS = 4;
/** The rate that the table quotes. The others are only in the chart. */
const QUOTED_RATE = 5_000;

type Figures = Partial<Record<Figure, number>>;
interface Rounds {
  /** These rounds do not count. */
  readonly warmUp: number;
  readonly counted: number;
}
/** Measures each contender once in each round, and begins each round with another one. */
type InTurns = <T extends { readonly server: Server }>(
  rounds: Rounds,
  contenders: readonly T[],
  measure: (contender: T, round: number) => Promise<Figures>,
) => Promise<void>;

const THROUGHPUT_ROUNDS: Rounds = { warmUp: 3, counted: 9 };
const LATENCY_ROUNDS: Rounds = { warmUp: 0, counted: 11 };
const CHART_ROUNDS: Rounds = { warmUp: 0, counted: 3 };
const START_ROUNDS: Rounds = { warmUp: 1, counted: 5 };
const FAILOVER_ROUNDS: Rounds = { warmUp: 0, counted: 5 };

export async function measureRun(kafkaLibs: string, directory: string): Promise<Run> {
  const run: Run = { Ottla: {}, Kafka: {}, "Kafka, synced": {} };
  const inTurns: InTurns = async ({ warmUp, counted }, contenders, measure) => {
    for (let round = 0; round < warmUp + counted; round += 1) {
      const first = round % contenders.length;
      for (const contender of [...contenders.slice(first), ...contenders.slice(0, first)]) {
        const figures = await measure(contender, round);
        if (round >= warmUp) note(run, contender.server, figures);
      }
    }
  };
  const lines = await linesOf1KiB(join(directory, "lines"), RECORDS);
  const starters = [
    { server: "Ottla", start: (nodes: 1 | 3) => ottla({ nodes, policy: "commit", directory }) },
    { server: "Kafka", start: (nodes: 1 | 3) => kafka(kafkaLibs, { nodes, policy: "os", directory }) },
  ] as const;
  await inTurns(START_ROUNDS, starters, async ({ start }) => measureNode(await start(1)));
  await inTurns(THROUGHPUT_ROUNDS, [starters[0]], measureTestCluster);
  await inTurns(FAILOVER_ROUNDS, starters, async ({ start }) => measureFailover(await start(3)));
  {
    await using ours = await starters[0].start(3);
    await using theirs = await starters[1].start(3);
    await measureClusters(ours.bootstrap, theirs.bootstrap, lines, inTurns);
  }
  await measureTls(kafkaLibs, directory, lines, inTurns);
  return run;
}

function note(run: Run, server: Server, figures: Figures): void {
  for (const [figure, value] of Object.entries(figures) as [Figure, number][]) {
    (run[server][figure] ??= []).push(Number(value.toPrecision(4)));
    console.log(`${server}, ${figure}: ${run[server][figure].join(", ")}`);
  }
}

/** Keeps the writes of one round from slowing the next one down, and lets every broker learn of a new topic. */
async function settle(): Promise<void> {
  await Promise.all([capture("sync", []), delay(500)]);
}

async function measureNode(subject: Subject): Promise<Figures> {
  await using node = subject;
  await using client = new Ottla({ bootstrap: node.bootstrap });
  const firstRecordMs = await timed(async () => {
    await client.admin().createTopic({ name: "first", partitions: 1 });
    await client.producer().send("first", { value: "record" });
  });
  await delay(5_000);
  return { start: (node.startMs ?? Number.NaN) + firstRecordMs, memory: (await usage(node.pids[0] ?? -1)).rssBytes / 1e6 };
}

async function measureTestCluster(): Promise<Figures> {
  const printed = await capture(process.execPath, [...process.execArgv, join(import.meta.dirname, "../test-file-run.ts"), "3", "0"]);
  return { "test cluster": JSON.parse(printed).startMs };
}

async function measureFailover(subject: Subject): Promise<Figures> {
  await using cluster = subject;
  const topic = "failover";
  await createKafkaTopic(cluster.bootstrap, topic, 6, {}, 3);
  await settle();
  const listing = await capture("kcat", ["-L", "-b", cluster.bootstrap, "-t", topic]);
  const leader = cluster.pids[Number(/partition 0, leader (\d+)/.exec(listing)?.[1]) - 1];
  if (leader === undefined) throw new Error(`Partition 0 has no leader:\n${listing}`);
  const meter = new LibrdkafkaGapMeter(cluster.bootstrap, topic);
  await meter.reached(200);
  meter.reset();
  process.kill(leader, "SIGKILL");
  await meter.reached(100);
  await meter.stop();
  return { failover: meter.longestMs };
}

/** Both clusters run throughout, and one of them is idle. Kafka's two ways of storing are two topics of one cluster. */
async function measureClusters(ours: string, theirs: string, lines: string, inTurns: InTurns): Promise<void> {
  const writers = [
    { server: "Ottla", bootstrap: ours, topic: "paced", configs: {}, warmUpSeconds: WARMUP_SECONDS },
    { server: "Kafka", bootstrap: theirs, topic: "paced", configs: {}, warmUpSeconds: WARMUP_SECONDS / 2 },
    { server: "Kafka, synced", bootstrap: theirs, topic: "synced", configs: { "flush.messages": "1" }, warmUpSeconds: WARMUP_SECONDS / 2 },
  ] as const;
  for (const { bootstrap, topic, configs, warmUpSeconds } of writers) {
    await createKafkaTopic(bootstrap, topic, 6, configs, 3);
    // The warm-up has no linger, because JIT compilers optimize code by how often it is called, and a linger means fewer requests.
    await pacedLatency(bootstrap, { topic, rate: QUOTED_RATE, warmup: 0, records: QUOTED_RATE * warmUpSeconds, lingerMs: 0 });
  }
  for (const rate of RATES)
    await inTurns(rate === QUOTED_RATE ? LATENCY_ROUNDS : CHART_ROUNDS, writers, async ({ bootstrap, topic }) => {
      await capture("sync", []);
      const { latencyMs } = await pacedLatency(bootstrap, { topic, rate, warmup: rate, records: rate * LATENCY_SECONDS, lingerMs: 5 });
      return { [`p50 at ${rate}`]: latencyMs?.p50 ?? Number.NaN, [`p99 at ${rate}`]: latencyMs?.p99 ?? Number.NaN };
    });
  await inTurns(THROUGHPUT_ROUNDS, writers, ({ bootstrap, topic: kind, configs }, round) => {
    const produce = async (topic: string): Promise<Figures> => {
      await settle();
      return { produced: await kcatProduce(bootstrap, topic, lines, RECORDS) };
    };
    return withTopic(bootstrap, `${kind}-${round}`, produce, { configs, replicationFactor: 3 });
  });
  // Syncing makes no difference to a consumer.
  const readers = writers.slice(0, 2);
  for (const { bootstrap } of readers) {
    await createKafkaTopic(bootstrap, "backlog", 6, {}, 3);
    for (let part = 0; part < BACKLOG_PARTS; part += 1) await kcatProduce(bootstrap, "backlog", lines, RECORDS);
  }
  await settle();
  await inTurns(THROUGHPUT_ROUNDS, readers, async ({ bootstrap }) => ({
    consumed: await kcatConsume(bootstrap, "backlog", BACKLOG_PARTS * RECORDS, [SHORT_FETCH_WAIT]),
  }));
}

async function measureTls(kafkaLibs: string, directory: string, lines: string, inTurns: InTurns): Promise<void> {
  await using started = await startTlsServers(kafkaLibs, directory);
  const { servers, kcatSettings } = started;
  const contenders = servers.map(({ name, addresses }) => ({ server: name === "Ottla" ? name : "Kafka, synced", addresses }) as const);
  await inTurns(THROUGHPUT_ROUNDS, contenders, ({ addresses }, round) =>
    withTopic(addresses.plain, `tls-${round}`, async (topic) => {
      await settle();
      return {
        "produced with TLS": await kcatProduce(addresses.tls, topic, lines, RECORDS, kcatSettings),
        "consumed with TLS": await kcatConsume(addresses.tls, topic, RECORDS, [SHORT_FETCH_WAIT, ...kcatSettings]),
      };
    }),
  );
}
