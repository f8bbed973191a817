import { Ottla, type ShareRunOptions } from "@ottla/client";
import { delay, memoryHost, silentLogger } from "@ottla/host";
import { afterEach, beforeEach, expect, test } from "vitest";
import { BOOTSTRAP, cluster as startCluster } from "./three-nodes.test.kit.ts";

let cluster: Awaited<ReturnType<typeof startCluster>>;
let workerCount = 0;

beforeEach(async () => {
  workerCount = 0;
  cluster = await startCluster();
  await cluster.clock.run(cluster.ottla.admin().createTopic({ name: "jobs", partitions: 1 }));
  cluster.slow(1);
});

afterEach(() => cluster[Symbol.asyncDispose]());

async function send(count: number): Promise<void> {
  const jobs = Array.from({ length: count }, () => ({ value: "job" }));
  await cluster.clock.run(cluster.ottla.producer().sendAll("jobs", jobs));
}

/** Starts a worker on a machine of its own. */
function startWorker(options: ShareRunOptions<{ readonly offset: number }>) {
  const host = memoryHost({ seed: 100 + ++workerCount, beside: cluster.program, hostName: `worker-${workerCount}` });
  const consumer = new Ottla({ bootstrap: BOOTSTRAP, host, logger: silentLogger }).consumer({ shareGroup: "workers", topics: ["jobs"] });
  void consumer.run(options);
  return { kill: () => host.kill(), close: () => consumer.close() };
}

/** Works off 1,000 jobs that take no time, and returns how many of them each fetch has brought. */
async function fetchSizes(options: { readonly order?: "key" }): Promise<number[]> {
  await send(1_000);
  // The simulated time passes only while the worker waits for a response.
  const startsMs: number[] = [];
  startWorker({ ...options, eachRecord: () => void startsMs.push(cluster.clock.monotonicMs()) });
  await cluster.clock.advance(10_000);
  expect(startsMs).toHaveLength(1_000);
  return Array.from(Map.groupBy(startsMs, (ms) => ms).values(), ({ length }) => length);
}

test("a worker with default options gets many quick jobs with each fetch", { tags: "slow" }, async () => {
  const sizes = await fetchSizes({});
  expect(sizes.length).toBeLessThan(100);
  expect(Math.max(...sizes)).toBeLessThanOrEqual(51);
});

test("a worker that keeps the order of keys holds up few of them", { tags: "slow" }, async () => {
  expect(Math.max(...(await fetchSizes({ order: "key" })))).toBe(2);
});

test.each([30, 90, 400, 5_000])("jobs of %i ms that follow many quick ones are spread over the workers", { tags: "slow" }, async (ms) => {
  const { clock } = cluster;
  const slowJobs = [0, 0, 0, 0];
  const attempts = new Set<number>();
  for (const worker of slowJobs.keys())
    startWorker({
      async eachRecord({ offset }, { attempt }) {
        attempts.add(attempt);
        if (offset < 1_000) return;
        slowJobs[worker]!++;
        await delay(clock, ms);
      },
    });
  await clock.advance(1_000);
  await send(1_000);
  await clock.advance(11_000);
  await send(40);
  await clock.advance(1_000 + 12 * ms);
  expect(slowJobs.reduce((sum, count) => sum + count)).toBe(40);
  expect(Math.max(...slowJobs)).toBeLessThanOrEqual(13);
  expect([...attempts]).toEqual([1]);
});

test("a job that kills its workers leaves all their attempts to the jobs that were prefetched with it", { tags: "slow" }, async () => {
  const { clock } = cluster;
  const [poison, count] = [300, 400];
  await send(count);
  const runs = Array<number>(count).fill(0);
  const restart = (): void => {
    const worker = startWorker({
      retry: { attempts: 3, backoffMs: 60_000, maxBackoffMs: 60_000 },
      async eachRecord({ offset }) {
        runs[offset]!++;
        if (offset > poison) throw new Error("fails every attempt");
        if (offset < poison) return;
        worker.kill();
        clock.after(1_000, restart);
        await new Promise(() => {});
      },
    });
  };
  restart();
  await clock.advance(200_000);
  expect(runs.slice(poison)).toEqual([7, ...Array(count - poison - 1).fill(3)]);
  // A job that had finished without a stored acknowledgement runs again, but not at each crash.
  expect(new Set(runs.slice(0, poison))).toEqual(new Set([1, 2]));
});

test.each([700, 725])("after a kill at job %i, at most one prefetch of finished jobs runs again", { tags: "slow" }, async (killAt) => {
  cluster.slow(10);
  await send(1_000);
  let runCount = 0;
  const first = startWorker({ eachRecord: () => void (++runCount === killAt && first.kill()) });
  await cluster.clock.advance(2_000);
  const offsets: number[] = [];
  startWorker({ eachRecord: ({ offset }) => void offsets.push(offset) });
  await cluster.clock.advance(20_000);
  expect(runCount).toBeGreaterThanOrEqual(killAt);
  expect(offsets).toContain(999);
  expect(offsets.filter((offset) => offset < killAt).length).toBeLessThanOrEqual(51);
});

test("a worker goes on with quick jobs while its acknowledgements are not confirmed", { tags: "slow" }, async () => {
  await send(400);
  let runCount = 0;
  startWorker({ eachRecord: () => void (++runCount === 100 && cluster.slow(3_000)) });
  await cluster.clock.advance(2_000);
  expect(runCount).toBe(400);
  cluster.slow(1);
});

test("a worker that closes gives its prefetched jobs to another one, on their first attempt", { tags: "slow" }, async () => {
  await send(400);
  const runs: string[] = [];
  const first = startWorker({
    eachRecord({ offset }, { attempt }) {
      runs.push(`${offset} ${attempt}`);
      if (offset === 300) void first.close();
    },
  });
  await cluster.clock.advance(2_000);
  expect(runs).toHaveLength(301);
  startWorker({ eachRecord: ({ offset }, { attempt }) => void runs.push(`${offset} ${attempt}`) });
  await cluster.clock.advance(2_000);
  expect(runs.toSorted()).toEqual(Array.from({ length: 400 }, (_, offset) => `${offset} 1`).toSorted());
});

/** Lets a worker lock the first jobs, and kills it. */
async function killWorkerWith(jobCount: number): Promise<void> {
  const worker = startWorker({ concurrency: jobCount, eachRecord: () => new Promise(() => {}) });
  await cluster.clock.advance(1_000);
  worker.kill();
}

test("a worker that is never idle does the job of a killed one", { tags: "slow" }, async () => {
  await send(13);
  await killWorkerWith(1);
  const producer = cluster.ottla.producer();
  const offsets: number[] = [];
  startWorker({
    async eachRecord({ offset }) {
      offsets.push(offset);
      await Promise.all([producer.send("jobs", { value: "next" }), delay(cluster.clock, 50)]);
    },
  });
  await cluster.clock.advance(10_000);
  expect(offsets).toContain(0);
});

test("the jobs of a killed worker count towards the rate limit of the next one", { tags: "slow" }, async () => {
  await send(20);
  await killWorkerWith(20);
  let startCount = 0;
  startWorker({ concurrency: 20, rateLimit: { max: 3, durationMs: 60_000 }, eachRecord: () => void startCount++ });
  await cluster.clock.advance(10_000);
  expect(startCount).toBe(3);
});
