import { silentLogger } from "@ottla/runtime";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { Ottla } from "../../ottla.ts";
import type { ReceivedRecord } from "../../records.ts";
import { failure } from "../../testing/failure.test.kit.ts";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import type { GroupConsumerOptions } from "../options.ts";
import type { Transaction } from "../../producer/api.ts";
import type { Consumer } from "../consumer.ts";
import { fill, numbers, read } from "../consumer.test.kit.ts";

const wait = (cluster: FakeCluster, ms: number) => new Promise<void>((resolve) => cluster.clock.after(ms, resolve));

function consumerOf(client: Ottla, options: Partial<GroupConsumerOptions> = {}): Consumer<ReceivedRecord> {
  return client.consumer({ group: "g", topics: ["orders"], ...options });
}

async function payments(cluster: FakeCluster): Promise<string[]> {
  const assign = [{ topic: "payments", offset: "beginning" as const }];
  return await read(cluster, cluster.client().consumer({ assign, until: "end" }));
}

test("results and offsets are committed together; after an error the next run begins at the committed offset", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("orders");
  cluster.addTopic("payments");
  await fill(cluster, "orders", numbers(10));
  const consumer = consumerOf(cluster.client(), { until: "end" });
  let broken = true;
  const eachRecord = async ({ value }: ReceivedRecord, tx: { send: (topic: string, record: { value: string }) => Promise<unknown> }) => {
    void tx.send("payments", { value: String(value) });
    await wait(cluster, 30);
    if (broken && String(value) === "7") throw new Error("no money");
  };
  expect((await failure(cluster, consumer.runExactlyOnce({ eachRecord }))).message).toBe("no money");
  const committed = cluster.groups.get("g")?.[0]?.offset ?? 0;
  expect(await payments(cluster)).toEqual(numbers(committed));
  expect(committed).toBeGreaterThan(3);
  broken = false;
  await cluster.run(consumer.runExactlyOnce({ eachRecord }));
  expect(await payments(cluster)).toEqual(numbers(10));
  expect((await cluster.run(consumer.lag())).total).toBe(0);
});

test("runExactlyOnce accepts eachBatch, and callbacks that return the promise of their send", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("orders");
  cluster.addTopic("payments");
  await fill(cluster, "orders", numbers(10));
  const first = cluster.client().consumer({ group: "g", assign: ["orders"], offsetReset: "earliest", until: "end", count: 4 });
  await cluster.run(first.runExactlyOnce({ eachRecord: ({ value }, tx) => tx.send("payments", { value }) }));
  await cluster.run(first.close());
  const second = cluster.client().consumer({ group: "g", assign: ["orders"], until: "end" });
  await cluster.run(
    second.runExactlyOnce({
      eachBatch: ({ records }, tx) =>
        tx.sendAll(
          "payments",
          records.map(({ value }) => ({ value })),
        ),
    }),
  );
  expect(await payments(cluster)).toEqual(numbers(10));
});

test("options with which records could be processed twice are refused", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("orders");
  await fill(cluster, "orders", ["a"]);
  const client = cluster.client();
  const nothing = { eachRecord: () => {} };
  expect((await failure(cluster, client.consumer({ assign: ["orders"] }).runExactlyOnce(nothing))).message).toContain("has no group");
  const dirty = consumerOf(client, { isolation: "read_uncommitted" });
  expect((await failure(cluster, dirty.runExactlyOnce(nothing))).message).toContain('isolation: "read_uncommitted"');
  const consumer = consumerOf(client);
  const parallel = { ...nothing, concurrency: 4 };
  expect(await failure(cluster, consumer.runExactlyOnce(parallel))).toMatchObject({ name: "OptionError", option: "concurrency" });
  expect(await failure(cluster, consumer.runExactlyOnce({}))).toMatchObject({ name: "OptionError", option: "eachRecord" });
  const committing = consumer.runExactlyOnce({ eachRecord: () => consumer.commit() });
  expect(await failure(cluster, committing)).toMatchObject({ name: "OptionError", option: "offsets" });
});

