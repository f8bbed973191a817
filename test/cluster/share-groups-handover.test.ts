import { type Delivery, Ottla } from "@ottla/client";
import { memoryHost, silentLogger } from "@ottla/host";
import { expect, test } from "vitest";
import { BOOTSTRAP, IDS, cluster as startCluster } from "./three-nodes.test.kit.ts";

/** One call of a worker's callback, which lasts until the test finishes it. */
interface Job extends Delivery {
  readonly value: string;
  readonly worker: string;
  finish(): void;
  fail(error: Error): void;
}

/** Three nodes with a topic of one partition. Each worker has a machine of its own. */
async function withJobs() {
  const cluster = await startCluster();
  const { clock, ottla, program } = cluster;
  const admin = ottla.admin();
  await clock.run(admin.createTopic({ name: "jobs", partitions: 1 }));
  const jobs: Job[] = [];
  return {
    ...cluster,
    jobs,
    /** Each call of a callback so far, as the job's value and its attempt. */
    runs: () => jobs.map(({ value, attempt, signal }) => `${value} ${attempt}${signal.aborted ? " aborted" : ""}`),
    leader: async () => (await clock.run(admin.describeTopics(["jobs"])))[0]?.partitions[0]?.leader ?? -1,
    async send(...records: readonly { readonly value: string; readonly key?: string; readonly deliverAt?: number }[]): Promise<void> {
      await clock.run(ottla.producer({ lingerMs: 0 }).sendAll("jobs", records));
    },
    async startWorker(worker: string, options: { readonly concurrency: number; readonly order?: "key" }) {
      const host = memoryHost({ seed: worker.length, beside: program, hostName: worker });
      const consumer = new Ottla({ bootstrap: BOOTSTRAP, host, logger: silentLogger }).consumer({
        shareGroup: "workers",
        topics: ["jobs"],
      });
      void consumer.run({
        ...options,
        eachRecord: ({ value }, { attempt, signal }) =>
          new Promise<void>((finish, fail) => void jobs.push({ fail, value: String(value), worker, attempt, signal, finish })),
      });
      await clock.advance(1_000);
      const cutOff = (stalled: boolean): void => {
        for (const id of IDS) host.network.setFault({ stalled }, `node-${id}`);
        if (stalled) for (const id of IDS) host.network.timeOut(`node-${id}`);
      };
      return { host, consumer, cutOff };
    },
    async finishAll(): Promise<void> {
      for (const job of jobs) job.finish();
      await clock.advance(1_000);
    },
  };
}

test.each([
  ["stop", 0],
  ["kill", 0],
  ["kill", 150],
] as const)("a busy worker keeps its jobs when each node in turn gets a %s, with %i ms each way", async (how, delayMs) => {
  await using cluster = await withJobs();
  await cluster.send({ value: "a" }, { value: "b" });
  const busy = await cluster.startWorker("busy", { concurrency: 2 });
  await cluster.startWorker("waiting", { concurrency: 2 });
  for (const id of IDS) busy.host.network.setFault({ delayMs }, `node-${id}`);
  // One of the nodes is also the active controller.
  for (const id of [...IDS, ...IDS]) {
    await cluster.clock.run(Promise.resolve(cluster[how](id)));
    await cluster.clock.advance(3_000);
    await cluster.clock.run(cluster.start(id));
    await cluster.clock.advance(6_000);
  }
  await cluster.finishAll();
  await cluster.clock.advance(40_000);
  expect(cluster.runs()).toEqual(["a 1", "b 1"]);
});

test("a worker that has no room to fetch keeps its job when the leadership moves between running brokers", async () => {
  await using cluster = await withJobs();
  await cluster.send({ value: "a" });
  await cluster.startWorker("busy", { concurrency: 1 });
  await cluster.startWorker("waiting", { concurrency: 1 });
  const first = await cluster.leader();
  await cluster.clock.run(cluster.stop(first));
  await cluster.clock.run(cluster.start(first));
  await cluster.clock.advance(2_000);
  await cluster.clock.run(cluster.ottla.admin().electLeaders());
  await cluster.clock.advance(40_000);
  expect(await cluster.leader()).toBe(first);
  expect(cluster.runs()).toEqual(["a 1"]);
});

test("a job that ends while its partition has no leader is not run again", async () => {
  await using cluster = await withJobs();
  await cluster.send({ value: "a" });
  await cluster.startWorker("only", { concurrency: 2 });
  cluster.kill(await cluster.leader());
  await cluster.finishAll();
  await cluster.clock.advance(40_000);
  expect(cluster.runs()).toEqual(["a 1"]);
});

