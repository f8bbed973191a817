// What replication costs on three nodes: kcat at full speed (bulk), and librdkafka at 500 single records a second (light) and at 5,000 in
// batches (steady). With --against, another build runs beside this one, and the two clusters take the load in turn.
// --rounds N  --loads light,steady,bulk  --against COMMIT or the path of a bin/ottla.cjs, several separated by commas
import { randomUUID } from "node:crypto";
import { statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Ottla } from "@ottla/client";
import { ClusterProcesses } from "../test/rigs/cluster-processes.ts";
import { buildsToCompare, compare, type Figures } from "./support/builds.ts";
import { cpuSeconds } from "./support/kafka-subject.ts";
import { createKafkaTopic } from "./support/kafka-topic.ts";
import { kcatProduce, linesOf1KiB, pacedLatency } from "./support/librdkafka.ts";
import { benchOptions } from "./support/options.ts";
import { machine } from "./support/report.ts";
import { capture } from "./support/run-ottla.ts";

const RECORDS = 400_000;
const RATE = 500;
const SECONDS = 4;
/** At a higher rate, because compilers count calls. */
const WARMUP = { rate: 3_000, records: 45_000 };
const STEADY = { rate: 5_000, warmup: 5_000, records: 35_000, lingerMs: 5 };

interface Build {
  readonly name: string;
  readonly bootstrap: string;
  readonly pids: readonly number[];
  /** How many full garbage collections its nodes have had. */
  readonly collections: () => number;
}

const { rounds, directory, own } = await benchOptions({ against: "", loads: "light,steady,bulk" });
console.log(machine());
const clusters: ClusterProcesses[] = [];
await using _ = { [Symbol.asyncDispose]: async () => void (await Promise.all(clusters.map((each) => each[Symbol.asyncDispose]()))) };
const builds: Build[] = [];
for (const { name, launcher } of await buildsToCompare(own.against)) {
  const counter = join(directory, `collections-${builds.length}`);
  writeFileSync(counter, "");
  const preload = `--require=${JSON.stringify(join(import.meta.dirname, "support/count-collections.cjs"))}`;
  const env = { NODE_OPTIONS: `${process.env["NODE_OPTIONS"] ?? ""} ${preload}`, COLLECTIONS_FILE: counter };
  const cluster = await ClusterProcesses.start({ directory: join(directory, String(builds.length)), launcher: () => launcher, env });
  clusters.push(cluster);
  const bootstrap = cluster.kafkaBootstrap.join(",");
  await createKafkaTopic(bootstrap, "load", 6, {}, 3);
  builds.push({ name, bootstrap, pids: cluster.running.map(({ pid }) => pid), collections: () => statSync(counter).size });
}

if (/light|steady/.test(own.loads))
  for (const { bootstrap } of builds) await pacedLatency(bootstrap, { topic: "load", ...WARMUP, warmup: 0, lingerMs: 0 });
if (own.loads.includes("light")) {
  await compare(builds, rounds, async ({ bootstrap, pids }) => {
    const before = await cpuSeconds(pids);
    const { latencyMs } = await pacedLatency(bootstrap, {
      topic: "load",
      rate: RATE,
      warmup: RATE,
      records: RATE * (SECONDS - 1),
      lingerMs: 0,
    });
    return { "light, cores": ((await cpuSeconds(pids)) - before) / SECONDS, "light, median ms": latencyMs?.p50 ?? Number.NaN };
  });
}
if (own.loads.includes("steady")) {
  await compare(builds, rounds, async ({ bootstrap, pids, collections }) => {
    const before = collections();
    const { latencyMs } = await pacedLatency(bootstrap, { topic: "load", ...STEADY });
    return {
      "steady, full collections of a node in 8 s": (collections() - before) / pids.length,
      "steady, p99.9 ms": latencyMs?.p999 ?? Number.NaN,
    };
  });
}
if (own.loads.includes("bulk")) {
  const lines = await linesOf1KiB(join(directory, "lines"), RECORDS);
  for (const build of builds) await measureBulk(build, lines);
  await compare(builds, rounds, (build) => measureBulk(build, lines));
}

/** Each run has a topic of its own and deletes it, or the page cache would fill, and later runs would be slower. */
async function measureBulk({ bootstrap, pids }: Build, lines: string): Promise<Figures> {
  const topic = `bulk-${randomUUID()}`;
  await createKafkaTopic(bootstrap, topic, 6, {}, 3);
  await capture("sync", []);
  const before = await cpuSeconds(pids);
  const perSecond = await kcatProduce(bootstrap, topic, lines, RECORDS);
  const cpuMicros = (1e6 * ((await cpuSeconds(pids)) - before)) / RECORDS;
  await using client = new Ottla({ bootstrap });
  await client.admin().deleteTopics([topic]);
  await delay(1_000);
  return { "bulk, records/s": perSecond, "bulk, CPU µs per record": cpuMicros };
}
