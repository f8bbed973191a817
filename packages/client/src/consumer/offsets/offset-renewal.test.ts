import { pb } from "@ottla/protocol";
import { delay, silentLogger } from "@ottla/runtime";
import { expect, test } from "vitest";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import { fill, numbers, read } from "../consumer.test.kit.ts";

const MINUTE_MS = 60_000;
const partition = { topic: "t", partition: 0 };

/** Starts a consumer that has read five records, and has committed only the first three. The cluster keeps offsets for one minute. */
async function startConsumer(cluster: FakeCluster) {
  const configs = [pb.DescribedConfig.create({ name: "offsets.retention.minutes", value: "1" })];
  const resources = [pb.DescribedResource.create({ type: pb.ResourceType.RESOURCE_BROKER, name: "1", configs })];
  const { onAdminCall } = cluster;
  cluster.onAdminCall = (call) => (call.case === "describeConfigs" ? { case: call.case, value: { resources } } : onAdminCall(call));
  cluster.addTopic("t");
  await fill(cluster, "t", numbers(5));
  const consumer = cluster.client().consumer({ assign: ["t"], group: "g", offsetReset: "earliest", autoCommit: false });
  await read(cluster, consumer, 5);
  await cluster.run(consumer.commit([{ ...partition, offset: 3 }]));
  return consumer;
}

/** The group's offsets, and whether each would survive the shortest retention time. */
function stored(cluster: FakeCluster): { offset: number; isFresh: boolean }[] {
  return (cluster.groups.get("g") ?? []).map(({ offset, timeMs }) => ({ offset, isFresh: cluster.clock.wallMs() - timeMs < MINUTE_MS }));
}

test("a consumer with assign renews the committed offset of a paused partition, not its position, until it is closed", async () => {
  await using cluster = await FakeCluster.start();
  const consumer = await startConsumer(cluster);
  consumer.pause();
  for (let minute = 0; minute < 3; minute++) {
    await cluster.clock.advance(MINUTE_MS);
    expect(stored(cluster)).toEqual([{ offset: 3, isFresh: true }]);
  }
  await cluster.run(consumer.close());
  await cluster.clock.advance(MINUTE_MS);
  expect(stored(cluster)).toEqual([{ offset: 3, isFresh: false }]);
});

test("an offset that an administrator has reset is renewed where it is, and a deleted offset stays deleted", async () => {
  await using cluster = await FakeCluster.start();
  await startConsumer(cluster);
  await cluster.run(cluster.client().admin().resetGroupOffsets("g", ["t"], "beginning"));
  await cluster.clock.advance(3 * MINUTE_MS);
  expect(stored(cluster)).toEqual([{ offset: 0, isFresh: true }]);
  cluster.groups.delete("g");
  await cluster.clock.advance(MINUTE_MS);
  expect(stored(cluster)).toEqual([]);
});

test("an offset is not renewed while an open transaction has a newer one", async () => {
  await using cluster = await FakeCluster.start();
  const consumer = await startConsumer(cluster);
  const producer = cluster.client().producer({ transactionalId: "payments", transactionTimeoutMs: 10 * MINUTE_MS });
  const during = producer.transaction(async (tx) => {
    await tx.commitOffsets(consumer);
    await new Promise<void>((resolve) => cluster.clock.after(2 * MINUTE_MS, resolve));
    return stored(cluster);
  });
  expect(await cluster.run(during)).toEqual([{ offset: 3, isFresh: false }]);
  await cluster.clock.advance(2 * MINUTE_MS);
  expect(stored(cluster)).toEqual([{ offset: 5, isFresh: true }]);
});

test.each([
  { job: "reaches its end", options: { until: "end" } },
  { job: "reaches its end without automatic commits", options: { until: "end", autoCommit: false } },
  { job: "is closed after a second", options: {} },
] as const)("a short job that $job renews the offset of a quiet partition", async ({ options }) => {
  await using cluster = await FakeCluster.start();
  const earlier = await startConsumer(cluster);
  await cluster.run(earlier.commit().then(() => earlier.close()));
  await cluster.clock.advance(2 * MINUTE_MS);
  const client = cluster.client();
  const job = client.consumer({ assign: ["t"], group: "g", ...options });
  if (!("until" in options)) cluster.clock.after(1_000, () => void job.close());
  await cluster.run(job.run({ eachRecord() {} }).then(() => client.close()));
  expect(stored(cluster)).toEqual([{ offset: 5, isFresh: true }]);
});

