import assert from "node:assert";
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, openSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { ClusterProcesses } from "../rigs/cluster-processes.ts";
import type { Edit } from "../support/edited-source.ts";
import { untilTrue } from "../support/wait.ts";
import { Store } from "../backup/store.ts";
import { Builds } from "../rigs/faulty/builds.ts";
import type { Sample } from "./growth.ts";
import { bundleProgram } from "../support/bundle-program.ts";
import { LEAKS } from "./leaks.ts";
import { measureControllers, measureDirectory, measureProcess } from "./measure.ts";
import { appendSample, ownedBy } from "./samples.ts";

const SAMPLES_PER_RESTART = 8;
const STALL_MS = 360_000;

/** Everything expires within minutes and caches are small, so that each measure reaches its plateau early. */
const SETTINGS = {
  "auto.create.topics.enable": "false",
  "log.retention.ms": "120000",
  "log.roll.ms": "30000",
  "log.retention.check.interval.ms": "5000",
  "log.cleaner.delete.retention.ms": "60000",
  "log.cache.bytes": "1048576",
  "log.journal.bytes": "1048576",
  "offsets.retention.minutes": "1",
  "group.max.count": "100",
  "offsets.retention.check.interval.ms": "5000",
  "transactional.id.expiration.ms": "60000",
  "producer.id.expiration.ms": "120000",
  "group.lag.sample.interval.ms": "5000",
  "controller.log.checkpoint.records": "200",
  "remote.backup.interval.ms": "15000",
  "remote.backup.retention.ms": "120000",
  "remote.backup.check.interval.ms": "120000",
  "remote.storage.cache.bytes": "131072",
};

class ClientProcess implements Disposable {
  summary = "";
  readonly protocol: string;
  readonly stateDirectory: string;
  readonly pid: number;
  readonly #child: ChildProcess;
  #rounds = 0;

  constructor(program: string, protocol: string, bootstrap: readonly string[], directory: string, env: NodeJS.ProcessEnv) {
    this.protocol = protocol;
    this.stateDirectory = join(directory, `${protocol}-state`);
    const log = openSync(join(directory, `${protocol}.log`), "a");
    const args = [program, protocol, bootstrap.join(","), this.stateDirectory];
    this.#child = spawn(process.execPath, args, { stdio: ["ignore", log, log, "ipc"], env: { ...process.env, ...env } });
    closeSync(log);
    assert(this.#child.pid !== undefined);
    this.pid = this.#child.pid;
    this.#child.on("message", (summary: string) => {
      this.summary = summary;
      this.#rounds += 1;
    });
  }

  /** @throws Error if the client ends or stalls */
  async finishRound(): Promise<void> {
    const before = this.#rounds;
    await untilTrue(async () => this.#rounds > before || !this.#child.connected, STALL_MS, `a round of the ${this.protocol} client`);
    assert(this.#child.connected, `The ${this.protocol} client has ended: see ${this.protocol}.log`);
  }

  [Symbol.dispose](): void {
    this.#child.kill("SIGKILL");
  }
}

/** Runs three nodes and two clients, and appends their samples to `file`. Node 1 and the clients never restart. */
export async function soakProcesses(directory: string, file: string, minutes: number, leaks: readonly Edit[]): Promise<void> {
  const program = await bundleProgram(
    new URL("client.ts", import.meta.url),
    leaks.filter((leak) => leak === LEAKS.client),
  );
  await using builds = await Builds.make(leaks.filter((leak) => leak !== LEAKS.client));
  const probe = await bundleProgram(new URL("probe.ts", import.meta.url), []);
  const env = { SOAK_PROBES: directory, NODE_OPTIONS: `--require "${probe}"` };
  await using store = await Store.start("directory", join(directory, "store"));
  const settings = { ...SETTINGS, "remote.storage.url": store.url };
  await using cluster = await ClusterProcesses.plan({ directory, env, settings, launcher: (nodeId) => builds.launcher(nodeId) });
  await Promise.all(cluster.nodeIds.map((nodeId) => cluster.startNode(nodeId)));
  using grpc = new ClientProcess(program, "grpc", cluster.bootstrap, directory, env);
  using kafka = new ClientProcess(program, "kafka", cluster.kafkaBootstrap, directory, env);
  console.log(`Process ids: node 1 ${cluster.node(1).pid}, grpc client ${grpc.pid}, kafka client ${kafka.pid}`);
  await Promise.all([grpc.finishRound(), kafka.finishRound()]);

  const everyMs = Math.min(20_000, minutes * 1_000);
  const untilMs = performance.now() + minutes * 60_000;
  let restarts = 0;
  const printTotals = (): void => console.log(`${new Date().toISOString()} ${restarts} restarts; ${grpc.summary}; ${kafka.summary}`);
  for (let samples = 1; performance.now() < untilMs; samples += 1) {
    if (samples % SAMPLES_PER_RESTART === 0) {
      const nodeId = 2 + (restarts % 2);
      await (restarts % 4 < 2 ? cluster.killNode(nodeId) : cluster.stopNode(nodeId));
      await cluster.startNode(nodeId);
      restarts += 1;
      printTotals();
    }
    await delay(everyMs);
    for (const nodeId of cluster.nodeIds) {
      writeFileSync(join(directory, `node-${nodeId}.log`), cluster.node(nodeId).errors);
      assert(!cluster.node(nodeId).hasEnded, `Node ${nodeId} has ended: see node-${nodeId}.log`);
    }
    await Promise.all([grpc.finishRound(), kafka.finishRound()]);
    appendSample(file, Date.now(), await takeSample(directory, cluster, [grpc, kafka]));
  }
  printTotals();
}

async function takeSample(directory: string, cluster: ClusterProcesses, clients: readonly ClientProcess[]): Promise<Sample> {
  const parts = [
    ownedBy("node 1", await measureProcess(cluster.node(1).pid, directory)),
    ownedBy("store", await measureDirectory("object", join(directory, "store"))),
    await measureControllers(cluster.dataDir(1), join(directory, "checkpoint")),
  ];
  for (const nodeId of cluster.nodeIds)
    for (const kind of ["log", "controller"])
      parts.push(ownedBy(`node ${nodeId}`, await measureDirectory(kind, join(cluster.dataDir(nodeId), kind))));
  for (const { protocol, pid, stateDirectory } of clients)
    parts.push(
      ownedBy(`${protocol} client`, { ...(await measureProcess(pid, directory)), ...(await measureDirectory("state", stateDirectory)) }),
    );
  return Object.assign({}, ...parts);
}
