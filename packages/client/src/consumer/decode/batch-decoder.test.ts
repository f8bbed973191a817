import { encodeBatch, MAX_DECODED_HEADERS, type RecordToEncode } from "@ottla/protocol";
import { expect, test } from "vitest";
import type { ConsumerRecord } from "../../records.ts";
import { failure } from "../../testing/failure.test.kit.ts";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";

const HEADER = { key: "", value: null };
const recordWith = (headerCount: number, value: Uint8Array | null = null): RecordToEncode => ({
  key: null,
  value,
  timestamp: 1,
  headers: Array.from({ length: headerCount }, () => HEADER),
});
const offsetsUntil = (count: number): number[] => Array.from({ length: count }, (_, offset) => offset);

/** A cluster whose topic "t" has these compressed batches in each partition. */
async function clusterWith(batches: readonly RecordToEncode[][], partitions = 1): Promise<FakeCluster> {
  const cluster = await FakeCluster.start();
  cluster.addTopic("t", partitions);
  for (const records of batches) {
    const batch = await encodeBatch(records, { codec: "gzip", codecs: cluster.host.codecs });
    for (let partition = 0; partition < partitions; partition++) cluster.partition("t", partition).append(batch.slice());
  }
  return cluster;
}

const ALL = { assign: ["t"], offsetReset: "earliest", until: "end" } as const;

test.each([
  ["very many records", [Array.from({ length: 45_000 }, () => recordWith(0))], [20_000, 20_000, 5000]],
  ["very many headers", [Array.from({ length: 5 }, () => recordWith(9000))], [2, 2, 1]],
  ["large values", Array.from({ length: 5 }, () => [recordWith(0, new Uint8Array(3 << 20))]), [2, 2, 1]],
])("compressed batches with %s are delivered in parts", { tags: "slow" }, async (_, batches, sizes) => {
  await using cluster = await clusterWith(batches);
  const parts: number[][] = [];
  const consumer = cluster.client().consumer(ALL);
  await cluster.run(consumer.run({ eachBatch: ({ records }) => void parts.push(records.map(({ offset }) => offset)) }));
  expect(parts.map(({ length }) => length)).toEqual(sizes);
  expect(parts.flat()).toEqual(offsetsUntil(batches.flat().length));
});

test.each(["partition", "key"] as const)(
  "partitions that take turns within their batches deliver each record once (order: %s)",
  { tags: "slow" },
  async (order) => {
    await using cluster = await clusterWith([[recordWith(0)], Array.from({ length: 7 }, () => recordWith(9000)), [recordWith(0)]], 3);
    const offsets: number[][] = [[], [], []];
    const eachRecord = async ({ partition, offset }: ConsumerRecord): Promise<void> => {
      offsets[partition]?.push(offset);
      await new Promise<void>((resolve) => cluster.clock.after(10, resolve));
    };
    await cluster.run(cluster.client().consumer(ALL).run({ eachRecord, concurrency: 8, order }));
    expect(offsets).toEqual([offsetsUntil(9), offsetsUntil(9), offsetsUntil(9)]);
  },
);

test.each(["records", "unread batches"])(
  "a record with too many headers stops the consumer at its offset, until it seeks past it (%s)",
  { tags: "slow" },
  async (as) => {
    await using cluster = await clusterWith([[recordWith(MAX_DECODED_HEADERS), recordWith(MAX_DECODED_HEADERS + 1), recordWith(1)]]);
    const consumer = cluster.client().consumer(ALL);
    const headerCounts: number[] = [];
    const reading = async (): Promise<void> => {
      if (as === "records") return await consumer.run({ eachRecord: ({ headers }) => void headerCounts.push(headers.length) });
      for await (const { records } of consumer.unread().batches())
        for (const batch of records)
          for (let record = batch.next(); record !== null; record = batch.next()) headerCounts.push(record.headers.length);
    };
    const error = await failure(cluster, reading());
    expect(error).toMatchObject({ name: "ConsumeError", topic: "t", partition: 0, message: expect.stringContaining("seek to offset 2") });
    await cluster.run(consumer.seek({ topic: "t", partition: 0 }, 2));
    await cluster.run(reading());
    expect(headerCounts).toEqual([MAX_DECODED_HEADERS, 1]);
  },
);

test("a batch that expands beyond maxDecompressedBytes names the option, and is read with a larger one", async () => {
  await using cluster = await clusterWith([[recordWith(0, new Uint8Array(2000))]]);
  const sizes: number[] = [];
  const read = (maxDecompressedBytes: number) =>
    cluster.run(
      cluster
        .client()
        .consumer({ ...ALL, maxDecompressedBytes })
        .run({ eachRecord: ({ value }) => void sizes.push(value!.length) }),
    );
  await expect(read(2008)).rejects.toThrow("raise the option maxDecompressedBytes");
  await read(2009);
  expect(sizes).toEqual([2000]);
});