test("runExactlyOnce fails if no broker responds in time, and ends immediately if the client closes while it waits", async () => {
  await using cluster = await FakeCluster.start();
  const options = { bootstrap: "nowhere:9093", requestTimeoutMs: 10_000, logger: silentLogger };
  const nothing = { eachRecord: () => {} };
  expect((await failure(cluster, consumerOf(cluster.client(options)).runExactlyOnce(nothing))).message).toMatch(
    /^No broker can be reached within 10000 ms: Cannot connect to nowhere:9093/,
  );
  const startedMs = cluster.clock.monotonicMs();
  const client = cluster.client(options);
  const running = consumerOf(client).runExactlyOnce(nothing);
  await cluster.run(Promise.all([client.close(), running]));
  expect(cluster.clock.monotonicMs() - startedMs).toBeLessThan(1_000);
});

test("a second program that assigns itself the same partitions takes over, and each result is there once", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("orders");
  cluster.addTopic("payments");
  await fill(cluster, "orders", ["a", "b"]);
  const options = { group: "g", assign: ["orders"], offsetReset: "earliest", until: "end" } as const;
  const pay = (record: { value: Buffer | null }, tx: Transaction): void => void tx.send("payments", { value: record.value });
  const first = cluster.client().consumer(options);
  const running = first.runExactlyOnce({
    async eachRecord(record, tx) {
      pay(record, tx);
      await cluster.client().consumer(options).runExactlyOnce({ eachRecord: pay });
    },
  });
  expect(await failure(cluster, running)).toMatchObject({ error: "PRODUCER_FENCED" });
  expect(await payments(cluster)).toEqual(["a", "b"]);
});

test("a program with assign that was fenced does not undo the commits of its successor when it closes", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("orders");
  await fill(cluster, "orders", ["a", "b"]);
  const options = { group: "g", assign: ["orders"], offsetReset: "earliest", until: "end" } as const;
  const takeOver = () =>
    cluster
      .client()
      .consumer(options)
      .runExactlyOnce({ eachRecord() {} });
  const first = cluster.client().consumer(options);
  expect(await failure(cluster, first.runExactlyOnce({ eachRecord: takeOver }))).toMatchObject({ error: "PRODUCER_FENCED" });
  await cluster.run(first.close());
  expect(cluster.groups.get("g")).toMatchObject([{ offset: 2 }]);
});

test("a process with the instanceId of a killed process takes over without waiting for the old session to expire", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("orders");
  cluster.addTopic("payments");
  await fill(cluster, "orders", numbers(10));
  const errors: string[] = [];
  const eachRecord = ({ value }: ReceivedRecord, tx: Transaction): void => void tx.send("payments", { value });
  consumerOf(cluster.client(), { instanceId: "a" })
    .runExactlyOnce({ eachRecord })
    .catch(() => {});
  await cluster.run(wait(cluster, 1_000));
  const [killed] = cluster.membership.memberIds("g");
  cluster.membership.onHeartbeat = ({ memberId }) => (memberId === killed ? "COORDINATOR_NOT_AVAILABLE" : undefined);
  const client = cluster.client({ logger: { ...silentLogger, error: (_, message) => void errors.push(message) } });
  const startedMs = cluster.clock.monotonicMs();
  const running = consumerOf(client, { instanceId: "a", count: 5 }).runExactlyOnce({ eachRecord });
  await cluster.run(wait(cluster, 500));
  await fill(cluster, "orders", numbers(5, 10));
  await cluster.run(running);
  expect(cluster.clock.monotonicMs() - startedMs).toBeLessThan(2_000);
  expect(errors).toEqual([]);
  expect(await payments(cluster)).toEqual(numbers(15));
});

test("a record that takes too long is attempted three times, and then runExactlyOnce fails", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("orders");
  cluster.addTopic("payments");
  await fill(cluster, "orders", ["a"]);
  let calls = 0;
  const running = consumerOf(cluster.client({ logger: silentLogger })).runExactlyOnce({
    transactionTimeoutMs: 1_000,
    eachRecord: async (_, tx) => {
      calls++;
      await tx.send("payments", { value: "a" });
      await wait(cluster, 2_000);
    },
  });
  expect(await failure(cluster, running)).toMatchObject({ error: "TRANSACTION_ABORTABLE", outcome: "aborted" });
  expect([calls, await payments(cluster)]).toEqual([3, []]);
});

