import { Ottla, type OutgoingRecord } from "@ottla/client";
import { memoryHost } from "@ottla/host";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { BOOTSTRAP, cluster as startCluster } from "./three-nodes.test.kit.ts";

let cluster: Awaited<ReturnType<typeof startCluster>>;
let ottla: Ottla;

const run = <T>(promise: Promise<T>): Promise<T> => cluster.clock.run(promise);

beforeEach(async () => {
  cluster = await startCluster();
  ({ ottla } = cluster);
  await run(ottla.admin().createTopics([{ name: "jobs", partitions: 1 }]));
});

afterEach(() => cluster[Symbol.asyncDispose]());

const send = (...values: string[]): Promise<unknown> =>
  run(
    ottla.producer({ lingerMs: 0 }).sendAll(
      "jobs",
      values.map((value) => ({ value })),
    ),
  );

/** Runs a worker that notes what it has done. */
function work(eachRecord: () => Promise<void> | void = () => {}, topic = "jobs"): { readonly done: string[]; close(): Promise<unknown> } {
  const done: string[] = [];
  const consumer = ottla.consumer({ shareGroup: "workers", topics: [topic] });
  const running = consumer.run({
    eachRecord: async ({ value }) => {
      await eachRecord();
      done.push(String(value));
    },
  });
  return { done, close: () => run(Promise.all([consumer.close(), running])) };
}

async function until(holds: () => boolean): Promise<void> {
  for (let i = 0; i < 1_000 && !holds(); i++) await cluster.clock.advance(50);
  expect(holds()).toBe(true);
}

test("a group that was reset begins anew, although the leader of the partition remembers it", async () => {
  await send("1", "2");
  const former = work();
  await until(() => former.done.length === 2);
  await former.close();
  await run(ottla.admin().resetShareGroup("workers", [{ topic: "jobs", partition: 0, offset: 0 }]));
  const next = work();
  await until(() => next.done.length === 2);
  await next.close();
});

test("a group that was deleted begins anew, although the leader of the partition remembers it", async () => {
  await send("1", "2");
  const former = work();
  await until(() => former.done.length === 2);
  await former.close();
  await run(ottla.admin().deleteGroups(["workers"]));
  const next = work();
  await until(() => next.done.length === 2);
  await next.close();
});

test("workers wait for the end of a transaction, and get nothing of an aborted one", async () => {
  const worker = work();
  await cluster.clock.advance(1_000);
  let end = (): void => {};
  const ended = new Promise<void>((resolve) => (end = resolve));
  const aborted = ottla.producer({ transactionalId: "p" }).transaction(async (tx) => {
    await tx.send("jobs", { value: "aborted" });
    await ended;
    throw new Error("aborted");
  });
  aborted.catch(() => {});
  await cluster.clock.advance(5_000);
  await send("1");
  await cluster.clock.advance(5_000);
  expect(worker.done).toEqual([]);
  end();
  await until(() => worker.done.length > 0);
  expect(worker.done).toEqual(["1"]);
  await worker.close();
});

test("a worker keeps the lock on its first record while its callback runs longer than the lock duration", async () => {
  await run(ottla.admin().alterGroupConfigs("workers", { "share.record.lock.duration.ms": "3000" }));
  await send("slow");
  const workers = [1, 2].map(() => work(() => new Promise<void>((resolve) => void cluster.clock.after(8_000, resolve))));
  await cluster.clock.advance(30_000);
  expect(workers.flatMap(({ done }) => done)).toEqual(["slow"]);
  for (const { close } of workers) await close();
});

/** How many records the group has left, and how many of them wait for their time. */
async function left(): Promise<unknown> {
  await cluster.clock.advance(3_000);
  const [progress] = await run(ottla.admin().shareProgress(["workers"]));
  return { left: progress?.left, waiting: progress?.waiting };
}

test("a transaction's marker does not count as an unfinished job", async () => {
  const worker = work();
  await run(ottla.producer({ transactionalId: "p" }).transaction((tx) => tx.send("jobs", { value: "1" })));
  await until(() => worker.done.length === 1);
  expect(await left()).toEqual({ left: 0, waiting: 0 });
  await worker.close();
});

