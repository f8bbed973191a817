import { silentLogger } from "@ottla/runtime";
import { describe, expect, test } from "vitest";
import type { ConsumerBatch, ReceivedRecord } from "../../records.ts";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import { json } from "../../topic/codec.ts";
import { topic } from "../../topic/topic.ts";
import type { BatchOptions } from "../api.ts";
import { fill, numbers } from "../consumer.test.kit.ts";
import type { Consumer } from "../consumer.ts";
import { committed, member } from "../group/group.test.kit.ts";
import type { GroupConsumerOptions } from "../options.ts";

const HOUR_MS = 3_600_000;
const FIRST = { topic: "t", partition: 0 };

interface Options {
  readonly batch: BatchOptions;
  readonly signal: AbortSignal;
  readonly eachBatch: (batch: ConsumerBatch<ReceivedRecord>) => void;
}
type Start = (consumer: Consumer<ReceivedRecord>, options: Options) => Promise<void>;

const kinds: [string, Start][] = [
  ["run", (consumer, options) => consumer.run(options)],
  ["run with concurrency", (consumer, options) => consumer.run({ ...options, concurrency: 3 })],
  ["runExactlyOnce", (consumer, options) => consumer.runExactlyOnce({ ...options, transactionTimeoutMs: 5_000 })],
];

describe.each(kinds)("%s with the option batch", (_, start) => {
  function load(cluster: FakeCluster, batch: BatchOptions, options: Partial<GroupConsumerOptions> = {}) {
    const problems: string[] = [];
    const note = (_fields: object, text: string): void => void problems.push(text);
    const client = cluster.client({ logger: { ...silentLogger, warn: note, error: note } });
    const consumer = client.consumer({ group: "g", topics: ["t"], ...options });
    const sizes: number[] = [];
    const values: string[] = [];
    const stop = new AbortController();
    const eachBatch: Options["eachBatch"] = ({ records }) => {
      sizes.push(records.length);
      values.push(...records.map(({ value }) => String(value)));
    };
    return { client, consumer, sizes, values, problems, stop, running: start(consumer, { batch, eachBatch, signal: stop.signal }) };
  }

  test.each([{ until: "end" }, { count: 2_500 }] as const)(
    "a backlog comes in full batches, and the rest without a wait (%o)",
    async (end) => {
      await using cluster = await FakeCluster.start();
      cluster.addTopic("t");
      await fill(cluster, "t", numbers(2_500));
      const { sizes, values, running } = load(cluster, { records: 1_001, waitMs: HOUR_MS }, { ...end, maxPartitionBytes: 1_000 });
      await cluster.run(running, 30_000);
      expect(sizes).toEqual([1_001, 1_001, 498]);
      expect(values).toEqual(numbers(2_500));
    },
  );

  test("when several partitions together have the records that count allows, they come without a wait", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 3);
    for (const partition of [0, 1, 2]) await fill(cluster, "t", numbers(5), { partition });
    const { sizes, running } = load(cluster, { records: 100, waitMs: HOUR_MS }, { count: 15 });
    await cluster.run(running, 30_000);
    expect(sizes).toEqual([5, 5, 5]);
  });

  test("slow records come together after waitMs, and the wait is not committed, not a stall and not part of a transaction", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    const { consumer, sizes, problems } = load(cluster, { records: 100, waitMs: 50_000 });
    for (const value of numbers(3)) {
      await fill(cluster, "t", [value]);
      await cluster.clock.advance(15_000);
    }
    expect([sizes, consumer.stalls(), committed(cluster).filter((offset) => offset > 0)]).toEqual([[], [], []]);
    await cluster.clock.advance(7_000);
    expect([sizes, problems]).toEqual([[3], []]);
  });

  test.each(["consumer.close", "ottla.close", "signal"])("%s delivers the waiting records, which are then committed", async (how) => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 2);
    for (const partition of [0, 1]) await fill(cluster, "t", numbers(5), { partition });
    const { client, consumer, sizes, stop, running, problems } = load(cluster, { records: 100, waitMs: HOUR_MS });
    await cluster.clock.advance(3_000);
    if (how === "signal") stop.abort();
    else void (how === "ottla.close" ? client : consumer).close();
    await cluster.run(running, 3_000);
    if (how === "signal") await cluster.run(consumer.close());
    expect([sizes, committed(cluster), problems]).toEqual([[5, 5], [5, 5], []]);
  });

  test("a rebalance delivers the waiting records of the partition that moves, and of no other", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 2);
    for (const partition of [0, 1]) await fill(cluster, "t", numbers(5), { partition });
    const { sizes, problems } = load(cluster, { records: 100, waitMs: HOUR_MS });
    await cluster.clock.advance(3_000);
    const other = member(cluster);
    await cluster.clock.advance(8_000);
    expect([sizes, other.events.length, other.processed, problems]).toEqual([[5], 1, [], []]);
  });

  test("when the waiting records fill prefetchBytes, smaller batches are delivered and reading continues", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t", 8);
    const large = numbers(20).map((value) => value.padEnd(1_000));
    for (let partition = 0; partition < 8; partition++) await fill(cluster, "t", large, { partition });
    const { values, sizes } = load(cluster, { records: 1_000, waitMs: HOUR_MS }, { prefetchBytes: 10_000 });
    await cluster.clock.advance(10_000);
    expect(values.length).toBeGreaterThan(150);
    expect(Math.max(...sizes)).toBeLessThan(20);
  });

  test("a paused partition keeps its waiting records, and a seek discards them", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    await fill(cluster, "t", numbers(5));
    const { consumer, values } = load(cluster, { records: 100, waitMs: 5_000 });
    await cluster.clock.advance(2_000);
    await cluster.run(consumer.seek(FIRST, 2));
    await cluster.clock.advance(2_000);
    consumer.pause([FIRST]);
    await cluster.clock.advance(10_000);
    expect(values).toEqual([]);
    consumer.resume([FIRST]);
    await cluster.clock.advance(500);
    expect(values).toEqual(numbers(3, 2));
  });

  test("a value at a limit is accepted, and one beyond it is rejected with its name", async () => {
    await using cluster = await FakeCluster.start();
    cluster.addTopic("t");
    const run = (batch: unknown) => load(cluster, batch as BatchOptions, { until: "end" }).running;
    await cluster.run(run({ records: 1, waitMs: 0 }));
    await cluster.run(run({ records: 1_000_000, waitMs: HOUR_MS }));
    for (const records of [0, 1_000_001, 1.5, undefined]) await expect(run({ records, waitMs: 0 })).rejects.toThrow(/records/);
    for (const waitMs of [-1, HOUR_MS + 1, undefined]) await expect(run({ records: 1, waitMs })).rejects.toThrow(/waitMs/);
    await expect(run(100)).rejects.toThrow("it must be an object");
    await expect(run({ records: 1, waitMs: 1, bytes: 1 })).rejects.toThrow("bytes");
  });
});

