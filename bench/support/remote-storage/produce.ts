// Three nodes without a backup, and three with each store. The clusters take turns, and the others are idle meanwhile.
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { ClusterProcesses } from "../../../test/rigs/cluster-processes.ts";
import { untilTrue } from "../../../test/support/wait.ts";
import type { Store } from "../../../test/backup/store.ts";
import { usage } from "../process-usage.ts";
import { line, ratio } from "../report.ts";
import { throughput } from "../run-ottla.ts";
import { megabytes, type Size } from "./size.ts";

const RATE = 10_000;
const PACED = ["--rate", String(RATE), "--warmup", String(RATE), "--records", String(3 * RATE)];

interface Run {
  readonly megabytesPerSecond: number;
  readonly p99Ms: number;
  /** Until the backup has all records. */
  readonly cpuMsPerMegabyte: number;
  readonly serverCpuMsPerMegabyte: number;
  readonly catchUpMs: number;
  readonly pacedP99Ms: number;
}

export async function measureProduce(stores: readonly Store[], { rounds, directory, records }: Size): Promise<void> {
  const subjects: { name: string; store: Store | null; cluster: ClusterProcesses; runs: Run[] }[] = [];
  const root = join(directory, "produce");
  try {
    for (const store of [null, ...stores]) {
      const name = store === null ? "no backup" : `backup to ${store.server === null ? "a directory" : "S3"}`;
      const settings = store === null ? {} : { "remote.storage.url": `${store.url}/produce`, "remote.backup.interval.ms": "1000" };
      const cluster = await ClusterProcesses.start({ directory: join(root, name), settings, env: store?.env ?? {} });
      subjects.push({ name, store, cluster, runs: [] });
      await throughput(cluster.bootstrap, ["produce", "--topic", "warm-up", "--records", String(Math.ceil(records / 3))]);
      await backedUp(cluster, store);
    }
    for (let round = 0; round < rounds; round += 1)
      for (const { cluster, store, runs } of subjects) runs.push(await measure(cluster, store, `round-${round}`, records));
  } finally {
    for (const { cluster } of subjects) await cluster[Symbol.asyncDispose]();
  }
  await rm(root, { recursive: true });
  for (const { name, store, runs } of subjects) {
    const report = (what: string, figure: keyof Run, unit: string): void => {
      const values = (of: readonly Run[] = []): number[] => of.map((run) => run[figure]);
      console.log(line(`${name}: ${what}`, values(runs), unit, 1));
      if (store !== null && figure !== "catchUpMs") console.log(ratio("  relative to no backup", values(runs), values(subjects[0]?.runs)));
    };
    report("produced", "megabytesPerSecond", "MB/s");
    report("p99 at full speed", "p99Ms", "ms");
    report(`p99 at ${RATE} records/s`, "pacedP99Ms", "ms");
    report("CPU time of the three nodes", "cpuMsPerMegabyte", "ms per MB");
    if (store?.server)
      console.log(
        line(
          `${name}: CPU time of the S3 server`,
          runs.map((run) => run.serverCpuMsPerMegabyte),
          "ms per MB",
          1,
        ),
      );
    if (store !== null) report("from the last record to its restore point", "catchUpMs", "ms");
  }
}

async function measure(cluster: ClusterProcesses, store: Store | null, topic: string, records: number): Promise<Run> {
  await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
  await ottla.admin().createTopic({ name: topic, partitions: 6, replicationFactor: 3 });
  const cpuSeconds = async (): Promise<number> =>
    (await Promise.all(cluster.running.map(({ pid }) => usage(pid)))).reduce((sum, used) => sum + used.cpuSeconds, 0);
  const serverPid = store?.server?.pid;
  const serverCpuSeconds = async (): Promise<number> => (serverPid === undefined ? 0 : (await usage(serverPid)).cpuSeconds);
  const [before, serverBefore] = [await cpuSeconds(), await serverCpuSeconds()];
  const full = await throughput(cluster.bootstrap, ["produce", "--topic", topic, "--records", String(records), "--linger", "10"]);
  const catchUpMs = await backedUp(cluster, store);
  const cpuMs = 1000 * ((await cpuSeconds()) - before);
  const serverCpuMs = 1000 * ((await serverCpuSeconds()) - serverBefore);
  const paced = await throughput(cluster.bootstrap, ["produce", "--topic", topic, ...PACED]);
  await backedUp(cluster, store);
  return {
    megabytesPerSecond: megabytes(full.recordsPerSecond),
    p99Ms: full.latencyMs?.p99 ?? Number.NaN,
    cpuMsPerMegabyte: cpuMs / megabytes(records),
    serverCpuMsPerMegabyte: serverCpuMs / megabytes(records),
    catchUpMs,
    pacedP99Ms: paced.latencyMs?.p99 ?? Number.NaN,
  };
}

/** Waits for a restore point with all that was written so far.
 * @returns how long it took */
export async function backedUp({ bootstrap }: { readonly bootstrap: readonly string[] }, store: Store | null): Promise<number> {
  if (store === null) return 0;
  const startedMs = Date.now();
  await using ottla = new Ottla({ bootstrap });
  // Without a change there would be no new point.
  await ottla.admin().alterQuotas([{ clientId: "nobody", limits: { producer_byte_rate: startedMs } }]);
  await untilTrue(async () => ((await ottla.admin().describeBackup()).newestPointMs ?? 0) >= startedMs, 120_000, "a restore point");
  return Date.now() - startedMs;
}