test.each(["silent", "GROUP_AUTHORIZATION_FAILED"] as const)("a job whose renewal fails (%s) commits, and logs nothing", async (fault) => {
  await using cluster = await FakeCluster.start();
  await cluster.run((await startConsumer(cluster)).close());
  await cluster.clock.advance(2 * MINUTE_MS);
  const faults = [fault];
  cluster.onCall = (name) => (name === "commitOffsets" ? faults.pop() : undefined);
  const logged: string[] = [];
  const log = (_: object, text: string): void => void logged.push(text);
  const job = cluster.client({ logger: { ...silentLogger, warn: log, error: log } }).consumer({ assign: ["t"], group: "g", until: "end" });
  await cluster.run(job.run({ eachRecord: () => delay(cluster.clock, 100) }));
  expect({ stored: stored(cluster), logged }).toEqual({ stored: [{ offset: 5, isFresh: true }], logged: [] });
});

test("a commit waits for the renewal in flight, so the renewal cannot overwrite it", async () => {
  await using cluster = await FakeCluster.start();
  const consumer = await startConsumer(cluster);
  let commitCount = 0;
  cluster.onCall = (name) => (name === "commitOffsets" && ++commitCount === 1 ? "silent" : undefined);
  await cluster.clock.runUntil(() => commitCount === 1);
  const committed = consumer.commit([{ ...partition, offset: 5, metadata: "mine" }]);
  await cluster.clock.advance(100);
  expect(commitCount).toBe(1);
  await cluster.run(committed);
  await cluster.clock.advance(2 * MINUTE_MS);
  expect(cluster.groups.get("g")).toMatchObject([{ offset: 5, metadata: "mine" }]);
});

test("a renewal that has waited behind a slow commit does not undo a reset that was made meanwhile", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t", 2);
  await fill(cluster, "t", numbers(5), { partition: 0 });
  const admin = cluster.client().admin();
  await cluster.run(admin.commitGroupOffsets("g", [{ ...partition, offset: 3 }]));
  await cluster.clock.advance(60 * MINUTE_MS);
  const consumer = cluster.client().consumer({ assign: ["t"], group: "g", offsetReset: "earliest", autoCommit: false });
  await read(cluster, consumer, 1);
  await cluster.clock.advance(19_000);
  const faults = ["silent" as const];
  cluster.onCall = (name) => (name === "commitOffsets" ? faults.pop() : undefined);
  const slow = consumer.commit([{ topic: "t", partition: 1, offset: 0 }]).catch(() => {});
  await cluster.clock.advance(2_000);
  await cluster.run(admin.commitGroupOffsets("g", [{ ...partition, offset: 1 }]));
  await cluster.run(slow);
  await cluster.clock.advance(1_000);
  expect(await cluster.run(consumer.committed())).toContainEqual({ ...partition, offset: 1 });
});

test("a consumer that may commit in transactions sends no plain renewal at its start, when the previous process may still commit", async () => {
  await using cluster = await FakeCluster.start();
  await cluster.run((await startConsumer(cluster)).close());
  await cluster.clock.advance(2 * MINUTE_MS);
  await read(cluster, cluster.client().consumer({ assign: ["t"], group: "g", autoCommit: false }), 1);
  await cluster.clock.advance(5_000);
  expect(stored(cluster)).toEqual([{ offset: 3, isFresh: false }]);
});

test("a consumer renews through the producer of its transactions, and without it once that producer is closed", async () => {
  await using cluster = await FakeCluster.start();
  const consumer = await startConsumer(cluster);
  const producer = cluster.client().producer({ transactionalId: "payments" });
  await cluster.run(producer.transaction((tx) => tx.commitOffsets(consumer)));
  const calls: string[] = [];
  cluster.onCall = (name) => void calls.push(name);
  for (const isOpen of [true, false]) {
    if (!isOpen) await cluster.run(producer.close());
    calls.length = 0;
    await cluster.clock.advance(3 * MINUTE_MS);
    expect(stored(cluster)).toEqual([{ offset: 5, isFresh: true }]);
    expect(calls.includes("endTransaction")).toBe(isOpen);
  }
});