test.each(["lost", "silent"] as const)(
  "after a commit without a response (%s), runExactlyOnce continues and writes each result once",
  { tags: "slow" },
  async (fault) => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("orders");
    cluster.addTopic("payments");
    await fill(cluster, "orders", numbers(10));
    const consumer = consumerOf(cluster.client({ logger: silentLogger }));
    cluster.onCall = (name) => (name === "endTransaction" && cluster.clock.monotonicMs() < 125_000 ? fault : undefined);
    const running = consumer.runExactlyOnce({ eachRecord: ({ value }, tx) => tx.send("payments", { value }) });
    await cluster.run(wait(cluster, 140_000));
    await fill(cluster, "orders", numbers(5, 10));
    await cluster.run(wait(cluster, 1_000));
    await cluster.run(Promise.all([consumer.close(), running]));
    expect(await payments(cluster)).toEqual(numbers(15));
  },
);

test.each(["topics", "assign"])(
  "if a run with %s ends before it knows that its last transaction is committed, the next run does not repeat that transaction",
  { tags: "slow" },
  async (source) => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("orders");
    cluster.addTopic("payments");
    await fill(cluster, "orders", numbers(3));
    const client = cluster.client({ logger: silentLogger });
    const options = { group: "g", offsetReset: "earliest", until: "end" } as const;
    const consumer = source === "topics" ? consumerOf(client, options) : client.consumer({ ...options, assign: ["orders"] });
    const stop = new AbortController();
    const eachRecord = ({ value }: ReceivedRecord, tx: Transaction): void => {
      void tx.send("payments", { value });
      stop.abort();
    };
    cluster.onCall = (name) => (name === "endTransaction" ? "lost" : undefined);
    await cluster.run(consumer.runExactlyOnce({ eachRecord, signal: stop.signal }));
    cluster.onCall = () => undefined;
    await cluster.run(consumer.runExactlyOnce({ eachRecord }));
    expect(await payments(cluster)).toEqual(numbers(3));
  },
);

test("each result is written once while members join, leave and are expelled, and brokers fail", { tags: "slow" }, async () => {
  const fault = fc.constantFrom("none", "none", "lost", "silent", "NOT_CONTROLLER", "expel", "join", "leave", "break");
  await fc.assert(
    fc.property(fc.integer(), fc.array(fault, { minLength: 10, maxLength: 30 }), async (seed, faults) => {
      await using cluster = await FakeCluster.start({ brokers: 2, seed });
      cluster.addTopic("orders", 3);
      cluster.addTopic("payments", 2);
      const values = numbers(90);
      for (const partition of [0, 1, 2]) await fill(cluster, "orders", values.slice(30 * partition, 30 * (partition + 1)), { partition });
      const members: { consumer: Consumer<ReceivedRecord>; running: Promise<void> }[] = [];
      const join = (): void => {
        const consumer = consumerOf(cluster.client({ logger: silentLogger }), { maxPartitionBytes: 1 });
        const running = consumer.runExactlyOnce({
          eachRecord: async ({ value }, tx) => {
            void tx.send("payments", { value, key: value });
            await wait(cluster, 20);
          },
        });
        members.push({ consumer, running });
      };
      join();
      for (const each of faults) {
        const [oldest] = cluster.membership.memberIds("g");
        let left = each === "lost" || each === "silent" || each === "NOT_CONTROLLER" ? 2 : 0;
        cluster.onCall = (name) => (name === "endTransaction" && left-- > 0 ? (each as "lost") : undefined);
        if (each === "join" && members.length < 4) join();
        if (each === "expel" && oldest !== undefined) cluster.membership.expel("g", oldest);
        if (each === "break") cluster.brokers.get(1)?.breakStreams();
        if (each === "leave" && members.length > 1) await cluster.run(members.shift()?.consumer.close() ?? Promise.resolve());
        await cluster.run(wait(cluster, 70));
      }
      cluster.onCall = () => undefined;
      const isDone = (): boolean => (cluster.groups.get("g") ?? []).filter(({ offset }) => offset === 30).length === 3;
      for (let tries = 0; tries < 300 && !isDone(); tries++) await cluster.run(wait(cluster, 500));
      await cluster.run(Promise.all(members.flatMap(({ consumer, running }) => [consumer.close(), running])));
      const results = await payments(cluster);
      expect(results.toSorted((one, other) => Number(one) - Number(other))).toEqual(values);
    }),
    { numRuns: 10 },
  );
});
