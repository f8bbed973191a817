import { expect, test } from "vitest";
import type { Producer } from "./producer.ts";
import { FakeCluster } from "../testing/fake-cluster.test.kit.ts";

const BUFFER_BYTES = 10_000;
const RECORD = { value: "x".repeat(1_000) };
const REJECTED = { name: "ProduceError", error: "THROTTLING_QUOTA_EXCEEDED", outcome: "not-appended" };

function records(length: number): (typeof RECORD)[] {
  return Array.from({ length }, () => RECORD);
}

/** A producer whose buffer holds nine records, and whose broker takes `responseMs` for each request. */
async function slowProducer(cluster: FakeCluster, responseMs: number): Promise<Producer> {
  cluster.addTopic("t");
  cluster.onProduce = () => ({ kind: "slow", ms: responseMs });
  return cluster.client().producer({ maxBufferedBytes: BUFFER_BYTES });
}

test.each([
  { broker: "does not respond", responseMs: 25_000 },
  { broker: "is slower than its callers", responseMs: 2_000 },
])("a service rejects the sends that it cannot hold while the broker $broker", { tags: "slow" }, async ({ responseMs }) => {
  await using cluster = await FakeCluster.start();
  const producer = await slowProducer(cluster, responseMs);
  const errors: unknown[] = [];
  let [pending, mostPending] = [0, 0];
  for (let request = 0; request < 400; request++) {
    mostPending = Math.max(mostPending, ++pending);
    void producer
      .send("t", RECORD)
      .catch((error: unknown) => errors.push(error))
      .finally(() => pending--);
    await cluster.clock.advance(50);
  }
  // The buffer, the sends of the first three seconds, and as much as the buffer again.
  expect(mostPending).toBeLessThanOrEqual(10 + 60 + 11);
  for (const error of errors) expect(error).toMatchObject({ ...REJECTED, message: expect.stringContaining("maxBufferedBytes") });

  cluster.onProduce = () => undefined;
  await cluster.run(producer.flush());
  await cluster.run(Promise.all(records(100).map((record) => producer.send("t", record))));
  expect(await cluster.values("t")).toHaveLength(500 - errors.length);
});

test("a burst of any size waits, and so does a loop beside it that awaits its sends", async () => {
  await using cluster = await FakeCluster.start();
  const producer = await slowProducer(cluster, 500);
  const burst = [producer.sendAll("t", records(100)), ...records(100).map((record) => producer.send("t", record))];
  await cluster.clock.advance(5_000);
  const loop = async (): Promise<void> => {
    for (let count = 0; count < 3; count++) await producer.sendAll("t", records(50));
  };
  await cluster.run(Promise.all([...burst, producer.send("t", RECORD), loop()]));
  expect(await cluster.values("t")).toHaveLength(351);
});

test("a burst of sends waits as a whole, also if an earlier send has waited for long", async () => {
  await using cluster = await FakeCluster.start();
  const producer = await slowProducer(cluster, 5_000);
  const earlier = producer.sendAll("t", records(20));
  await cluster.clock.advance(4_000);
  cluster.onProduce = () => undefined;
  await cluster.run(Promise.all([earlier, ...records(100).map((record) => producer.send("t", record))]));
  expect(await cluster.values("t")).toHaveLength(120);
});

test("a caller with a limit of its own is never rejected", async () => {
  await using cluster = await FakeCluster.start();
  const producer = await slowProducer(cluster, 2_000);
  const sends: Promise<unknown>[] = [];
  for (let count = 0; count < 10; count++) {
    sends.push(producer.sendAll("t", records(12), { alwaysWaits: true }));
    await cluster.clock.advance(700);
  }
  await cluster.run(Promise.all(sends));
  expect(await cluster.values("t")).toHaveLength(120);
});

test("workers that each await more than the buffer holds are never rejected", async () => {
  await using cluster = await FakeCluster.start();
  const producer = await slowProducer(cluster, 500);
  const work = async (): Promise<void> => {
    for (let count = 0; count < 3; count++) await producer.sendAll("t", records(30));
  };
  await cluster.run(Promise.all(Array.from({ length: 5 }, work)));
  expect(await cluster.values("t")).toHaveLength(450);
});
