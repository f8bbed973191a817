import { expect, test } from "vitest";
import { cluster, IDS } from "./three-nodes.test.kit.ts";

const PAUSE_MS = 20_000;
const OLD_JOBS = [0, 1, 2, 3, 4, 5, 6, 7];

/** A cluster in which each of the old jobs has failed once, and is only in an object of its own when its retry is due. */
async function withTieredRetries(settings: Record<string, number> = {}, options: { order?: "key" } = {}) {
  const nodes = await cluster({
    "remote.storage.url": "memory://bucket",
    "remote.backup.interval.ms": 1000,
    "remote.storage.object.bytes": 1024,
    ...settings,
  });
  const { clock, ottla } = nodes;
  const configs = { "remote.storage.enable": "true", "local.retention.bytes": "0", "retention.ms": "-1" };
  await clock.run(ottla.admin().createTopic({ name: "jobs", assignments: [IDS], configs }));
  const producer = ottla.producer({ compression: "none" });
  const send = (job: number): Promise<unknown> => clock.run(producer.send("jobs", { key: String(job), value: String(job).padEnd(900) }));
  for (const job of OLD_JOBS) await send(job);

  const failing = ottla.consumer({ shareGroup: "workers", topics: ["jobs"] });
  const running = failing.run({
    ...options,
    retry: { attempts: 5, backoffMs: PAUSE_MS, maxBackoffMs: PAUSE_MS },
    eachRecord: () => Promise.reject(new Error("not now")),
  });
  await clock.advance(5000);
  await clock.run(Promise.all([failing.close(), running]));
  // The next leader has none of the batches in memory.
  nodes.kill(1);
  await clock.advance(PAUSE_MS);
  const localStart = await clock.run(ottla.admin().listOffsets([{ topic: "jobs", partition: 0, at: "earliest-local" }]));
  expect(localStart).toMatchObject([{ offset: OLD_JOBS.length }]);

  const done: number[] = [];
  return {
    ...nodes,
    send,
    stores: nodes.program.objectStores.shared,
    /** Runs workers for that long. @returns all jobs that are done by then */
    async work(count: number, forMs: number): Promise<number[]> {
      const workers = Array.from({ length: count }, () => ottla.consumer({ shareGroup: "workers", topics: ["jobs"] }));
      const runs = workers.map((worker) => worker.run({ ...options, eachRecord: ({ value }) => void done.push(Number(String(value))) }));
      await clock.advance(forMs);
      await clock.run(Promise.all([...workers.map((worker) => worker.close()), ...runs]));
      return done.toSorted((one, other) => one - other);
    },
  };
}

test.each(["fail", "hang"] as const)(
  "while requests to the store %s, tiered retries do not hold up the jobs on the disks",
  async (fault) => {
    await using t = await withTieredRetries();
    t.stores.fault = () => fault;
    await t.send(100);
    await t.send(101);
    expect(await t.work(1, 10_000)).toEqual([100, 101]);
    t.stores.fault = null;
    expect(await t.work(1, 60_000)).toEqual([...OLD_JOBS, 100, 101]);
  },
);

test("workers leave no download unread, which would block a full cache for seconds", async () => {
  await using t = await withTieredRetries({ "remote.storage.cache.bytes": 1024 });
  t.stores.latencyMs = 100;
  expect(await t.work(4, 5_000)).toEqual(OLD_JOBS);
});

test("a new leader gets the keys of ordered jobs from a slow store, although its cache cannot hold them all", async () => {
  await using t = await withTieredRetries({ "remote.storage.cache.bytes": 1024 }, { order: "key" });
  t.stores.latencyMs = 400;
  expect(await t.work(1, 60_000)).toEqual(OLD_JOBS);
});

test("the default retention of a tiered topic keeps the jobs that a share group has not finished", { tags: ["slow"] }, async () => {
  const { clock, ottla } = await cluster({
    "remote.storage.url": "memory://bucket",
    "remote.backup.interval.ms": 1000,
    "remote.storage.object.bytes": 1024,
    "log.retention.check.interval.ms": 1000,
  });
  const admin = ottla.admin();
  await clock.run(admin.createTopic({ name: "jobs", assignments: [IDS], configs: { "remote.storage.enable": "true" } }));
  await clock.run(admin.resetShareGroup("workers", [{ topic: "jobs", partition: 0, offset: 0 }]));
  const timestamp = clock.wallMs() - 8 * 86_400_000;
  for (const job of OLD_JOBS) await clock.run(ottla.producer().send("jobs", { value: String(job).padEnd(900), timestamp }));
  const startLater = async (): Promise<number | undefined> => {
    await clock.advance(5000);
    return (await clock.run(admin.listOffsets([{ topic: "jobs", partition: 0, at: "earliest" }])))[0]?.offset;
  };
  expect(await startLater()).toBe(0);
  await clock.run(admin.deleteGroups(["workers"]));
  expect(await startLater()).toBe(OLD_JOBS.length);
});
