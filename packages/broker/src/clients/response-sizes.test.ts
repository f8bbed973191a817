import { memoryHost } from "@ottla/host";
import { batches, encodeBatchSync, kafka } from "@ottla/protocol";
import { expect, test, vi } from "vitest";
import { FetchBuffers } from "../operations/records/fetch-buffers.ts";
import { batchOf } from "../partition/partition.test.kit.ts";
import { KafkaClient, type KafkaRig, kafkaRig, produceOf } from "./kafka/apis/kafka-client.test.kit.ts";
import { Wire } from "./kafka/wire.test.kit.ts";

const { fetch, produce } = kafka.apis;

/** A request with the default limits of librdkafka, and without a session. */
function fetchOf(
  offsets: readonly number[],
  { minBytes = 1, maxWaitMs = 0, topic = "orders", maxBytes = 50 << 20, partitionMaxBytes = 1 << 20 } = {},
) {
  const partitions = offsets.map((fetchOffset, partition) => ({ partition, fetchOffset, partitionMaxBytes }));
  return { maxWaitMs, minBytes, maxBytes, topics: [{ topic, partitions }], forgottenTopicsData: [], rackId: "" };
}

/** Fetches once, and advances the offsets.
 * @returns the number of batches from each partition */
async function consume(client: KafkaClient, offsets: number[], options: Parameters<typeof fetchOf>[1] = {}): Promise<number[]> {
  const { responses } = await client.ask(fetch, 11, fetchOf(offsets, options));
  const counts = responses.flatMap(({ partitions }) => partitions.map(({ records }) => [...batches(records ?? new Uint8Array())].length));
  counts.forEach((count, partition) => (offsets[partition] = (offsets[partition] ?? 0) + count));
  return counts;
}

async function append(rig: KafkaRig, index: number, valueBytes: number, name = "orders"): Promise<void> {
  await rig.kafkaClient.ask(produce, 7, produceOf([{ index, records: batchOf(rig.host, { value: "x".repeat(valueBytes) }) }], { name }));
}

test("the first response of a connection is as large as fetch.max.bytes allows", async () => {
  const rig = await kafkaRig({ batches: 50, valueBytes: 30_000, config: { fetchMaxBytes: 400_000 } });
  expect(await consume(rig.kafkaClient, [0])).toEqual([13]);
});

test("a consumer that takes a minute for each response gets all its partitions in each, from the first on", { tags: "slow" }, async () => {
  const rig = await kafkaRig({ partitions: 4 });
  for (let i = 0; i < 3; i++) for (const partition of [0, 1, 2, 3]) await append(rig, partition, 600_000);
  const offsets = [0, 0, 0, 0];
  for (let i = 0; i < 3; i++) {
    expect(await consume(rig.kafkaClient, offsets)).toEqual([1, 1, 1, 1]);
    await rig.host.clock.advance(60_000);
  }
});

test("a response that has no room for everything is shared equally, and a short backlog leaves its share to the others", async () => {
  const rig = await kafkaRig({ partitions: 4, config: { fetchMaxBytes: 410_000 } });
  for (let i = 0; i < 14; i++) for (const partition of [0, 1, 2]) await append(rig, partition, 30_000);
  await append(rig, 3, 30_000);
  expect(await consume(rig.kafkaClient, [0, 0, 0, 0])).toEqual([4, 4, 4, 1]);
});

test("a partition whose batch is larger than its share returns that batch, if the response has room", async () => {
  const rig = await kafkaRig({ partitions: 3, config: { fetchMaxBytes: 400_000 } });
  for (let i = 0; i < 3; i++) for (const partition of [0, 1, 2]) await append(rig, partition, 180_000);
  const offsets = [0, 0, 0];
  expect(await consume(rig.kafkaClient, offsets)).toEqual([1, 1, 0]);
  expect(await consume(rig.kafkaClient, offsets)).toEqual([1, 0, 1]);
});

/** A broker with a backlog of 4 MB, and a machine that it reaches at 100 kB/s. */
async function backlogBehindSlowLink() {
  const rig = await kafkaRig({ host: memoryHost({ hostName: "broker" }), partitions: 4 });
  for (let i = 0; i < 20; i++) for (const partition of [0, 1, 2, 3]) await append(rig, partition, 50_000);
  const far = memoryHost({ beside: rig.host, hostName: "far" });
  rig.host.network.setFault({ bytesPerSecond: 100_000 }, "far");
  return { rig, far };
}

