import { lookup } from "node:dns/promises";
import { setTimeout as delay } from "node:timers/promises";
import type { Ottla } from "@ottla/client";
import { type Anomaly, check } from "@ottla/simulator";
import { runTool } from "../compat/rig/run-tool.ts";
import { allInSync } from "../rigs/faulty/in-sync.ts";
import { Load, LOAD_GROUP } from "../fault/load.ts";
import type { ManualSteps } from "../support/manual-steps.ts";
import { runRestoreDrill } from "../support/restore-drill.ts";
import { Kubectl } from "./kubectl.ts";
import type { Pods } from "./pods.ts";

const nodes = 3;
const partitions = 6;
const topic = "orders";
const ballast = "ballast";
const withinMs = 60_000;
const awayMs = 5_000;
/** So much a node has to catch up after each restart, at this rate. */
const backlog = { records: 24, bytes: 100_000, bytesPerSecond: 2_000_000 };

/**
 * Starts the pods of an empty namespace, updates them one after the other as a StatefulSet does, and goes on to what else happens to them,
 * all under load.
 */
export async function runKubernetes(pods: Pods, namespace: string, print: (line: string) => void): Promise<readonly Anomaly[]> {
  const ordinals = Array.from({ length: nodes }, (_, ordinal) => ordinal);
  await Promise.all(ordinals.map((ordinal) => pods.start(ordinal)));
  print(`three pods that were started at once are ready after ${seconds(await pods.untilReady(ordinals, withinMs))}`);
  const bootstrap = `ottla-bootstrap.${namespace}.svc`;
  await untilFound(bootstrap);
  await using load = new Load([`${bootstrap}:9093`], topic, partitions);
  const admin = load.ottla.admin();
  await allInSync(load.ottla, nodes, withinMs);
  const configs = { "follower.replication.throttled.replicas": "*" };
  for (const name of [topic, ballast]) await admin.createTopic({ name, partitions, replicationFactor: nodes, configs });
  await admin.alterConfigs([
    { resource: { broker: "default" }, set: { "follower.replication.throttled.rate": String(backlog.bytesPerSecond) } },
  ]);
  load.start(2, 20, 200, { commitPauseMs: 100 });
  await load.progress(100);

  await using watch = new InSyncWatch(load.ottla);
  for (const ordinal of ordinals.toReversed()) {
    const before = pods.address(ordinal);
    load.takeLongestGapMs();
    const stopMs = await pods.stop(ordinal);
    await fallBehind(load.ottla);
    await pods.start(ordinal);
    const readyMs = await pods.untilReady([ordinal], withinMs);
    await load.progress(100);
    print(
      `ottla-${ordinal} updated: ended in ${seconds(stopMs)}, ready ${seconds(readyMs)} after its start, at ${pods.address(ordinal)} instead of ${before}; longest gap between acknowledgements ${seconds(load.takeLongestGapMs())}`,
    );
  }
  const fewest = await watch.stop();
  print(`the update left every partition with at least ${fewest} replicas in sync; ${load.failed} sends failed`);
  if (fewest < 2 || load.failed > 0) throw new Error("The update did not wait for replicas");

  await pods.stop(1);
  await delay(awayMs);
  if (pods.ready.length !== nodes - 1) throw new Error(`While ottla-1 is away, only ${pods.ready.join(", ")} are ready`);
  await pods.start(1);
  await pods.untilReady([1], withinMs);
  print(`ottla-1 was away for ${seconds(awayMs)} while its machine was drained; the others stayed ready`);

  await pods.stop(2);
  pods.deleteDisk(2);
  await pods.start(2);
  print(`ottla-2 came back with an empty disk, and was ready after ${seconds(await pods.untilReady([2], withinMs))}`);
  await allInSync(load.ottla, nodes, withinMs);

  await pods.start(nodes);
  await pods.untilReady([nodes], withinMs);
  await allInSync(load.ottla, nodes + 1, withinMs);
  print(`ottla-${nodes} joined as a fourth node`);

  const kcat = (...args: string[]): string[] => ["kcat", "-b", `${bootstrap}:9092`, "-t", "letters", ...args];
  await runTool(kcat("-P", "-X", "acks=all"), { lines: ["a", "b", "c"] });
  const read = await runTool(kcat("-C", "-q", "-e", "-o", "beginning"));
  if (read !== "a\nb\nc\n") throw new Error(`kcat wrote a, b, c and read ${read}`);
  print("one of Kafka's clients writes and reads");
  await load.stop();
  const anomalies = check(load.events, await load.drain());
  print(`${load.acknowledged} sends were acknowledged, ${load.failed} failed, and ${anomalies.length} records are not as they should be`);
  return anomalies;
}

/** Backs up the running cluster and restores it, with the commands of the manual.
 * @returns what was compared */
export function runRestore(pods: Pods, namespace: string, manual: ManualSteps): Promise<string> {
  const kubectl = new Kubectl(pods, namespace);
  return runRestoreDrill({
    bootstrap: [`ottla-bootstrap.${namespace}.svc:9093`],
    group: LOAD_GROUP,
    turnOnBackup: () => kubectl.follow(manual.script("kubernetes.md", "Backup")),
    restore: () => kubectl.follow(manual.script("restore-containers.md", "Kubernetes")),
    command: (...args) => pods.exec(0, "ottla", ...args),
  });
}

/** Starts the secured cluster, and asks it as the user admin. */
export async function runSecured(pods: Pods, print: (line: string) => void): Promise<void> {
  await Promise.all([0, 1, 2].map((ordinal) => pods.start(ordinal)));
  print(`the secured pods are ready after ${seconds(await pods.untilReady([0, 1, 2], withinMs))}`);
  const checked = await pods.exec(1, "ottla", "cluster", "check");
  for (const name of ["ottla-0.ottla.ottla.svc:9092", "ottla-0.ottla.ottla.svc:9093"])
    if (!new RegExp(`${name} .*answers`).test(checked)) throw new Error(`${name} does not answer:\n${checked}`);
  print("admin reaches every address that clients are told, with encryption");
}

/** Looks again and again how many replicas are in sync. */
class InSyncWatch implements AsyncDisposable {
  readonly #ottla: Ottla;
  readonly #watching: Promise<void>;
  #fewest = Infinity;
  #isOver = false;

  constructor(ottla: Ottla) {
    this.#ottla = ottla;
    this.#watching = this.#watch();
  }

  /** @returns the fewest that any partition has had */
  async stop(): Promise<number> {
    this.#isOver = true;
    await this.#watching;
    return this.#fewest;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
  }

  async #watch(): Promise<void> {
    for (; !this.#isOver; await delay(20)) {
      const topics = await this.#ottla.admin().describeTopics();
      for (const { inSyncReplicas } of topics.flatMap(({ partitions: all }) => all))
        this.#fewest = Math.min(this.#fewest, inSyncReplicas.length);
    }
  }
}

async function untilFound(host: string): Promise<void> {
  for (const startedMs = performance.now(); ; await delay(100)) {
    const found = await lookup(host).catch((error: Error) => error);
    if (!(found instanceof Error)) return;
    if (performance.now() - startedMs > withinMs) throw found;
  }
}

/** Writes what the node that is away has to catch up. */
async function fallBehind(ottla: Ottla): Promise<void> {
  await using producer = ottla.producer();
  const value = Buffer.alloc(backlog.bytes, "x");
  const sent = Array.from({ length: backlog.records }, (_, at) => producer.send(ballast, { value, partition: at % partitions }));
  await Promise.all(sent);
}

function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
