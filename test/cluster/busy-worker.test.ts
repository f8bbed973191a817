import { execFileSync } from "node:child_process";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { mkdtemp, rm } from "node:fs/promises";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Ottla } from "@ottla/client";
import { type Logger, silentLogger, ThreadFile } from "@ottla/host";
import { expect, onTestFinished, test, vi } from "vitest";
import { ClusterProcesses } from "../rigs/cluster-processes.ts";
import { NodeProcess } from "../rigs/node-process.ts";

async function startNode(lockMs = 60_000): Promise<NodeProcess> {
  const dataDir = await mkdtemp(join(tmpdir(), "ottla-busy-"));
  onTestFinished(() => rm(dataDir, { recursive: true, force: true }));
  const settings = {
    listeners: "127.0.0.1:0",
    "grpc.listeners": "127.0.0.1:0",
    "node.listeners": "127.0.0.1:0",
    "group.share.record.lock.duration.ms": String(lockMs),
  };
  return await NodeProcess.start({ dataDir, settings });
}

test("a worker that computes for longer than its lock lasts keeps its job", async () => {
  await using node = await startNode(6_000);
  await using ottla = new Ottla({ bootstrap: node.bootstrap, logger: false });
  const producer = ottla.producer();
  for (const value of ["large", "small"]) await producer.send("pictures", { value });

  const attempts: string[] = [];
  let running: Promise<void> | undefined;
  await new Promise<void>((resolve, reject) => {
    running = ottla.consumer({ shareGroup: "painters", topics: ["pictures"] }).run({
      eachRecord({ value }, { attempt }) {
        attempts.push(`${String(value)} ${attempt}`);
        // Nothing else runs in this thread meanwhile.
        if (attempts.length === 1) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10_000);
        else resolve();
      },
    });
    running.catch(reject);
  });
  expect(attempts).toEqual(["large 1", "small 1"]);
  await ottla.close();
  await running;
});

/** Blocks the event loop until a worker in another process has sent the jobs `toSend`, and has finished `count` jobs.
 * @returns each of those jobs with its attempt */
function blockUntilOtherWorkerHasDone(node: Pick<NodeProcess, "bootstrap">, count: number, toSend: readonly string[]): string[] {
  const program = fileURLToPath(new URL("other-worker.test.kit.ts", import.meta.url));
  const flags = ["--import", "tsx", "--conditions=ottla-source"];
  const output = execFileSync(process.execPath, [...flags, program, node.bootstrap.join(), String(count), ...toSend], { timeout: 120_000 });
  return String(output).trim().split("\n").toSorted();
}

test.each([
  ["were prefetched with it", ["a", "b", "c"], []],
  ["arrive meanwhile", [], ["a", "b", "c"]],
])("while a job blocks the event loop, another worker gets the jobs that %s, on their first attempt", async (_, sentBefore, sentLater) => {
  await using node = await startNode();
  await using ottla = new Ottla({ bootstrap: node.bootstrap, logger: false });
  const admin = ottla.admin();
  await admin.createTopic({ name: "pictures", partitions: 1 });
  const send = (...values: string[]) =>
    ottla.producer().sendAll(
      "pictures",
      values.map((value) => ({ value })),
    );
  const doneHere: string[] = [];
  let doneElsewhere: string[] = [];
  const running = ottla.consumer({ shareGroup: "painters", topics: ["pictures"] }).run({
    concurrency: 4,
    async eachRecord({ value }, { attempt }) {
      if (String(value) === "large") {
        // A round trip, during which the worker's next fetch reaches the broker.
        if (sentLater.length > 0) await admin.listTopics();
        doneElsewhere = blockUntilOtherWorkerHasDone(node, 3, sentLater);
      }
      doneHere.push(`${String(value)} ${attempt}`);
    },
  });
  await send("large", ...sentBefore);
  await expect.poll(() => doneHere, { timeout: 180_000 }).toContain("large 1");
  await send("last");
  await expect.poll(() => doneHere).toContain("last 1");
  await ottla.close();
  await running;
  expect({ doneHere, doneElsewhere }).toEqual({ doneHere: ["large 1", "last 1"], doneElsewhere: ["a 1", "b 1", "c 1"] });
});