test("after a response that was slow to leave the socket, the next has what the link carries in seconds", { tags: "slow" }, async () => {
  const { rig, far } = await backlogBehindSlowLink();
  const wire = await Wire.open(rig, { from: far });
  const sizes = [];
  for (const id of [1, 2]) {
    await wire.ask(fetch, 11, fetchOf([0, 0, 0, 0]), id);
    sizes.push((await wire.answer(id)).length);
  }
  expect(sizes[0]).toBeGreaterThan(4e6);
  expect(sizes[1]).toBeLessThan(300_000);
});

test("a client that has timed out on a slow link gets less on its next connection, and a fast one does not", { tags: "slow" }, async () => {
  const { rig, far } = await backlogBehindSlowLink();
  const first = await Wire.open(rig, { from: far });
  await first.ask(fetch, 11, fetchOf([0, 0, 0, 0]), 1);
  await rig.host.clock.advance(30_000);
  expect(first.answered).toEqual([]);
  first.close();
  await rig.host.clock.advance(1_000);
  const second = await Wire.open(rig, { from: far });
  await second.ask(fetch, 11, fetchOf([0, 0, 0, 0]), 1);
  expect((await second.answer(1)).length).toBeLessThan(300_000);
  expect(await consume(await KafkaClient.connect(rig), [0, 0, 0, 0])).toEqual([20, 20, 20, 20]);
});

test("with a large message.max.bytes, stalled readers of small records hold up no other reader", { tags: "slow" }, async () => {
  const config = { queuedMaxRequestBytes: 8 << 20, logCacheBytes: 1 << 20 };
  const rig = await kafkaRig({ batches: 100, valueBytes: 100_000, config, configs: { "max.message.bytes": "8000000" } });
  for (let i = 0; i < 3; i++) {
    const wire = await Wire.open(rig, { reads: false });
    for (let id = 0; id < 20; id++) void wire.ask(fetch, 11, fetchOf([0]), id);
  }
  await rig.host.clock.advance(100);
  const beganMs = rig.host.clock.monotonicMs();
  expect((await consume(rig.kafkaClient, [0]))[0]).toBeGreaterThan(1);
  expect(rig.host.clock.monotonicMs() - beganMs).toBeLessThan(100);
});

test.each([0, 16 << 20])(
  "a batch that is larger than a fetch has reserved is returned, with a cache of %i bytes",
  async (logCacheBytes) => {
    const rig = await kafkaRig({ config: { queuedMaxRequestBytes: 1 << 20, logCacheBytes } });
    for (const valueBytes of [100, 900_000, 100]) await append(rig, 0, valueBytes);
    const offsets = [0];
    for (let i = 0; i < 3; i++) expect(await consume(rig.kafkaClient, offsets)).toEqual([1]);
  },
);

test("the first response has min_bytes, also when the batches do not add up evenly", async () => {
  const rig = await kafkaRig({ partitions: 2 });
  await append(rig, 0, 100);
  await append(rig, 1, 500_000);
  const beganMs = rig.host.clock.monotonicMs();
  expect(await consume(rig.kafkaClient, [0, 0], { minBytes: 100_000, maxWaitMs: 10_000 })).toEqual([1, 1]);
  expect(rig.host.clock.monotonicMs() - beganMs).toBeLessThan(1000);
});

test("a fetch does not wait for min_bytes when fetch.max.bytes has no room for another batch", async () => {
  const rig = await kafkaRig({ batches: 5, valueBytes: 30_000, config: { fetchMaxBytes: 100_000 } });
  const beganMs = rig.host.clock.monotonicMs();
  expect(await consume(rig.kafkaClient, [0], { minBytes: 1 << 20, maxWaitMs: 10_000 })).toEqual([3]);
  expect(rig.host.clock.monotonicMs() - beganMs).toBeLessThan(1000);
});

