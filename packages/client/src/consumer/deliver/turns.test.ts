import { encodeBatch } from "@ottla/protocol";
import { delay } from "@ottla/runtime";
import { expect, test } from "vitest";
import type { ConsumerBatch, ConsumerRecord } from "../../records.ts";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import type { Consumer } from "../consumer.ts";
import { fill, numbers } from "../consumer.test.kit.ts";

type Callback = (record: ConsumerRecord) => Promise<void>;

const ALL = { assign: ["t"], offsetReset: "earliest" } as const;
const READERS: Record<string, (consumer: Consumer<ConsumerRecord>, eachRecord: Callback) => Promise<void>> = {
  run: (consumer, eachRecord) => consumer.run({ eachRecord }),
  "run with retries": (consumer, eachRecord) => consumer.run({ eachRecord, retry: { attempts: 2 } }),
  "run with concurrency": (consumer, eachRecord) => consumer.run({ eachRecord, concurrency: 2 }),
  runExactlyOnce: (consumer, eachRecord) => consumer.runExactlyOnce({ eachRecord }),
  async loop(consumer, eachRecord) {
    for await (const record of consumer) await eachRecord(record);
  },
};

test.each(Object.entries(READERS))("a slow %s reads all partitions in turn, and each record once", async (_, read) => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t", 3);
  for (const partition of [0, 1, 2]) await fill(cluster, "t", numbers(40), { partition });
  const seen: ConsumerRecord[] = [];
  const consumer = cluster.client().consumer({ ...ALL, group: "g", until: "end" });
  await cluster.run(read(consumer, (record) => delay(cluster.clock, 100).then(() => void seen.push(record))));
  expect(new Set(seen.slice(0, 30).map(({ partition }) => partition)).size).toBe(3);
  for (const number of [0, 1, 2])
    expect(seen.filter(({ partition }) => partition === number).map(({ value }) => String(value))).toEqual(numbers(40));
});

test("partitions whose backlogs fill the buffer do not starve a quiet partition, and are read completely", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t", 4);
  for (const partition of [0, 1, 2]) await fill(cluster, "t", numbers(300), { partition, batchBytes: 1_000 });
  const seen: string[][] = [[], [], [], []];
  const consumer = cluster.client().consumer({ ...ALL, prefetchBytes: 2_000, maxPartitionBytes: 1_000, maxWaitMs: 500, count: 901 });
  const running = consumer.run({
    async eachRecord({ partition, value }) {
      seen[partition]?.push(String(value));
      if (seen[3]?.length === 0) await delay(cluster.clock, 500);
    },
  });
  await cluster.clock.advance(5_000);
  await fill(cluster, "t", ["quiet"], { partition: 3 });
  await cluster.clock.advance(5_000);
  expect(seen[3]).toEqual(["quiet"]);
  await cluster.run(running);
  expect(seen.slice(0, 3)).toEqual([numbers(300), numbers(300), numbers(300)]);
});

test.each([
  ["a batch that is decoded in parts does not keep the turn", { count: 21_000, bytes: 0, begun: 3 }],
  ["turns keep a limited size of decoded records", { count: 40, bytes: 1 << 20, begun: 2 }],
])("%s", { tags: "slow" }, async (_, { count, bytes, begun }) => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t", 3);
  const record = { key: null, value: new Uint8Array(bytes), timestamp: 1, headers: [] };
  const batch = await encodeBatch(
    Array.from({ length: count }, () => record),
    { codec: "gzip", codecs: cluster.host.codecs },
  );
  for (const partition of [0, 1, 2]) cluster.partition("t", partition).append(batch.slice());
  const seen = new Set<number>();
  const eachRecord: Callback = ({ partition }) => delay(cluster.clock, 1_000).then(() => void seen.add(partition));
  await cluster.run(
    cluster
      .client()
      .consumer({ ...ALL, count: 10 })
      .run({ eachRecord }),
  );
  expect(seen.size).toBe(begun);
});

test.each([
  ["pause", 0],
  ["pause", 9_000],
  ["redeliver", 0],
] as const)("partitions left by %s keep a limited size of decoded records (%i headers)", { tags: "slow" }, async (how, headerCount) => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t", 4);
  const small = { key: null, value: null, timestamp: 1, headers: [] };
  const headers = Array.from({ length: headerCount }, () => ({ key: "", value: null }));
  const large = { ...small, value: new Uint8Array(6 << 20), headers };
  for (const records of [[small], [small, small], [large, large, large, large], [small]]) {
    const batch = await encodeBatch(records, { codec: "gzip", codecs: cluster.host.codecs });
    for (const partition of [0, 1, 2, 3]) cluster.partition("t", partition).append(batch.slice());
  }
  const consumer = cluster.client().consumer({ ...ALL, group: "g", until: "end" });
  const { partitions } = consumer.parts;
  const seen: number[][] = [[], [], [], []];
  let mostWaiting = 0;
  const onRecord = ({ partition, offset }: ConsumerRecord): void => {
    seen[partition]?.push(offset);
    mostWaiting = Math.max(mostWaiting, partitions.all.filter(({ undelivered }) => undelivered !== null).length);
  };
  const pausing = (record: ConsumerRecord): void => {
    onRecord(record);
    consumer.pause([record]);
    if (partitions.all.every(({ paused, finished }) => paused || finished)) consumer.resume();
  };
  const redelivering = ({ records: [first, second] }: ConsumerBatch<ConsumerRecord>): void => {
    if (first !== undefined) onRecord(first);
    if (second !== undefined) consumer.redeliver(second);
  };
  await cluster.run(consumer.run(how === "pause" ? { eachRecord: pausing } : { eachBatch: redelivering }));
  expect(seen).toEqual(Array.from({ length: 4 }, () => [0, 1, 2, 3, 4, 5, 6, 7]));
  expect(mostWaiting).toBe(2);
});

test("a run with concurrency queues only part of a large batch at a time", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t", 1);
  await fill(cluster, "t", numbers(1_200));
  const consumer = cluster.client().consumer({ ...ALL, group: "g", until: "end" });
  const seen: string[] = [];
  const waiting: (number | undefined)[] = [];
  const eachRecord = ({ value }: ConsumerRecord): void => {
    seen.push(String(value));
    waiting.push(consumer.parts.partitions.all[0]?.undelivered?.index);
  };
  await cluster.run(consumer.run({ eachRecord, concurrency: 2 }));
  expect([seen, waiting[0]]).toEqual([numbers(1_200), 500]);
});
