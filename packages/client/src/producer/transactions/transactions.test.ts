import { expect, test } from "vitest";
import { read } from "../../consumer/consumer.test.kit.ts";
import { TransactionError } from "../../errors.ts";
import { failure } from "../../testing/failure.test.kit.ts";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import type { ProducerOptions } from "../api.ts";
import type { Producer } from "../producer.ts";

function transactional(cluster: FakeCluster, options: ProducerOptions = {}): Producer {
  return cluster.client().producer({ transactionalId: "payments", ...options });
}

/** What a new reader gets of a topic, up to its end. */
function readAll(
  cluster: FakeCluster,
  topic = "t",
  isolation: "read_committed" | "read_uncommitted" = "read_committed",
): Promise<string[]> {
  const assign = [{ topic, offset: "beginning" as const }];
  return read(cluster, cluster.client().consumer({ assign, until: "end", isolation }));
}

test("a transaction is committed in all partitions once its callback has returned", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t", 3);
  const producer = transactional(cluster);
  for (const round of ["a", "b", "c"]) {
    const result = await cluster.run(
      producer.transaction(async (tx) => {
        void tx.send("t", { value: `${round}0`, partition: 0 });
        const { partition } = await tx.send("t", { value: `${round}1`, partition: 1 });
        void tx.sendAll("t", [{ value: `${round}2`, partition: 0 }]);
        return [partition, cluster.partition("t").stableOffset];
      }),
    );
    // Each round has left two records and the end of its transaction there.
    expect(result).toEqual([1, 3 * "abc".indexOf(round)]);
  }
  expect((await readAll(cluster)).toSorted()).toEqual(["a0", "a1", "a2", "b0", "b1", "b2", "c0", "c1", "c2"]);
});

test("a transaction is aborted if the callback throws or one record fails, and the next one begins cleanly", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t", 2);
  const producer = transactional(cluster);
  const thrown = producer.transaction(async (tx) => {
    await tx.send("t", { value: "no", partition: 0 });
    throw new Error("no money");
  });
  expect((await failure(cluster, thrown)).message).toBe("no money");
  cluster.onProduce = (_, request) => (request === 2 ? { kind: "error", error: "INVALID_TIMESTAMP" } : undefined);
  const refused = producer.transaction(async (tx) => {
    await tx.send("t", { value: "no", partition: 0 });
    void tx.send("t", { value: "bad", partition: 1 });
  });
  expect((await failure(cluster, refused)).message).toContain(
    "Cannot deliver a record to t-1: broker 1 (broker1:9093): as scripted. Its transaction is aborted",
  );
  await cluster.run(producer.transaction((tx) => void tx.send("t", { value: "yes", partition: 1 })));
  expect(await readAll(cluster)).toEqual(["yes"]);
  expect(await readAll(cluster, "t", "read_uncommitted")).toHaveLength(3);
});

test("a producer has one transaction at a time, and none within another", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const producer = transactional(cluster, { deliveryTimeoutMs: 5_000 });
  const events: string[] = [];
  const both = ["a", "b"].map((name) =>
    producer.transaction(async (tx) => {
      events.push(`+${name}`);
      await tx.send("t", { value: name });
      events.push(`-${name}`);
    }),
  );
  await cluster.run(Promise.all(both));
  expect(events).toEqual(["+a", "-a", "+b", "-b"]);
  const nested = producer.transaction(() => producer.transaction(() => {}));
  expect((await failure(cluster, nested)).message).toContain("another transaction of this producer has been open for 5000 ms");
  await cluster.run(producer.transaction((tx) => void tx.send("t", { value: "c" })));
  expect(await readAll(cluster)).toEqual(["a", "b", "c"]);
});

test("a producer is fenced when another instance uses its transactional id, and stays closed", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const [zombie, successor] = [transactional(cluster), transactional(cluster)];
  const late = zombie.transaction(async (tx) => {
    await tx.send("t", { value: "zombie" });
    await successor.transaction((other) => void other.send("t", { value: "successor" }));
    await tx.send("t", { value: "zombie" });
  });
  const error = await failure(cluster, late);
  expect(error).toBeInstanceOf(TransactionError);
  expect(error).toMatchObject({ error: "PRODUCER_FENCED", outcome: "aborted" });
  expect(error.message).toContain('another instance has started with transactionalId "payments"');
  expect(
    await failure(
      cluster,
      zombie.transaction(() => {}),
    ),
  ).toBe(error);
  await cluster.run(successor.transaction((tx) => void tx.send("t", { value: "goes on" })));
  expect(await readAll(cluster)).toEqual(["successor", "goes on"]);
});