// kafkajs takes its position from records. Without the next batch it would pass the removed records one offset at a time.
test("a fetch from the removed end of a compacted batch also gets the next batch, although that exceeds the limit", async () => {
  const configs = { "cleanup.policy": "compact", "segment.ms": "1000", "min.cleanable.dirty.ratio": "0" };
  const rig = await kafkaRig({ configs });
  const write = (keys: readonly string[], valueBytes: number) => {
    const records = keys.map((key) => ({ key: Buffer.from(key), value: new Uint8Array(valueBytes), timestamp: rig.host.clock.wallMs() }));
    return rig.kafkaClient.ask(produce, 7, produceOf([{ index: 0, records: encodeBatchSync(records) }]));
  };
  await write(["kept", "a", "b"], 10);
  await write(["a", "b"], 100_000);
  await rig.host.clock.advance(2_000);
  await write(["begins a segment"], 10);
  await rig.host.clock.advance(20_000);
  const { responses } = await rig.kafkaClient.ask(fetch, 11, fetchOf([1]));
  const fetched = [...batches(responses[0]?.partitions[0]?.records ?? new Uint8Array())];
  expect(fetched.slice(0, 2).map(({ header }) => header.recordCount)).toEqual([1, 2]);
});

test.each([250_000, 500_000])(
  "batches of %i bytes, above the partition's limit, do not starve the later partitions",
  async (valueBytes) => {
    const rig = await kafkaRig({ partitions: 3 });
    for (let i = 0; i < 4; i++) {
      await append(rig, 0, valueBytes);
      for (const partition of [1, 2]) await append(rig, partition, 60_000);
    }
    const offsets = [0, 0, 0];
    for (let i = 0; i < 4; i++) await consume(rig.kafkaClient, offsets, { maxBytes: 1 << 20, partitionMaxBytes: 100_000 });
    expect(Math.min(...offsets)).toBeGreaterThanOrEqual(2);
  },
);

test("a response with few bytes of each partition does not hold the large buffers into which they were read", async () => {
  const rig = await kafkaRig({ partitions: 4, config: { logCacheBytes: 0 } });
  for (const valueBytes of [100, 400_000]) for (const partition of [0, 1, 2, 3]) await append(rig, partition, valueBytes);
  using keepFor = vi.spyOn(FetchBuffers.prototype, "keepFor");
  expect(await consume(rig.kafkaClient, [0, 0, 0, 0], { partitionMaxBytes: 300_000 })).toEqual([1, 1, 1, 1]);
  const heldBytes = keepFor.mock.calls.flat(2).reduce((sum, { buffer }) => sum + buffer.byteLength, 0);
  expect(heldBytes).toBeLessThan(10_000);
});

test("a client that always names its partitions in the same order gets each in turn, also one with a batch above the limit", async () => {
  const rig = await kafkaRig({ partitions: 3, config: { fetchMaxBytes: 65_000 } });
  for (let i = 0; i < 6; i++) for (const partition of [0, 1]) await append(rig, partition, 30_000);
  await append(rig, 2, 200_000);
  const offsets = [0, 0, 0];
  const counts = [];
  for (let i = 0; i < 4; i++) counts.push((await consume(rig.kafkaClient, offsets)).join());
  expect(counts).toEqual(["2,0,0", "0,2,0", "0,0,1", "2,0,0"]);
});

test("a fetch of new records does not wait for the memory that large fetches wait for", { tags: "slow" }, async () => {
  const rig = await kafkaRig({ batches: 1, valueBytes: 900_000, config: { queuedMaxRequestBytes: 4 << 20 } });
  rig.controller.createTopic("live", 1);
  await rig.host.clock.advance(50);
  await append(rig, 0, 100, "live");
  const stalled = [];
  for (let i = 0; i < 10; i++) {
    const wire = await Wire.open(rig, { reads: false });
    for (let id = 0; id < 20; id++) void wire.ask(fetch, 11, fetchOf([0]), id);
    stalled.push(wire);
  }
  await rig.host.clock.advance(100);
  const large = await Wire.open(rig);
  await large.ask(fetch, 11, fetchOf([0]), 1);
  const beganMs = rig.host.clock.monotonicMs();
  expect(await consume(rig.kafkaClient, [0], { topic: "live" })).toEqual([1]);
  expect(rig.host.clock.monotonicMs() - beganMs).toBeLessThan(100);
  expect(large.answered).toEqual([]);
  for (const wire of stalled) wire.close();
  await large.answer(1);
});
