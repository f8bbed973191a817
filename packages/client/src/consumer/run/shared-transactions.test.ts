import { silentLogger } from "@ottla/runtime";
import { expect, test } from "vitest";
import type { Transaction } from "../../producer/api.ts";
import type { ReceivedRecord } from "../../records.ts";
import { failure } from "../../testing/failure.test.kit.ts";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import { json } from "../../index.ts";
import { topic } from "../../topic/topic.ts";
import { fill, numbers, read } from "../consumer.test.kit.ts";

const PARTITIONS = 4;
/** Partition 0 has 0 to 2, partition 1 has 3 to 5, and so on. */
const ALL = numbers(3 * PARTITIONS);

async function start() {
  const cluster = await FakeCluster.start();
  cluster.addTopic("orders", PARTITIONS);
  cluster.addTopic("payments");
  for (let partition = 0; partition < PARTITIONS; partition++) await fill(cluster, "orders", numbers(3, 3 * partition), { partition });
  const client = cluster.client({ logger: silentLogger });
  return {
    cluster,
    client,
    consumer: (options: { count?: number } = {}) => client.consumer({ group: "g", topics: ["orders"], until: "end", ...options }),
    wait: (ms: number) => new Promise<void>((resolve) => cluster.clock.after(ms, resolve)),
    async payments() {
      const values = await read(cluster, client.consumer({ assign: [{ topic: "payments", offset: "beginning" }], until: "end" }));
      return values.toSorted((one, other) => Number(one) - Number(other));
    },
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  };
}

const pay = ({ value }: ReceivedRecord, tx: Transaction): void => void tx.send("payments", { value });

test("one transaction has the batches of all partitions that are ready, and each callback gets one partition's", async () => {
  await using w = await start();
  const transactions = new Set<Transaction>();
  const batches: string[] = [];
  await w.cluster.run(
    w.consumer().runExactlyOnce({
      eachBatch({ partition, records }, tx) {
        transactions.add(tx);
        batches.push(`${partition}: ${records.map(({ value }) => String(value)).join()}`);
        for (const record of records) pay(record, tx);
      },
    }),
  );
  expect(batches).toEqual(["0: 0,1,2", "1: 3,4,5", "2: 6,7,8", "3: 9,10,11"]);
  expect(transactions.size).toBe(1);
  expect(await w.payments()).toEqual(ALL);
  expect(w.cluster.groups.get("g")?.map(({ offset }) => offset)).toEqual([3, 3, 3, 3]);
});

test("count ends a transaction in the middle of a later partition", async () => {
  await using w = await start();
  await w.cluster.run(w.consumer({ count: 7 }).runExactlyOnce({ eachRecord: pay }));
  expect(await w.payments()).toEqual(numbers(7));
  await w.cluster.run(w.consumer().runExactlyOnce({ eachRecord: pay }));
  expect(await w.payments()).toEqual(ALL);
});

test("a callback that throws ends the run, after the batches before its own are committed", async () => {
  await using w = await start();
  let throws = 0;
  const eachRecord = (record: ReceivedRecord, tx: Transaction): void => {
    pay(record, tx);
    if (String(record.value) === "7") throw new Error(`throw ${++throws}`);
  };
  const consumer = w.consumer();
  expect((await failure(w.cluster, consumer.runExactlyOnce({ eachRecord }))).message).toBe("throw 1");
  expect([throws, await w.payments()]).toEqual([1, numbers(6)]);
  await w.cluster.run(consumer.runExactlyOnce({ eachRecord: pay }));
  expect(await w.payments()).toEqual(ALL);
});

test("a result that cannot be sent ends the run, after the batches of the other partitions are committed", async () => {
  await using w = await start();
  const consumer = w.consumer();
  const running = consumer.runExactlyOnce({
    eachRecord: ({ value }, tx) => tx.send("payments", { value: String(value) === "4" ? Buffer.alloc(16 << 20) : value }),
  });
  expect(await failure(w.cluster, running)).toMatchObject({ error: "MESSAGE_TOO_LARGE" });
  expect(await w.payments()).toEqual(expect.arrayContaining(numbers(3)));
  await w.cluster.run(consumer.runExactlyOnce({ eachRecord: pay }));
  expect(await w.payments()).toEqual(ALL);
});