test.each(["left open", "closed"])("a consumer stops renewing when its producer is fenced and %s", async (next) => {
  await using cluster = await FakeCluster.start();
  const consumer = await startConsumer(cluster);
  const producer = cluster.client().producer({ transactionalId: "payments" });
  await cluster.run(producer.transaction((tx) => tx.commitOffsets(consumer)));
  const successor = cluster.client().producer({ transactionalId: "payments" });
  await cluster.run(successor.transaction(() => {}));
  await cluster.clock.advance(MINUTE_MS);
  if (next === "closed") await cluster.run(producer.close());
  await cluster.clock.advance(2 * MINUTE_MS);
  expect(stored(cluster)).toEqual([{ offset: 5, isFresh: false }]);
});

test("runExactlyOnce renews only in transactions, and no longer when it has ended", async () => {
  await using cluster = await FakeCluster.start();
  await cluster.run((await startConsumer(cluster)).close());
  const consumer = cluster.client().consumer({ assign: ["t"], group: "g" });
  const stop = new AbortController();
  const running = consumer.runExactlyOnce({ eachRecord() {}, signal: stop.signal });
  await cluster.clock.advance(1_000);
  const calls: string[] = [];
  cluster.onCall = (name) => void calls.push(name);
  await cluster.clock.advance(3 * MINUTE_MS);
  expect(stored(cluster)).toEqual([{ offset: 5, isFresh: true }]);
  const count = (name: string): number => calls.filter((each) => each === name).length;
  expect(count("commitOffsets")).toBe(count("endTransaction"));
  stop.abort();
  await cluster.run(running);
  await cluster.clock.advance(2 * MINUTE_MS);
  expect(stored(cluster)).toEqual([{ offset: 5, isFresh: false }]);
});

test("a renewal that gets no response from the group's coordinator does not make the program's transaction fail", async () => {
  await using cluster = await FakeCluster.start();
  const consumer = await startConsumer(cluster);
  const producer = cluster.client().producer({ transactionalId: "payments", deliveryTimeoutMs: 5_000 });
  await cluster.run(producer.transaction((tx) => tx.commitOffsets(consumer, [])));
  let isRenewing = false;
  cluster.onCall = (name) => {
    if (name !== "fetchOffsets") return undefined;
    isRenewing = true;
    return "silent";
  };
  await cluster.clock.runUntil(() => isRenewing);
  expect(await cluster.run(producer.transaction((tx) => tx.send("t", { value: "a" })))).toMatchObject({ offset: 5 });
});

test.each([
  { commits: "nothing", offsets: [] },
  { commits: "its position", offsets: undefined },
])("a job that reads inside one transaction and commits $commits renews its offset in that transaction", async ({ offsets }) => {
  await using cluster = await FakeCluster.start();
  const earlier = await startConsumer(cluster);
  await cluster.run(earlier.commit().then(() => earlier.close()));
  await cluster.clock.advance(2 * MINUTE_MS);
  const logged: string[] = [];
  const log = (_: object, text: string): void => void logged.push(text);
  const client = cluster.client({ logger: { ...silentLogger, warn: log, error: log } });
  const job = client.consumer({ assign: ["t"], group: "g", autoCommit: false, until: "end" });
  const producer = client.producer({ transactionalId: "nightly" });
  await cluster.run(producer.transaction((tx) => tx.commitOffsets(job, [])));
  const running = producer.transaction((tx) => job.run({ eachRecord() {} }).then(() => tx.commitOffsets(job, offsets)));
  await cluster.run(running.then(() => client.close()));
  expect(stored(cluster)).toEqual([{ offset: 5, isFresh: true }]);
  expect(logged).toEqual([]);
});

test("a renewal that still waits for the producer when its consumer is closed is never sent, so it cannot undo a reset", async () => {
  await using cluster = await FakeCluster.start();
  const consumer = await startConsumer(cluster);
  const producer = cluster.client().producer({ transactionalId: "payments" });
  const running = producer.transaction(async (tx) => {
    await tx.commitOffsets(consumer, []);
    await delay(cluster.clock, MINUTE_MS);
    await consumer.close();
  });
  const calls: string[] = [];
  await cluster.run(running.then(() => (cluster.onCall = (name) => void calls.push(name))));
  await cluster.clock.advance(MINUTE_MS);
  expect(calls).not.toContain("commitOffsets");
});