test("a delayed job no longer counts as unfinished once it is deleted", async () => {
  const worker = work();
  await run(ottla.producer().send("jobs", { value: "later", deliverAt: cluster.clock.wallMs() + 86_400_000 }));
  expect(await left()).toEqual({ left: 1, waiting: 1 });
  await run(ottla.admin().deleteRecords([{ topic: "jobs", partition: 0, before: "end" }]));
  expect(await left()).toEqual({ left: 0, waiting: 0 });
  await worker.close();
});

test("a group whose last worker was killed can be deleted when its session is over", async () => {
  const host = memoryHost({ seed: 50, beside: cluster.program, hostName: "worker" });
  const consumer = new Ottla({ bootstrap: BOOTSTRAP, host }).consumer({ shareGroup: "workers", topics: ["jobs"] });
  void consumer.run({ eachRecord: () => {} });
  await cluster.clock.advance(1_000);
  host.kill();
  await expect(run(ottla.admin().deleteGroups(["workers"]))).rejects.toThrow("NON_EMPTY_GROUP");
  await cluster.clock.advance(50_000);
  await run(ottla.admin().deleteGroups(["workers"]));
});

test("a slow job holds up no others, whichever partition they are in", async () => {
  await run(ottla.admin().createPartitions("jobs", 6));
  let end = (): void => {};
  const ended = new Promise<void>((resolve) => (end = resolve));
  let begun = 0;
  const workers = [1, 2].map(() => work(() => (begun++ === 0 ? ended : undefined)));
  // Both have heard of each other, and fetch from the partitions that they have then.
  await cluster.clock.advance(20_000);
  await send("slow");
  await until(() => begun === 1);
  const jobs = [0, 1, 2, 3, 4, 5].map((partition) => ({ partition, value: "quick" }));
  await run(ottla.producer().sendAll("jobs", jobs));
  await until(() => workers.flatMap(({ done }) => done).length === 6).finally(end);
  for (const { close } of workers) await close();
});

describe("after an unclean election", () => {
  const place = { topic: "fragile", partition: 0 };
  const write = (...records: OutgoingRecord[]): Promise<unknown> => run(ottla.producer({ lingerMs: 0 }).sendAll("fragile", records));
  const values = (...all: string[]): OutgoingRecord[] => all.map((value) => ({ value }));

  /** Lets the group finish records that only broker 1 has, and then broker 2 lead without them. Broker 1 keeps running. */
  async function loseRecords(lost: readonly OutgoingRecord[]): Promise<void> {
    await run(ottla.admin().createTopics([{ name: "fragile", assignments: [[1, 2]], configs: { "min.insync.replicas": "1" } }]));
    await write(...values("kept"));
    await run(cluster.stop(2));
    await write(...lost);
    const worker = work(undefined, "fragile");
    await until(() => worker.done.includes("lost last"));
    await worker.close();
    cluster.cutOff(1);
    await run(cluster.start(2));
    await cluster.clock.advance(15_000);
    await run(ottla.admin().electLeaders([place], { unclean: true }));
  }

  test("a group gets the new records at the offsets of finished ones", async () => {
    await loseRecords(values("lost", "lost last"));
    await write(...values("1", "2", "3"));
    const worker = work(undefined, "fragile");
    await until(() => worker.done.includes("3"));
    expect(worker.done).toEqual(["1", "2", "3"]);
    cluster.heal(1);
    await worker.close();
  });

  test("a group does not wait for lost records", async () => {
    const later = { value: "lost", deliverAt: cluster.clock.wallMs() + 86_400_000 };
    await loseRecords([...Array.from({ length: 1_100 }, () => later), ...values("lost last")]);
    const worker = work(undefined, "fragile");
    expect(await left()).toEqual({ left: 0, waiting: 0 });
    await write(...values("1"));
    await until(() => worker.done.length === 1);
    cluster.heal(1);
    await worker.close();
  });

  test("the former leader gives out the new records, not those that it remembers, when it leads again", async () => {
    await loseRecords(values("lost", "lost last"));
    await write(...values("1", "2", "3"));
    cluster.heal(1);
    await cluster.clock.advance(20_000);
    const [described] = await run(ottla.admin().describeTopics(["fragile"]));
    expect(described?.partitions[0]?.leader).toBe(1);
    await run(ottla.admin().resetShareGroup("workers", [{ ...place, offset: 0 }]));
    const worker = work(undefined, "fragile");
    await until(() => worker.done.includes("3"));
    expect(worker.done).toEqual(["kept", "1", "2", "3"]);
    await worker.close();
  });
});