test("a result that is retried without end holds up only its own partition", async () => {
  await using w = await start();
  const consumer = w.consumer();
  const running = consumer.runExactlyOnce({
    eachRecord: ({ value }, tx) => tx.send("payments", { value, partition: String(value) === "3" ? 99 : 0 }),
  });
  await w.cluster.run(w.wait(5_000));
  await w.cluster.run(Promise.all([consumer.close(), running]));
  expect(await w.payments()).toEqual([...numbers(3), ...numbers(6, 6)]);
});

test("a callback that always seeks back does not keep the other partitions from committing", async () => {
  await using w = await start();
  const consumer = w.consumer({ count: 100 });
  await w.cluster.run(
    consumer.runExactlyOnce({
      async eachBatch({ topic, partition, records }, tx) {
        for (const record of records) pay(record, tx);
        if (partition === 2) await consumer.seek({ topic, partition }, 0);
      },
    }),
  );
  expect(await w.payments()).toEqual([...numbers(6), ...numbers(3, 9)]);
});

test("a seek of a partition whose batch is already in the transaction discards that batch's results", async () => {
  await using w = await start();
  const consumer = w.consumer();
  let hasSought = false;
  await w.cluster.run(
    consumer.runExactlyOnce({
      async eachRecord(record, tx) {
        pay(record, tx);
        if (record.partition !== 2 || hasSought) return;
        hasSought = true;
        await consumer.seek({ topic: "orders", partition: 0 }, 2);
      },
    }),
  );
  expect(await w.payments()).toEqual(ALL.slice(2));
});

test("a later batch may pause its partition and be redelivered in part", async () => {
  await using w = await start();
  const consumer = w.consumer();
  await w.cluster.run(
    consumer.runExactlyOnce({
      eachBatch({ topic, partition, records }, tx) {
        for (const record of records) {
          if (record !== records[0] && String(record.value) === "4") {
            consumer.pause([{ topic, partition }]);
            void w.wait(1_000).then(() => consumer.resume());
            return consumer.redeliver(record);
          }
          pay(record, tx);
        }
      },
    }),
  );
  expect(await w.payments()).toEqual(ALL);
});

test("a record that cannot be decoded in a later partition is skipped once", async () => {
  await using w = await start();
  w.cluster.addTopic("mixed", 3);
  for (const [partition, values] of [["0"], ["{", "1"], ["2"]].entries()) await fill(w.cluster, "mixed", values, { partition });
  const consumer = w.client.consumer({ group: "g", topics: [topic("mixed", json<number>())], until: "end", onDecodeError: "skip" });
  await w.cluster.run(consumer.runExactlyOnce({ eachRecord: ({ value }, tx) => tx.send("payments", { value: String(value) }) }));
  expect(await w.payments()).toEqual(numbers(3));
});

test("after a shared commit without a response, every partition continues at its committed offset", { tags: "slow" }, async () => {
  await using w = await start();
  w.cluster.onCall = (name) => (name === "endTransaction" && w.cluster.clock.monotonicMs() < 125_000 ? "lost" : undefined);
  await w.cluster.run(w.consumer().runExactlyOnce({ eachRecord: pay }));
  expect(await w.payments()).toEqual(ALL);
});

test("slow batches get a transaction each, so that together they do not exceed its timeout", async () => {
  await using w = await start();
  let calls = 0;
  await w.cluster.run(
    w.consumer().runExactlyOnce({
      transactionTimeoutMs: 1_000,
      async eachBatch({ records }, tx) {
        calls++;
        for (const record of records) pay(record, tx);
        await w.wait(600);
      },
    }),
  );
  expect([calls, await w.payments()]).toEqual([PARTITIONS, ALL]);
});
