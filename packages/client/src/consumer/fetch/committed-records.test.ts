import { type Logger, silentLogger } from "@ottla/runtime";
import { expect, test } from "vitest";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import type { Producer } from "../../producer/producer.ts";
import { fill, numbers, read } from "../consumer.test.kit.ts";

function send(producer: Producer, ...values: string[]): Promise<void> {
  return producer.transaction(
    async (tx) =>
      void (await tx.sendAll(
        "t",
        values.map((value) => ({ value })),
      )),
  );
}

/** A transaction that is aborted after its records have arrived. */
async function abort(producer: Producer, ...values: string[]): Promise<void> {
  const aborted = producer.transaction(async (tx) => {
    await tx.sendAll(
      "t",
      values.map((value) => ({ value })),
    );
    throw new Error("aborted");
  });
  await aborted.catch(() => {});
}

test("readers leave out what was aborted, and read_uncommitted shows it", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const [one, other] = ["one", "other"].map((transactionalId) => cluster.client().producer({ transactionalId }));
  if (one === undefined || other === undefined) throw new Error("two producers");
  await cluster.run(send(one, "a"));
  await cluster.run(abort(one, "x", "x"));
  const interleaved = other.transaction(async (tx) => {
    await tx.send("t", { value: "b" });
    await abort(one, "x");
    await send(one, "c");
    await tx.send("t", { value: "d" });
  });
  await cluster.run(interleaved);
  await fill(cluster, "t", ["e"]);
  const assign = [{ topic: "t", offset: "beginning" as const }];
  for (const maxPartitionBytes of [1, 1_000_000]) {
    const consumer = cluster.client().consumer({ assign, until: "end", maxPartitionBytes });
    expect(await read(cluster, consumer)).toEqual(["a", "b", "c", "d", "e"]);
  }
  const all = cluster.client().consumer({ assign, until: "end", isolation: "read_uncommitted" });
  expect(await read(cluster, all)).toEqual(["a", "x", "x", "b", "x", "c", "d", "e"]);
});

test("the lag of a partition that ends with a transaction is 0 once all its records are processed, and its end is committed", async () => {
  await using cluster = await FakeCluster.start();
  const topic = cluster.addTopic("t");
  const producer = cluster.client().producer({ transactionalId: "p" });
  await cluster.run(send(producer, "a", "b"));
  const consumer = cluster.client().consumer({ group: "g", assign: [{ topic: "t", offset: "beginning" }] });
  const highWatermarks: number[] = [];
  const running = consumer.run({
    eachBatch: ({ highWatermark, records }) => void highWatermarks.push(highWatermark - 1 - (records.at(-1)?.offset ?? 0)),
  });
  const wait = (ms: number) => cluster.run(new Promise<void>((resolve) => cluster.clock.after(ms, resolve)));
  await wait(1_000);
  expect((await cluster.run(consumer.lag())).total).toBe(0);
  await cluster.run(abort(producer, "x"));
  await wait(1_000);
  expect(await cluster.run(consumer.lag())).toEqual({ total: 0, partitions: [{ topic: "t", partition: 0, lag: 0 }] });
  expect(highWatermarks).toEqual([0]);
  await cluster.run(Promise.all([consumer.close(), running]));
  expect(cluster.groups.get("g")?.[0]?.offset).toBe(topic.partitions[0]?.endOffset);
});

test("consumers skip offsets that compaction has removed, even just before their end offset", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  await fill(cluster, "t", numbers(6), { batchBytes: 1 });
  const partition = cluster.partition("t");
  for (const offset of [0, 2, 3]) partition.removeBatch(offset);
  const assign = [{ topic: "t", offset: 0 }];
  expect(await read(cluster, cluster.client().consumer({ assign, until: "end" }))).toEqual(["1", "4", "5"]);
  partition.removeBatch(5);
  const consumer = cluster.client().consumer({ group: "g", assign, until: "end" });
  partition.endOffset = 5;
  expect(await read(cluster, consumer)).toEqual(["1", "4"]);
  expect((await cluster.run(consumer.lag())).total).toBe(0);
});

test("a consumer waits for an open transaction with its group's offsets, and then starts at those offsets", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  await fill(cluster, "t", numbers(5));
  const producer = cluster.client().producer({ transactionalId: "p" });
  const former = cluster.client().consumer({ group: "g", assign: [{ topic: "t", offset: 0 }], autoCommit: false });
  let successor: Promise<string[]> = Promise.resolve([]);
  const transaction = producer.transaction(async (tx) => {
    const records = former[Symbol.asyncIterator]();
    for (let record = 0; record < 3; record++) await records.next();
    await tx.commitOffsets(former);
    const next = cluster.client().consumer({ group: "g", assign: ["t"], until: "end" });
    const values: string[] = [];
    successor = next.run({ eachRecord: ({ value }) => void values.push(String(value)) }).then(() => values);
    await new Promise<void>((resolve) => cluster.clock.after(5_000, resolve));
  });
  await cluster.run(transaction);
  expect(await cluster.run(successor)).toEqual(["3", "4"]);
  const member = cluster.client().consumer({ group: "g", topics: ["t"] });
  const refused = producer.transaction((tx) => void tx.commitOffsets(member));
  await expect(cluster.run(refused)).rejects.toThrow("create it with autoCommit: false");
});

test(
  "a group's wait for a transaction is logged immediately and then once a minute, however many partitions wait",
  { tags: "slow" },
  async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 3);
    for (const partition of [0, 1, 2]) await fill(cluster, "t", ["a"], { partition });
    const warnings: string[] = [];
    const logger: Logger = { ...silentLogger, warn: (_, message) => void warnings.push(message) };
    const producer = cluster.client().producer({ transactionalId: "p", transactionTimeoutMs: 120_000 });
    const former = cluster.client().consumer({ group: "g", assign: [{ topic: "t", offset: "beginning" }], autoCommit: false });
    const transaction = producer.transaction(async (tx) => {
      const records = former[Symbol.asyncIterator]();
      for (let record = 0; record < 3; record++) await records.next();
      await tx.commitOffsets(former);
      const member = cluster.client({ logger }).consumer({ group: "g", topics: ["t"] });
      void member.run({ eachRecord: () => {} });
      await new Promise<void>((resolve) => cluster.clock.after(90_000, resolve));
    });
    await cluster.run(transaction);
    const text =
      'group "g" waits for the end of a transaction that commits its offsets; ottla transaction list --open shows it, and ottla transaction abort ends it';
    expect(warnings).toEqual([text, text]);
  },
);
