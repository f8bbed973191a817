import { batches, encodeBatchSync, kafka } from "@ottla/protocol";
import { expect, test } from "vitest";
import { batchOf } from "../partition/partition.test.kit.ts";
import { KafkaClient, type KafkaRig, kafkaRig, produceOf } from "./kafka/apis/kafka-client.test.kit.ts";
import { Wire } from "./kafka/wire.test.kit.ts";

const { fetch, produce, shareFetch } = kafka.apis;

/** A request with the default limits of librdkafka, and without a session. */
function fetchOf(offsets: readonly number[], { minBytes = 1, maxWaitMs = 0, topic = "orders" } = {}) {
  const partitions = offsets.map((fetchOffset, partition) => ({ partition, fetchOffset, partitionMaxBytes: 1 << 20 }));
  return { maxWaitMs, minBytes, maxBytes: 50 << 20, topics: [{ topic, partitions }], forgottenTopicsData: [], rackId: "" };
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

test("the responses of a connection begin small, and grow up to fetch.max.bytes", async () => {
  const rig = await kafkaRig({ batches: 50, valueBytes: 30_000, config: { fetchMaxBytes: 400_000 } });
  const offsets = [0];
  const counts = [];
  for (let i = 0; i < 4; i++) counts.push(...(await consume(rig.kafkaClient, offsets)));
  expect(counts).toEqual([2, 8, 13, 13]);
  expect(await consume(await KafkaClient.connect(rig), [0])).toEqual([2]);
});

test("the responses of a gRPC stream begin small, and grow", async () => {
  const rig = await kafkaRig({ batches: 10, valueBytes: 30_000 });
  const client = rig.client();
  const count = async (): Promise<number[]> => {
    const { partitions } = await client.fetch([{ topicId: rig.topicId, partition: 0, from: 0 }]);
    return partitions.map(({ records }) => [...batches(records)].length);
  };
  expect([await count(), await count()]).toEqual([[2], [8]]);
});

test("ShareFetch responses begin small, and grow", async () => {
  const rig = await kafkaRig({ batches: 12, valueBytes: 30_000 });
  const acquire = async (shareSessionEpoch: number): Promise<number[]> => {
    const { responses } = await rig.kafkaClient.ask(shareFetch, 2, {
      ...{ groupId: "workers", memberId: "one", shareSessionEpoch, maxWaitMs: 0, minBytes: 1, maxRecords: 500, batchSize: 500 },
      topics: [{ topicId: rig.topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }],
      forgottenTopicsData: [],
    });
    const acquired = responses[0]?.partitions[0]?.acquiredRecords ?? [];
    return acquired.flatMap(({ firstOffset, lastOffset, deliveryCount }) => [firstOffset, lastOffset, deliveryCount]);
  };
  expect(await acquire(0)).toEqual([0, 1, 1]);
  expect(await acquire(1)).toEqual([2, 9, 1]);
});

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
