// Three nodes run the shop while they and the S3 server are killed. Then all data directories are deleted, and the cluster is restored.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdir, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Ottla } from "@ottla/client";
import { ClusterProcesses } from "../rigs/cluster-processes.ts";
import { command, NodeProcess } from "../rigs/node-process.ts";
import { seeded } from "../support/seeded.ts";
import { runTool } from "../compat/rig/run-tool.ts";
import { allInSync, allVoting, until } from "../rigs/faulty/in-sync.ts";
import type { JobEvent } from "../fault/jobs/journal.ts";
import { Load } from "../fault/load.ts";
import { Programs } from "./programs.ts";
import { checkRestored, type Past } from "./restored.ts";
import { checkResumed } from "./resumed.ts";
import { createShop, describeShop, PARTITIONS } from "./shop.ts";
import type { Store } from "./store.ts";

const WITHIN_MS = 90_000;
const REGISTRY = { "http.api.enable": "local" };
/** The shop has an ACL, but its programs do not log in. */
const RESTORED = { ...REGISTRY, "authorizer.class.name": "" };

export interface LossOptions {
  readonly kills: number;
  readonly seed: number;
  /** How many restore points before the newest one are checked. */
  readonly earlier: number;
}

interface Lost extends Past {
  readonly jobs: readonly JobEvent[];
  /** From the first restore point with the whole shop to the last one that the cluster has reported. */
  readonly firstPointMs: number;
  readonly lastPointMs: number;
  readonly lostMs: number;
}

/** @returns the findings */
export async function loseAndRestore(directory: string, store: Store, { kills, seed, earlier }: LossOptions): Promise<string[]> {
  console.log(`${kills} kills, seed ${seed}, backup in ${store.url}`);
  const random = seeded(seed);
  const lost = await runAndLose(directory, store, kills, random);
  console.log((await ottla(store, "backup", "verify", "--all", "--from", store.url)).trimEnd());
  const findings = await restoreCluster(directory, store, lost);
  for (let count = 0; count < earlier; count += 1)
    findings.push(...(await restoreEarlier(directory, store, lost, lost.firstPointMs + random(lost.lastPointMs - lost.firstPointMs + 1))));
  return findings;
}

async function runAndLose(directory: string, store: Store, kills: number, random: (bound: number) => number): Promise<Lost> {
  const settings = {
    ...REGISTRY,
    "remote.storage.url": store.url,
    "remote.backup.interval.ms": "500",
    // Small objects get merged, and a compacted log replaces its copy sooner.
    "remote.storage.object.bytes": "65536",
  };
  await using cluster = await ClusterProcesses.start({ directory: join(directory, "lost"), settings, env: store.env });
  await using load = new Load(cluster.bootstrap, "orders", PARTITIONS);
  const admin = load.ottla.admin();
  await admin.alterConfigs([{ resource: { broker: "default" }, set: { "log.cleaner.backoff.ms": "500" } }]);
  await createShop(load.ottla, cluster.node(1).http);
  const shop = await describeShop(load.ottla, cluster.node(1).http);
  await using programs = await Programs.start(directory, cluster.bootstrap, "jobs-before.txt");
  programs.startSenders();
  load.start(1, 50, 200);

  const progress = async (): Promise<number[]> => {
    programs.journal.read();
    const offsets = await Promise.all(["processors", "counting"].map((group) => admin.fetchGroupOffsets(group)));
    return [programs.journal.doneCount, ...offsets.map((ofGroup) => ofGroup.reduce((sum, { offset }) => sum + offset, 0))];
  };
  /** Waits until all programs have worked, and then for a restore point. */
  const backedUpWork = async (): Promise<number> => {
    const before = await progress();
    await until(WITHIN_MS, "The programs stand still", async () => {
      programs.checkRunning();
      const now = await progress();
      return now.every((count, at) => count > (before[at] ?? 0)) ? null : `jobs, transactions and the stream are at ${now.join(", ")}`;
    });
    const workedMs = Date.now();
    await until(WITHIN_MS, "There is no new restore point", async () => {
      const backup = await admin.describeBackup();
      return (backup.newestPointMs ?? 0) >= workedMs ? null : JSON.stringify(backup);
    });
    return (await admin.describeBackup()).newestPointMs ?? 0;
  };

  const firstPointMs = await backedUpWork();
  let lastPointMs = firstPointMs;
  for (let kill = 1; kill <= kills; kill += 1) {
    await delay(random(500));
    // In turn both, a node alone, and the S3 server alone.
    const server = kill % 3 === 2 ? null : store.server;
    const nodeId = kill % 3 === 0 && server !== null ? null : 1 + random(3);
    await Promise.all([nodeId !== null && cluster.killNode(nodeId), server?.kill()]);
    await delay(random(2_000));
    await Promise.all([nodeId !== null && cluster.startNode(nodeId), server?.resume()]);
    const startedMs = Date.now();
    lastPointMs = await backedUpWork();
    const victims = [...(nodeId === null ? [] : [`node ${nodeId}`]), ...(server === null ? [] : ["the S3 server"])].join(" and ");
    console.log(`kill ${kill}/${kills}: ${victims}; ${load.acknowledged} orders, backed up again after ${Date.now() - startedMs} ms`);
  }
  await delay(random(1_000));
  await load.someInFlight();
  const lostMs = Date.now();
  await Promise.all([...cluster.nodeIds.map((nodeId) => cluster.killNode(nodeId)), programs.kill(), load.abandon()]);
  await rm(join(directory, "lost"), { recursive: true });
  console.log(`All nodes are killed and their data directories deleted, after ${load.acknowledged} orders`);
  return { events: load.events, shop, jobs: programs.journal.events, firstPointMs, lastPointMs, lostMs };
}

