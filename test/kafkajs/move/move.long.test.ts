import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setInterval } from "node:timers/promises";
import { Ottla } from "@ottla/client";
import { expect, onTestFinished, test } from "vitest";
import { ClusterProcesses } from "../../rigs/cluster-processes.ts";

const [OLD, NEW] = ["kafkajs", "@ottla/kafkajs"];
const PATIENCE = { timeout: 120_000 };

/** Restarts its process after a crash, as Kubernetes would. */
class Pod {
  static #count = 0;
  readonly name = `pod-${++Pod.#count}`;
  readonly library: string;
  crashes = 0;
  #child: ChildProcess;
  #isStopping = false;

  constructor(library: string, brokers: readonly string[]) {
    this.library = library;
    this.#child = this.#start({ ...process.env, LIBRARY: library, BROKERS: brokers.join(","), POD: this.name });
    onTestFinished(() => void this.#signal("SIGKILL"));
  }

  /** @returns the exit code; null if it had to be killed */
  async stop(): Promise<number | null> {
    // kafkajs can keep a process alive after a broker's failure.
    const grace = setTimeout(() => this.#signal("SIGKILL"), this.library === OLD ? 5_000 : PATIENCE.timeout);
    await once(this.#signal("SIGTERM"), "exit");
    clearTimeout(grace);
    return this.#child.exitCode;
  }

  #signal(signal: NodeJS.Signals): ChildProcess {
    this.#isStopping = true;
    this.#child.kill(signal);
    return this.#child;
  }

  #start(env: NodeJS.ProcessEnv): ChildProcess {
    return spawn(process.execPath, [join(import.meta.dirname, "pod.cjs")], { env, stdio: "inherit" }).once("exit", () => {
      if (this.#isStopping) return;
      this.crashes++;
      this.#child = this.#start(env);
    });
  }
}

test("a service moves from kafkajs one pod at a time and back, while brokers are killed, and bills every order", async () => {
  const directory = await mkdtemp(join(tmpdir(), "ottla-move-"));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  await using cluster = await ClusterProcesses.start({ directory });
  await using ottla = new Ottla({ bootstrap: cluster.bootstrap, logger: false });
  await ottla.admin().createTopics(["orders", "invoices"].map((name) => ({ name, partitions: 6, replicationFactor: 3 })));
  const unbilled = new Set<string>();
  const billers = new Set<string>();
  let invoices = 0;
  void ottla.consumer({ assign: ["invoices"], offsetReset: "earliest" }).run({
    eachRecord({ key, value }) {
      invoices++;
      unbilled.delete(String(key));
      billers.add(String(value));
    },
  });
  let orders = 0;
  let isOrdering = true;
  const ordering = (async () => {
    const producer = ottla.producer();
    for await (const _ of setInterval(100)) {
      if (!isOrdering) return;
      const ids = Array.from({ length: 50 }, () => `${orders++}`);
      for (const id of ids) unbilled.add(id);
      await producer.sendAll(
        "orders",
        ids.map((id) => ({ key: id, value: id })),
      );
    }
  })();

  const pods = [OLD, OLD].map((library) => new Pod(library, cluster.kafkaBootstrap));
  const allPodsBill = async () => {
    billers.clear();
    await expect.poll(() => pods.filter(({ name }) => !billers.has(name)), PATIENCE).toEqual([]);
  };
  await allPodsBill();
  for (const [step, library] of [NEW, NEW, OLD, OLD].entries()) {
    const nodeId = 1 + (step % 3);
    const leaving = pods.shift()!;
    pods.push(new Pod(library, cluster.kafkaBootstrap));
    const [exitCode] = await Promise.all([leaving.stop(), cluster.killNode(nodeId)]);
    if (leaving.library === NEW) expect({ exitCode, crashes: leaving.crashes }).toEqual({ exitCode: 0, crashes: 0 });
    await cluster.startNode(nodeId);
    await allPodsBill();
  }
  isOrdering = false;
  await ordering;
  await expect.poll(() => unbilled.size, PATIENCE).toBe(0);
  console.log(`${orders} orders got ${invoices} invoices`);
}, 600_000);