test("the option batch is rejected with eachRecord", async () => {
  await using cluster = await FakeCluster.start();
  const consumer = cluster.client().consumer({ group: "g", topics: ["t"] });
  const options = { batch: { records: 1, waitMs: 1 }, eachRecord: () => {} };
  await expect(consumer.run(options)).rejects.toThrow("use eachBatch");
  await expect(consumer.runExactlyOnce(options)).rejects.toThrow("use eachBatch");
});

test.each([1, 2])("a record that cannot be decoded splits its batch, whose rest does not wait again (%i attempts)", async (attempts) => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  await fill(cluster, "t", ["1", "2", "{", "4", "5"]);
  const consumer = cluster.client({ logger: silentLogger }).consumer({ group: "g", topics: [topic("t", json())], onDecodeError: "skip" });
  const batches: unknown[][] = [];
  void consumer.run({
    batch: { records: 5, waitMs: HOUR_MS },
    retry: { attempts },
    eachBatch: ({ records }) => void batches.push(records.map(({ value }) => value)),
  });
  await cluster.clock.advance(3_000);
  expect(batches).toEqual([
    [1, 2],
    [4, 5],
  ]);
});

test("a retry gets the whole batch again, and a callback may await close while other batches are filling", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t", 2);
  await fill(cluster, "t", numbers(10));
  await fill(cluster, "t", numbers(3), { partition: 1 });
  const consumer = cluster.client({ logger: silentLogger }).consumer({ group: "g", topics: ["t"] });
  const sizes: number[] = [];
  const running = consumer.run({
    batch: { records: 10, waitMs: HOUR_MS },
    retry: { attempts: 2 },
    async eachBatch({ records }) {
      if (sizes.push(records.length) === 1) throw new Error("not yet");
      await consumer.close();
    },
  });
  await cluster.run(running, 5_000);
  expect([sizes, committed(cluster)]).toEqual([
    [10, 10, 3],
    [10, 3],
  ]);
});