test("a job is not run again if its leader applied the acknowledgement, could not store it for long, and then dies", async () => {
  await using cluster = await withJobs();
  await cluster.send({ value: "a" });
  await cluster.startWorker("only", { concurrency: 2 });
  const leader = await cluster.leader();
  const others = IDS.filter((id) => id !== leader);
  for (const id of others) cluster.kill(id);
  await cluster.finishAll();
  await cluster.clock.advance(14_000);
  cluster.kill(leader);
  await cluster.clock.run(Promise.all(IDS.map(cluster.start)));
  await cluster.clock.advance(40_000);
  expect(cluster.runs()).toEqual(["a 1"]);
});

test("an unconfirmed release of a failed attempt does not end the same worker's next attempt at the new leader", async () => {
  await using cluster = await withJobs();
  await cluster.send({ value: "a" });
  await cluster.startWorker("only", { concurrency: 2 });
  const leader = await cluster.leader();
  cluster.slow(3_000);
  cluster.jobs[0]?.fail(new Error("the first attempt fails"));
  await cluster.clock.advance(1_500);
  expect(cluster.runs()).toEqual(["a 1", "a 2"]);
  cluster.slow(0);
  cluster.kill(leader);
  await cluster.clock.advance(40_000);
  expect(cluster.runs()).toEqual(["a 1", "a 2"]);
});

test("when a worker dies with the leader, new jobs start immediately and its own follow, without using an attempt", async () => {
  await using cluster = await withJobs();
  await cluster.send({ value: "old" }, { value: "done" });
  const dying = await cluster.startWorker("dying", { concurrency: 2 });
  await cluster.startWorker("surviving", { concurrency: 2 });
  // The acknowledgement makes the leader store the state of both records.
  cluster.jobs[1]?.finish();
  await cluster.clock.advance(500);
  cluster.kill(await cluster.leader());
  dying.host.kill();
  await cluster.send({ value: "new" });
  await cluster.clock.advance(10_000);
  expect(cluster.runs()).toEqual(["old 1", "done 1", "new 1", "old 1"]);
});

test("with key order, neither a new job nor an earlier delayed one starts beside the running job of its key", async () => {
  await using cluster = await withJobs();
  await cluster.send({ key: "k", value: "delayed", deliverAt: cluster.clock.wallMs() + 4_000 }, { key: "k", value: "running" });
  await cluster.startWorker("only", { concurrency: 3, order: "key" });
  await cluster.clock.advance(5_000);
  cluster.kill(await cluster.leader());
  await cluster.send({ key: "k", value: "new" });
  await cluster.clock.advance(10_000);
  expect(cluster.runs()).toEqual(["running 1"]);
  await cluster.finishAll();
  await cluster.finishAll();
  expect(cluster.runs()).toEqual(["running 1", "delayed 1", "new 1"]);
});

test("a worker that reaches the new leader too late loses its job, and the worker that got the job keeps it", async () => {
  await using cluster = await withJobs();
  await cluster.send({ value: "a" });
  const late = await cluster.startWorker("late", { concurrency: 1 });
  await cluster.startWorker("waiting", { concurrency: 1 });
  late.cutOff(true);
  cluster.kill(await cluster.leader());
  await cluster.clock.advance(12_000);
  late.cutOff(false);
  await cluster.clock.advance(40_000);
  expect(cluster.runs()).toEqual(["a 1 aborted", "a 1"]);
});

test("a worker that has been closing for longer than its session keeps its last job", async () => {
  await using cluster = await withJobs();
  await cluster.send({ value: "a" });
  const closing = await cluster.startWorker("closing", { concurrency: 1 });
  await cluster.startWorker("waiting too", { concurrency: 1 });
  for (const id of IDS) closing.host.network.setFault({ delayMs: 150 }, `node-${id}`);
  void closing.consumer.close();
  await cluster.clock.advance(60_000);
  await cluster.clock.run(cluster.stop(await cluster.leader()));
  await cluster.clock.advance(10_000);
  expect(cluster.runs()).toEqual(["a 1"]);
});

test("a worker keeps its jobs although new jobs have used up the partition's locks before it reaches the new leader", async () => {
  await using cluster = await withJobs();
  await cluster.send({ value: "old" });
  const late = await cluster.startWorker("late", { concurrency: 1 });
  await cluster.startWorker("waiting", { concurrency: 2_000 });
  late.cutOff(true);
  await cluster.clock.run(cluster.stop(await cluster.leader()));
  await cluster.send(...Array.from({ length: 2_000 }, () => ({ value: "new" })));
  await cluster.clock.advance(1_000);
  expect(cluster.jobs).toHaveLength(2_001);
  late.cutOff(false);
  await cluster.clock.advance(10_000);
  expect(cluster.runs().filter((run) => run.startsWith("old"))).toEqual(["old 1"]);
});