/** A logger that collects the errors about locks. */
function lockErrors(): { readonly errors: string[]; readonly logger: Logger } {
  const errors: string[] = [];
  const error = (_: unknown, text: string): void => void (text.includes("share.record.lock.duration.ms") && errors.push(text));
  return { errors, logger: { ...silentLogger, error } };
}

test("workers whose thread for renewing locks cannot start say so once, and still work", async () => {
  const start = vi.spyOn(ThreadFile.prototype, "start").mockImplementation(() => {
    throw new Error("threads are forbidden");
  });
  onTestFinished(() => start.mockRestore());
  await using node = await startNode();
  const { errors, logger } = lockErrors();
  await using ottla = new Ottla({ bootstrap: node.bootstrap, logger });
  await ottla.producer().send("pictures", { value: "small" });
  for (const shareGroup of ["painters", "printers"]) {
    const worker = ottla.consumer({ shareGroup, topics: ["pictures"] });
    await worker.run({ eachRecord: () => worker.close() });
  }
  expect(errors).toEqual([expect.stringContaining("threads are forbidden")]);
});

test("a worker that has no such thread because its token is a function says so", async () => {
  await using node = await startNode();
  const { errors, logger } = lockErrors();
  await using ottla = new Ottla({ bootstrap: node.bootstrap, logger, token: () => "token" });
  await ottla.consumer({ shareGroup: "painters", topics: ["pictures"] }).run({ signal: AbortSignal.abort(), eachRecord() {} });
  expect(errors).toHaveLength(1);
});

test("a job that blocks the event loop keeps its lock when the leader of its partition is killed", { tags: "slow" }, async () => {
  const directory = await mkdtemp(join(tmpdir(), "ottla-busy-"));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  await using cluster = await ClusterProcesses.start({ directory });
  await using ottla = new Ottla({ bootstrap: cluster.bootstrap, logger: false });
  const admin = ottla.admin();
  await admin.createTopic({ name: "pictures", partitions: 1 });
  await ottla.producer().send("pictures", { value: "large" });
  const leader = cluster.node((await admin.describeTopics(["pictures"]))[0]?.partitions[0]?.leader ?? -1);
  const doneElsewhere: string[] = [];
  const worker = ottla.consumer({ shareGroup: "painters", topics: ["pictures"] });
  await worker.run({
    eachRecord() {
      void leader.kill();
      // The leader's wait for locks ends before the delayed job is due, so a job that was delivered again would come before it.
      doneElsewhere.push(...blockUntilOtherWorkerHasDone(cluster, 2, ["a", "b@18000"]));
      void worker.close();
    },
  });
  expect(doneElsewhere).toEqual(["a 1", "b 1"]);
});

test("a job that blocks the event loop keeps its lock when the worker's connections are closed", { tags: "slow" }, async () => {
  await using node = await startNode();
  const sockets: Socket[] = [];
  const onSocket = (message: unknown): void => void sockets.push((message as { readonly socket: Socket }).socket);
  subscribe("net.client.socket", onSocket);
  onTestFinished(() => void unsubscribe("net.client.socket", onSocket));
  await using ottla = new Ottla({ bootstrap: node.bootstrap, logger: false });
  await ottla.admin().createTopic({ name: "pictures", partitions: 1 });
  await ottla.producer().sendAll("pictures", [{ value: "large" }, { value: "prefetched" }]);
  expect(sockets).not.toEqual([]);
  const doneElsewhere: string[] = [];
  const worker = ottla.consumer({ shareGroup: "painters", topics: ["pictures"] });
  await worker.run({
    concurrency: 2,
    eachRecord() {
      // This ends once the thread has released the prefetched job. From the sources, the thread takes seconds to start.
      blockUntilOtherWorkerHasDone(node, 1, []);
      for (const socket of sockets) socket.destroy();
      // The broker's wait for a reconnect ends before the delayed job is due, so a job that was delivered again would come before it.
      doneElsewhere.push(...blockUntilOtherWorkerHasDone(node, 2, ["a", "b@8000"]));
      void worker.close();
    },
  });
  expect(doneElsewhere).toEqual(["a 1", "b 1"]);
});
