import type { ProducerOptions } from "@ottla/client";
import { afterEach, beforeEach, expect, test } from "vitest";
import { grpcTest } from "./protocol.test.kit.ts";
import { cluster as startCluster } from "./three-nodes.test.kit.ts";

const MAX_REQUEST_BYTES = 200_000;
/** What is left of a request for its only batch. */
const MAX_BATCH_BYTES = MAX_REQUEST_BYTES - 4_136;

let cluster: Awaited<ReturnType<typeof startCluster>>;

const run = <T>(promise: Promise<T>): Promise<T> => cluster.clock.run(promise);

beforeEach(async () => {
  cluster = await startCluster({ "grpc.max.message.bytes": MAX_REQUEST_BYTES, "message.max.bytes": 100_000 });
});

afterEach(() => cluster[Symbol.asyncDispose]());

async function storedValues(topic: string): Promise<string[]> {
  const values: string[] = [];
  const consumer = cluster.ottla.consumer({ assign: [topic], offsetReset: "earliest", until: "end" });
  await run(consumer.run({ eachRecord: ({ value }) => void values.push(String(value)) }));
  return values;
}

const values = Array.from({ length: 3_000 }, (_, n) => String(n).padStart(1_000, "0"));
const records = values.map((value, n) => ({ key: String(n), value }));

test.each<ProducerOptions>([{}, { acks: 1 }, { transactionalId: "é".repeat(1_000) }])(
  "records for many partitions arrive, and are replicated, when the brokers accept only small requests (%#)",
  async (options) => {
    await run(cluster.ottla.admin().createTopic({ name: "t", partitions: 24, replicationFactor: 3 }));
    const producer = cluster.ottla.producer({ ...options, deliveryTimeoutMs: 5_000 });
    await run(options.transactionalId ? producer.transaction((tx) => tx.sendAll("t", records)) : producer.sendAll("t", records));
    await cluster.clock.advance(1_000);
    expect((await storedValues("t")).toSorted()).toEqual(values);
  },
);

test("records arrive in order when their topic allows larger batches than a request can hold", async () => {
  await run(cluster.ottla.admin().createTopic({ name: "t", partitions: 1, configs: { "max.message.bytes": "1000000" } }));
  await run(cluster.ottla.producer({ deliveryTimeoutMs: 5_000 }).sendAll("t", records));
  expect(await storedValues("t")).toEqual(values);
});

grpcTest("a record that is one byte too large for a request fails at once and alone", async () => {
  await run(cluster.ottla.admin().createTopic({ name: "t", partitions: 1, configs: { "max.message.bytes": "1000000" } }));
  const producer = cluster.ottla.producer();
  const largest = "x".repeat(MAX_BATCH_BYTES - 72); // the batch's header and the record's other fields
  const sends = ["before", `${largest}x`, largest, "after"].map((value) => producer.send("t", { value }));
  const [, tooLarge] = await cluster.clock.run(Promise.allSettled(sends), 5_000);
  expect(tooLarge).toMatchObject({
    reason: { error: "MESSAGE_TOO_LARGE", outcome: "not-appended", message: expect.stringContaining("grpc.max.message.bytes=200000") },
  });
  expect(await storedValues("t")).toEqual(["before", largest, "after"]);
});

test("the error for a record above the client's own limit says where that comes from", async () => {
  await expect(run(cluster.ottla.producer().send("t", { value: new Uint8Array(9 << 20) }))).rejects.toThrow("grpc.max.message.bytes");
});

grpcTest("jobs that finish together are all acknowledged, in several requests", async () => {
  await run(cluster.ottla.admin().createTopic({ name: "t", partitions: 1 }));
  await run(cluster.ottla.producer().sendAll("t", records));
  let calls = 0;
  void cluster.ottla.consumer({ shareGroup: "g", topics: ["t"] }).run({ concurrency: 2_000, eachRecord: () => void calls++ });
  await cluster.clock.advance(40_000); // longer than a lock lasts
  expect(calls).toBe(records.length);
});

grpcTest("a call that is too large fails without breaking other calls", async () => {
  const admin = cluster.ottla.admin();
  await run(admin.createTopic({ name: "t" }));
  const names = Array.from({ length: 1_000 }, (_, n) => String(n).padStart(240, "t"));
  const results = await cluster.clock.run(Promise.allSettled([admin.describeTopics(names), admin.listTopics()]), 5_000);
  expect(results).toMatchObject([{ reason: { error: "MESSAGE_TOO_LARGE" } }, { status: "fulfilled" }]);
});

test("a record whose timestamp the broker rejects fails alone, and thousands of them fail quickly", async () => {
  await run(cluster.ottla.admin().createTopic({ name: "t", partitions: 1, configs: { "message.timestamp.after.max.ms": "1000" } }));
  cluster.slow(5);
  const producer = cluster.ottla.producer({ deliveryTimeoutMs: 10_000 });
  const early = { value: "early", timestamp: cluster.clock.wallMs() + 3_600_000 };
  const rejected = { error: "INVALID_TIMESTAMP", outcome: "not-appended" };
  await expect(run(producer.sendAll("t", [{ value: "a" }, early, { value: "b" }]))).rejects.toMatchObject({
    results: [{ offset: 0 }, rejected, { offset: 1 }],
  });
  const startMs = cluster.clock.monotonicMs();
  await expect(
    run(
      producer.sendAll(
        "t",
        Array.from({ length: 2_000 }, () => early),
      ),
    ),
  ).rejects.toMatchObject(rejected);
  expect(cluster.clock.monotonicMs() - startMs).toBeLessThan(5_000);
});
