import type { Delivery } from "@ottla/client";
import { afterEach, beforeEach, expect, test } from "vitest";
import { IDS, cluster as startCluster } from "./three-nodes.test.kit.ts";

let cluster: Awaited<ReturnType<typeof startCluster>>;
/** The leader of each partition of the topic. */
let leaders: number[];

const run = <T>(promise: Promise<T>): Promise<T> => cluster.clock.run(promise);

beforeEach(async () => {
  cluster = await startCluster();
  const admin = cluster.ottla.admin();
  await run(admin.createTopics([{ name: "jobs", partitions: 2 }]));
  leaders = (await run(admin.describeTopics(["jobs"]))).flatMap(({ partitions }) => partitions.map(({ leader }) => leader ?? -1));
});

afterEach(() => cluster[Symbol.asyncDispose]());

/** One call of a worker's callback, which lasts until the test finishes it. */
interface Job extends Delivery {
  readonly partition: number;
  finish(): void;
}

/** Sends a job to each of these partitions, and starts a worker that begins them all. */
async function begin(partitions: readonly number[]): Promise<{ readonly jobs: Job[]; close(): Promise<unknown> }> {
  const { ottla, clock } = cluster;
  for (const partition of partitions) await run(ottla.producer({ lingerMs: 0 }).send("jobs", { partition, value: "job" }));
  const jobs: Job[] = [];
  const consumer = ottla.consumer({ shareGroup: "workers", topics: ["jobs"] });
  const running = consumer.run({
    concurrency: 10,
    eachRecord: ({ partition }, { attempt, signal }) =>
      new Promise<void>((finish) => void jobs.push({ partition, attempt, signal, finish })),
  });
  await clock.advance(1_000);
  expect(jobs).toHaveLength(partitions.length);
  return {
    jobs,
    close() {
      for (const job of jobs) job.finish();
      return run(Promise.all([consumer.close(), running]));
    },
  };
}

/** Lets nothing pass between the worker and these nodes, which still reach each other. */
function cutWorkerOff(nodeIds: readonly number[]): void {
  for (const nodeId of nodeIds) {
    cluster.program.network.setFault({ stalled: true }, `node-${nodeId}`);
    cluster.program.network.timeOut(`node-${nodeId}`);
  }
}

function reconnectWorker(): void {
  for (const nodeId of IDS) cluster.program.network.setFault({}, `node-${nodeId}`);
}

test("a job that was finished while its worker reached no broker does not come again, if the worker is back before the lock ends", async () => {
  const worker = await begin([0]);
  cutWorkerOff(IDS);
  worker.jobs[0]?.finish();
  await cluster.clock.advance(20_000);
  reconnectWorker();
  await cluster.clock.advance(60_000);
  const begun = worker.jobs.length;
  await worker.close();
  expect(begun).toBe(1);
});

test("the signal of a job aborts when its worker reaches no broker until the lock ends, and not long before", async () => {
  const worker = await begin([0]);
  const isAborted = (): boolean | undefined => worker.jobs[0]?.signal.aborted;
  cutWorkerOff(IDS);
  await cluster.clock.advance(20_000);
  const early = isAborted();
  await cluster.clock.advance(15_000);
  const late = isAborted();
  reconnectWorker();
  await worker.close();
  expect([early, late]).toEqual([false, true]);
});

test("a worker that cannot reach one broker keeps its jobs of the others", async () => {
  await run(cluster.ottla.admin().alterGroupConfigs("workers", { "share.record.lock.duration.ms": "3000" }));
  expect(new Set(leaders).size).toBe(2);
  const worker = await begin([0, 1]);
  cutWorkerOff(leaders.slice(0, 1));
  await cluster.clock.advance(30_000);
  const reachable = worker.jobs.filter(({ partition }) => partition === 1).map(({ attempt, signal }) => [attempt, signal.aborted]);
  reconnectWorker();
  await worker.close();
  expect(reachable).toEqual([[1, false]]);
});

test("a worker that reaches no broker does not wait for the end of its locks when it is closed", async () => {
  await run(cluster.ottla.admin().alterGroupConfigs("workers", { "share.record.lock.duration.ms": "60000" }));
  const worker = await begin([0]);
  cutWorkerOff(IDS);
  const closedAtMs = cluster.clock.monotonicMs();
  await worker.close();
  expect(cluster.clock.monotonicMs() - closedAtMs).toBeLessThan(20_000);
});

test("where locks cannot be renewed, the signal of a job aborts when its lock ends, and not at the first refusal", async () => {
  await run(cluster.ottla.admin().alterGroupConfigs("workers", { "share.renew.acknowledge.enable": "false" }));
  const worker = await begin([0]);
  await cluster.clock.advance(25_000);
  const early = worker.jobs[0]?.signal.aborted;
  await cluster.clock.advance(10_000);
  const late = worker.jobs[0]?.signal.aborted;
  await worker.close();
  expect([early, late]).toEqual([false, true]);
});