test.each(["before a record", "before the commit"])("a transaction that times out %s fails with an error that says so", async (when) => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const producer = transactional(cluster, { transactionTimeoutMs: 1_000 });
  const slow = producer.transaction(async (tx) => {
    await tx.send("t", { value: "slow" });
    await new Promise<void>((resolve) => cluster.clock.after(2_000, resolve));
    if (when === "before a record") await tx.send("t", { value: "late" });
  });
  const error = await failure(cluster, slow);
  expect(error).toMatchObject({ name: "TransactionError", error: "TRANSACTION_ABORTABLE", outcome: "aborted" });
  expect(error.message).toContain("open for longer than 1000 ms (transactionTimeoutMs)");
  await cluster.run(producer.transaction((tx) => void tx.send("t", { value: "again" })));
  expect(await readAll(cluster)).toEqual(["again"]);
});

test("a commit without a response has an unknown outcome, which the next transaction resolves", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const producer = transactional(cluster, { deliveryTimeoutMs: 5_000 });
  await cluster.run(producer.transaction((tx) => void tx.send("t", { value: "a" })));
  cluster.onCall = (name) => (name === "endTransaction" ? "silent" : undefined);
  const error = await failure(
    cluster,
    producer.transaction((tx) => void tx.send("t", { value: "b" })),
  );
  expect(error).toMatchObject({ name: "TransactionError", outcome: "unknown" });
  cluster.onCall = () => undefined;
  await cluster.run(producer.transaction((tx) => void tx.send("t", { value: "c" })));
  expect(await readAll(cluster)).toEqual(["a", "c"]);
});

test("an empty transaction sends nothing to the cluster", async () => {
  await using cluster = await FakeCluster.start();
  const producer = transactional(cluster);
  expect(await cluster.run(producer.transaction(() => 7))).toBe(7);
  expect(await cluster.run(producer.transaction((tx) => tx.sendAll("t", [])))).toEqual([]);
  expect(cluster.calls.filter((name) => name.includes("ransaction"))).toEqual([]);
});

test("a transactional producer rejects sends outside a transaction, and a transaction requires a transactionalId", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const producer = transactional(cluster);
  expect((await failure(cluster, producer.send("t", { value: "x" }))).message).toContain("use producer.transaction((tx) => tx.send(…))");
  expect((await failure(cluster, producer.sendAll("t", [{ value: "x" }]))).message).toContain("outside of a transaction");
  expect(
    (
      await failure(
        cluster,
        cluster
          .client()
          .producer()
          .transaction(() => {}),
      )
    ).message,
  ).toContain("this producer has no transactionalId");
  let escaped: Promise<unknown> = Promise.resolve();
  await cluster.run(
    producer.transaction((tx) => {
      escaped = new Promise<void>((resolve) => cluster.clock.after(100, resolve)).then(() => tx.send("t", { value: "late" }));
    }),
  );
  expect(await failure(cluster, escaped)).toMatchObject({ name: "ClosedError" });
  const client = cluster.client();
  expect(() => client.producer({ transactionalId: "" })).toThrow(
    expect.objectContaining({ name: "OptionError", option: "transactionalId" }),
  );
  expect(() => client.producer({ transactionalId: "a", acks: 1 })).toThrow(
    expect.objectContaining({ name: "OptionError", option: "acks" }),
  );
  expect(() => client.producer({ transactionTimeoutMs: 1_000 })).toThrow(
    expect.objectContaining({ name: "OptionError", option: "transactionTimeoutMs" }),
  );
});

test("a signal aborts the transaction; closing the producer waits for it", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const producer = transactional(cluster);
  const stop = new AbortController();
  const stopped = producer.transaction(
    async (tx) => {
      await tx.send("t", { value: "stopped" });
      stop.abort(new Error("enough"));
    },
    { signal: stop.signal },
  );
  expect((await failure(cluster, stopped)).message).toBe("enough");
  const last = producer.transaction(async (tx) => {
    await new Promise<void>((resolve) => cluster.clock.after(1_000, resolve));
    await tx.send("t", { value: "last" });
  });
  await cluster.run(new Promise<void>((resolve) => cluster.clock.after(100, resolve)));
  const next = producer.transaction(() => {}).catch(String);
  await cluster.run(producer.close());
  await last;
  expect(await next).toBe("ClosedError: Cannot begin a transaction: this producer is closed");
  expect(await readAll(cluster)).toEqual(["last"]);
});
