import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Ottla, type ReceivedRecord } from "@ottla/client";
import { expect, onTestFinished, test } from "vitest";
import { actOnBroker, hasOwnBrokers, partitionsAt } from "./rig/brokers.ts";
import { bootstrap, createTopic, isLong, uniqueName } from "./rig/cluster.ts";
import { readAll } from "./rig/read.ts";

const PARTITIONS = 6;
const KEYS = 30;
const SEND_INTERVAL_MS = 100;
const PROGRESS_TIMEOUT_MS = 150_000;

/** The numbers of each key, in their order. */
class Numbers {
  readonly byKey = new Map<string, number[]>();
  count = 0;

  add(key: string, n: number): void {
    const numbers = this.byKey.get(key) ?? [];
    numbers.push(n);
    this.byKey.set(key, numbers);
    this.count++;
  }

  addRecord({ key, value }: ReceivedRecord): void {
    this.add(String(key), Number(String(value)));
  }
}

test("producers, groups, runExactlyOnce and stream programs give the results of a plain loop while brokers and programs fail", async () => {
  const [input, copies, sums] = await Promise.all([
    createTopic("numbers", PARTITIONS),
    createTopic("copies", PARTITIONS),
    createTopic("sums", PARTITIONS),
  ]);
  const directory = await mkdtemp(join(tmpdir(), "ottla-any-kafka-state-"));
  const workers: ChildProcess[] = [];
  const failures: unknown[] = [];
  const watch = (running: Promise<unknown>): void => void running.catch((error: unknown) => failures.push(error));
  onTestFinished(async () => {
    await Promise.all(workers.splice(0).map(kill));
    await rm(directory, { recursive: true, force: true });
  });
  let started = 0;
  const startWorker = (): void => {
    const program = fileURLToPath(new URL("rig/worker-program.ts", import.meta.url));
    const args = [bootstrap, input, copies, sums, join(directory, `${started++}`)];
    const worker = fork(program, args, { execArgv: ["--import", "tsx", "--conditions=ottla-source"] });
    worker.once("exit", (code) => code !== null && failures.push(new Error(`A worker has ended with code ${code}`)));
    workers.push(worker);
  };
  startWorker();
  startWorker();

  await using ottla = new Ottla({ bootstrap });
  const [sent, expectedSums, grouped, copied, summed] = [new Numbers(), new Numbers(), new Numbers(), new Numbers(), new Numbers()];
  const group = uniqueName("members");
  const seen = new Set<string>();
  // A group delivers at least once.
  const addFirstDelivery = (record: ReceivedRecord): void => {
    if (!seen.has(String(record.value))) grouped.addRecord(record);
    seen.add(String(record.value));
  };
  for (let n = 0; n < 2; n++)
    watch(ottla.consumer({ group, topics: [input], autoCommitIntervalMs: 500 }).run({ eachRecord: addFirstDelivery }));
  watch(ottla.consumer({ assign: [copies], offsetReset: "earliest" }).run({ eachRecord: (record) => copied.addRecord(record) }));
  watch(ottla.consumer({ assign: [sums], offsetReset: "earliest" }).run({ eachRecord: (record) => summed.addRecord(record) }));

  const producer = ottla.producer();
  const sendToEachKey = (): void => {
    for (let at = 0; at < KEYS; at++) {
      const [key, n] = [`key-${at}`, sent.count];
      sent.add(key, n);
      expectedSums.add(key, (expectedSums.byKey.get(key)?.at(-1) ?? 0) + n);
      watch(producer.send(input, { key, value: `${n}` }));
    }
  };
  const sending = setInterval(sendToEachKey, SEND_INTERVAL_MS);
  onTestFinished(() => clearInterval(sending));

  /** Waits until every reader has a result for the last number that each key has now. */
  const progress = async (after: string): Promise<void> => {
    const startedMs = performance.now();
    const due = sent.count / KEYS;
    const readers = Object.entries({ group: grouped, runExactlyOnce: copied, streams: summed });
    const tookMs = new Map<string, number>();
    while (tookMs.size < readers.length) {
      expect(failures).toEqual([]);
      const elapsedMs = Math.round(performance.now() - startedMs);
      for (const [name, { byKey }] of readers)
        if (!tookMs.has(name) && byKey.size === KEYS && [...byKey.values()].every(({ length }) => length >= due))
          tookMs.set(name, elapsedMs);
      if (elapsedMs > PROGRESS_TIMEOUT_MS) throw new Error(`After ${after}, only these went on: ${[...tookMs.keys()].join(", ")}`);
      await delay(SEND_INTERVAL_MS);
    }
    console.log(`After ${after}: ${[...tookMs].map(([name, ms]) => `${name} ${ms} ms`).join(", ")}`);
  };
  const survive = async (what: string, fault: () => Promise<void>): Promise<void> => {
    await fault();
    sendToEachKey();
    await progress(what);
  };
  const whileDown = async (nodeId: number, fault: "kill" | "freeze", repair: "start" | "thaw"): Promise<void> => {
    try {
      await survive(`${fault} of broker ${nodeId}`, () => actOnBroker(fault, nodeId));
    } finally {
      await actOnBroker(repair, nodeId);
    }
    await expect.poll(async () => (await partitionsAt(nodeId, input)).map(({ isr }) => isr.length)).toEqual(Array(PARTITIONS).fill(3));
  };

  await survive("the start", async () => {});
  for (const nodeId of isLong ? [1, 2, 3] : [1]) {
    // The freeze comes first, because a broker that has come back leads nothing.
    if (hasOwnBrokers) await whileDown((nodeId % 3) + 1, "freeze", "thaw");
    if (hasOwnBrokers) await whileDown(nodeId, "kill", "start");
    await survive("kill of a worker", async () => {
      await Promise.all(workers.splice(0, 1).map(kill));
      startWorker();
    });
  }
  clearInterval(sending);
  await producer.flush();
  await progress("the last send");

  const stored = new Numbers();
  for (const record of await readAll(ottla, input)) stored.addRecord(record);
  expect(stored.byKey).toEqual(sent.byKey);
  expect(grouped.byKey).toEqual(sent.byKey);
  expect(copied.byKey).toEqual(sent.byKey);
  expect(summed.byKey).toEqual(expectedSums.byKey);
}, 900_000);

async function kill(worker: ChildProcess): Promise<void> {
  if (worker.kill("SIGKILL")) await once(worker, "exit");
}