/** Restores the newest point for three nodes, and lets the programs continue there. */
async function restoreCluster(directory: string, store: Store, lost: Lost): Promise<string[]> {
  await using cluster = await ClusterProcesses.plan({ directory: join(directory, "restored"), settings: RESTORED });
  const args = ["restore", "--from", store.url, "--data-dir", cluster.dataDir(1), "--node-id", "1"];
  args.push("--controller-quorum-voters", cluster.voters);
  await killHalfway(store, args, cluster.dataDir(1));
  const pointMs = await restore(store, args);
  console.log(`The newest point, ${lost.lostMs - pointMs} ms before the loss, on three nodes:`);
  await Promise.all(cluster.nodeIds.map((nodeId) => cluster.startNode(nodeId)));
  await using client = new Ottla({ bootstrap: cluster.bootstrap });
  await allInSync(client, 3, WITHIN_MS);
  await allVoting(client, cluster.nodeIds, WITHIN_MS);
  // The other nodes must have all that the restored one has.
  await cluster.killNode(1);
  return [
    ...(pointMs < lost.lastPointMs ? [`the restored point is from ${pointMs}, but one from ${lost.lastPointMs} was reported`] : []),
    ...(await checkRestored(cluster.bootstrap, cluster.node(2).http, lost, pointMs)),
    ...(await checkResumed(directory, cluster.bootstrap, lost.jobs, pointMs)),
  ];
}

async function restoreEarlier(directory: string, store: Store, lost: Lost, untilMs: number): Promise<string[]> {
  const dataDir = join(directory, `until-${untilMs}`);
  const pointMs = await restore(store, ["restore", "--from", store.url, "--data-dir", dataDir, "--until", new Date(untilMs).toISOString()]);
  console.log(`The point ${lost.lostMs - pointMs} ms before the loss, on one node:`);
  await using node = await NodeProcess.start({ dataDir, settings: { ...RESTORED, "grpc.listeners": "127.0.0.1:0" } });
  const findings = await checkRestored(node.bootstrap, node.http, lost, pointMs);
  if (pointMs > untilMs) findings.push(`the restored point is from ${pointMs}`);
  return findings.map((finding) => `until ${untilMs}: ${finding}`);
}

/** @returns the time of the restored point */
async function restore(store: Store, args: readonly string[]): Promise<number> {
  const { point }: { point: { timeMs: number } } = JSON.parse(await ottla(store, ...args, "--json"));
  return point.timeMs;
}

/** Kills a restore as soon as it has written records. */
async function killHalfway(store: Store, args: readonly string[], dataDir: string): Promise<void> {
  const child = spawn(process.execPath, [command, ...args], {
    stdio: ["ignore", "ignore", "inherit"],
    env: { ...process.env, ...store.env },
  });
  const exited = once(child, "exit");
  const writtenBytes = async (): Promise<number> => {
    const logs = join(dataDir, "log");
    const files = (await readdir(logs, { recursive: true })).filter((file) => file.endsWith(".log"));
    return (await Promise.all(files.map((file) => stat(join(logs, file))))).reduce((sum, { size }) => sum + size, 0);
  };
  // Files come and go meanwhile.
  while (child.exitCode === null && (await writtenBytes().catch(() => 0)) === 0) await delay(2);
  child.kill("SIGKILL");
  await exited;
  if (child.exitCode !== null) throw new Error(`The restore ended with ${child.exitCode} before it could be killed`);
  console.log(`The restore is killed after ${await writtenBytes()} bytes, and started again`);
}

function ottla(store: Store, ...args: string[]): Promise<string> {
  return runTool([process.execPath, command, ...args], { env: store.env });
}
