import { type Delivery, Ottla, type OutgoingRecord } from "@ottla/client";
import { memoryHost, type NetworkFault, silentLogger } from "@ottla/host";
import type { Settings } from "@ottla/node";
import { expect, test } from "vitest";
import { BOOTSTRAP, IDS, cluster as startCluster } from "./three-nodes.test.kit.ts";

/** One call of a worker's callback, which lasts until the test finishes it. */
interface Job extends Delivery {
  readonly value: string;
  readonly worker: string;
  finish(): void;
  fail(error: Error): void;
}

/**
 * Three nodes with a topic, by default of one partition. Each worker has a machine of its own.
 * @param assignments the replicas of each partition, with the leader first
 */
async function withJobs(assignments = [[1, 2, 3]], settingsOf?: (nodeId: number) => Settings) {
  const cluster = await startCluster({}, settingsOf);
  const { clock, ottla, program } = cluster;
  const admin = ottla.admin();
  await clock.run(admin.createTopic({ name: "jobs", assignments }));
  const jobs: Job[] = [];
  let workerCount = 0;
  return {
    ...cluster,
    jobs,
    /** Each call of a callback so far, as the job's value and its attempt. */
    runs: () => jobs.map(({ value, attempt, signal }) => `${value} ${attempt}${signal.aborted ? " aborted" : ""}`),
    leader: async () => (await clock.run(admin.describeTopics(["jobs"])))[0]?.partitions[0]?.leader ?? -1,
    async send(...records: readonly OutgoingRecord[]): Promise<void> {
      await clock.run(ottla.producer({ lingerMs: 0 }).sendAll("jobs", records));
    },
    async startWorker(worker: string, options: { readonly concurrency: number; readonly order?: "key" }) {
      const host = memoryHost({ seed: ++workerCount, beside: program, hostName: worker });
      const client = new Ottla({ bootstrap: BOOTSTRAP, host, logger: silentLogger });
      const consumer = client.consumer({ shareGroup: "workers", topics: ["jobs"] });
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
      const setLink = (link: NetworkFault): void => {
        for (const id of IDS) {
          host.network.setFault(link, `node-${id}`);
          cluster.host(id).network.setFault(link, worker);
        }
      };
      return { host, client, consumer, cutOff, setLink };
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

test("when a worker dies with the leader, new jobs start first, and its job runs again without using an attempt", async () => {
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
  await cluster.clock.advance(1_000);
  expect(cluster.runs()).toEqual(["old 1", "done 1", "new 1"]);
  await cluster.clock.advance(16_000);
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
  await cluster.clock.advance(20_000);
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

const ONE_LEADER_EACH = [
  [1, 2, 3],
  [2, 3, 1],
  [3, 1, 2],
];

test.each([75, 100, 125, 150])(
  "the retry of an untouched release does not end the lock of the next delivery to the same worker, whose job ends after %i ms",
  async (ms) => {
    await using cluster = await withJobs(ONE_LEADER_EACH);
    const { clock } = cluster;
    const first = await cluster.startWorker("first", { concurrency: 1 });
    const { network } = cluster.host(2);
    network.setFault({ stalled: true }, "first");
    await cluster.send({ value: "b", partition: 1 });
    await cluster.send({ value: "a", partition: 0 });
    await clock.advance(100);
    // The worker gets "b" while it has no room, and releases it. The response to that release is lost.
    first.host.network.setFault({ delayMs: 10 }, "node-2");
    network.setFault({}, "first");
    await clock.advance(5);
    network.setFault({ delayMs: 40 }, "first");
    await clock.advance(15);
    first.host.network.timeOut("node-2");
    // The worker fetches "b" again, and retries the release while the response is on its way.
    await clock.advance(ms);
    await cluster.finishAll();
    await cluster.startWorker("second", { concurrency: 1 });
    await clock.advance(40_000);
    expect(cluster.runs()).toEqual(["a 1", "b 1"]);
  },
);

test("a running job keeps its lock when its group is switched to key order, and later jobs wait for it", async () => {
  await using cluster = await withJobs();
  const admin = cluster.ottla.admin();
  await cluster.send({ key: "k", value: "a" });
  await cluster.startWorker("only", { concurrency: 3 });
  await cluster.clock.run(cluster.stop(1));
  await cluster.clock.advance(3_000);
  await cluster.clock.run(admin.alterGroupConfigs("workers", { "share.order": "key" }));
  await cluster.send({ key: "k", value: "b" }, { key: "k", value: "c" });
  await cluster.clock.advance(40_000);
  expect(cluster.runs()).toEqual(["a 1"]);
  expect((await cluster.clock.run(admin.shareProgress(["workers"])))[0]?.blockedReason).toMatch(/until the 1 that are in progress/);
  await cluster.finishAll();
  expect(cluster.runs()).toEqual(["a 1", "b 1"]);
});

test("a worker keeps more jobs than the new leader's limit of unfinished records has room for", async () => {
  await using cluster = await withJobs([[1, 2, 3]], (nodeId) => (nodeId === 1 ? {} : { "group.share.max.unfinished.records": 400 }));
  await cluster.send(...Array.from({ length: 500 }, () => ({ value: "a" })));
  await cluster.startWorker("only", { concurrency: 500 });
  await cluster.clock.run(cluster.stop(1));
  await cluster.clock.advance(3_000);
  await cluster.finishAll();
  await cluster.clock.advance(40_000);
  expect(cluster.runs()).toEqual(Array.from({ length: 500 }, () => "a 1"));
});

test.each([
  ["kill", 1_000],
  ["cutOff", 1_000],
  ["separate", 0],
  ["separate", 1_000],
] as const)("a busy worker keeps its job when its leader fails (%s), with %i ms each way", async (how, delayMs) => {
  await using cluster = await withJobs([[3, 1, 2]]);
  await cluster.send({ value: "a" });
  const busy = await cluster.startWorker("busy", { concurrency: 1 });
  busy.setLink({ delayMs, bytesPerSecond: 10_000 });
  await cluster.clock.advance(20_000);
  cluster[how](3);
  // The worker "new" reaches the new leader before "busy" does. It would get the job if the leader did not wait for "busy" to reclaim its
  // lock.
  await cluster.clock.advance(2_500);
  await cluster.startWorker("new", { concurrency: 1 });
  await cluster.clock.advance(70_000);
  expect(cluster.runs()).toEqual(["a 1"]);
});

test.each([
  [100_000, 900_000],
  [10_000, 160_000],
])(
  "a worker keeps its job when the leader is killed while other jobs fill its link of %i bytes a second",
  async (bytesPerSecond, jobBytes) => {
    await using cluster = await withJobs(ONE_LEADER_EACH);
    await cluster.send({ value: "a", partition: 0 });
    const busy = await cluster.startWorker("busy", { concurrency: 3 });
    busy.setLink({ delayMs: 300, bytesPerSecond });
    for (const partition of [1, 2]) await cluster.send({ value: "x".repeat(jobBytes), partition });
    cluster.kill(1);
    await cluster.startWorker("new", { concurrency: 1 });
    await cluster.clock.advance(70_000);
    expect(cluster.runs().filter((run) => run.startsWith("a"))).toEqual(["a 1"]);
  },
);

test("older jobs do not wait after a leader change although a large group assigns their partition to only some workers", async () => {
  await using cluster = await withJobs([...ONE_LEADER_EACH, ...ONE_LEADER_EACH]);
  for (let index = 0; index < 12; index++) await cluster.startWorker(`worker-${index}`, { concurrency: 1 });
  await cluster.clock.advance(6_000);
  await cluster.send({ value: "a", partition: 0, deliverAt: cluster.clock.wallMs() + 2_000 });
  await cluster.clock.run(cluster.stop(1));
  await cluster.clock.advance(3_000);
  expect(cluster.runs()).toEqual(["a 1"]);
});

test("a busy worker takes jobs from every broker, although the nearest broker has a backlog", async () => {
  await using cluster = await withJobs(ONE_LEADER_EACH);
  await cluster.send(...Array.from({ length: 30 }, (_, index) => ({ value: `p${index % 3}`, partition: index % 3 })));
  for (const id of [2, 3]) cluster.host(id).network.setFault({ delayMs: 5 }, "only");
  await cluster.startWorker("only", { concurrency: 1 });
  for (let round = 0; round < 5; round++) await cluster.finishAll();
  expect(cluster.jobs.map(({ value }) => value).sort()).toEqual(["p0", "p0", "p1", "p1", "p2", "p2"]);
});

test("a broker that has its turn and does not respond does not keep a worker from the jobs of other brokers", async () => {
  await using cluster = await withJobs(ONE_LEADER_EACH);
  await cluster.send({ value: "a", partition: 0 }, { value: "b", partition: 0 }, { value: "far", partition: 1 });
  cluster.host(2).network.setFault({ delayMs: 5 }, "only");
  await cluster.startWorker("only", { concurrency: 1 });
  cluster.host(2).network.setFault({ stalled: true }, "only");
  await cluster.finishAll();
  expect(cluster.runs()).toEqual(["a 1", "b 1"]);
});
