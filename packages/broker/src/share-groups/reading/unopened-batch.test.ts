import { gzipSync } from "node:zlib";
import { memoryHost, silentLogger } from "@ottla/host";
import { groupConfigRecord } from "@ottla/metadata";
import { BATCH_HEADER_BYTES, batches, decodeBatchSync, kafka, pb } from "@ottla/protocol";
import { assert, expect, test } from "vitest";
import { kafkaRig, produceOf } from "../../clients/kafka/apis/kafka-client.test.kit.ts";
import { corruptBatch, oversizedBatch, rawBatch, rawRecords } from "../../partition/raw-batches.test.kit.ts";

const timestamp = memoryHost().clock.wallMs();
const REJECT = 3;
const plain = (): Uint8Array => rawBatch(rawRecords({}), { timestamp, codec: "none" });

/** A share group with a dead-letter topic, and a partition that has stored these batches unchecked. */
async function groupBehind(...stored: Uint8Array[]) {
  const logged: unknown[] = [];
  const warned: unknown[] = [];
  const logger = {
    ...silentLogger,
    warn: (_: unknown, message: string) => void warned.push(message),
    error: (fields: unknown) => void logged.push(fields),
    child: () => logger,
  };
  const rig = await kafkaRig({ configs: { "compression.validation.enable": "false" }, logger });
  const deadTopicId = rig.controller.createTopic("dlq.orders", 1, { "errors.deadletterqueue.group.enable": "true" });
  const settings = { "errors.deadletterqueue.topic.name": "dlq.orders", "errors.deadletterqueue.copy.record.enable": "true" };
  for (const [name, value] of Object.entries(settings))
    rig.controller.commit({ case: "config", value: groupConfigRecord("workers", name, value) });
  for (const records of stored) await rig.kafkaClient.ask(kafka.apis.produce, 9, produceOf([{ index: 0, records }]));
  let shareSessionEpoch = 0;
  const fetch = async (rejected: number[] = []) => {
    const acknowledgementBatches = rejected.map((offset) => ({ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [REJECT] }));
    const { responses } = await rig.kafkaClient.ask(kafka.apis.shareFetch, 1, {
      ...{ groupId: "workers", memberId: "one", maxWaitMs: 100, minBytes: 1, maxRecords: 100, batchSize: 100, forgottenTopicsData: [] },
      shareSessionEpoch: shareSessionEpoch++,
      topics: [{ topicId: rig.topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }],
    });
    const { acquiredRecords = [], records } = responses[0]?.partitions[0] ?? {};
    const ranges = acquiredRecords.map(({ firstOffset, lastOffset }) => [firstOffset, lastOffset]);
    return { ranges, sizes: [...batches(records ?? new Uint8Array(0))].map(({ bytes }) => bytes.length) };
  };
  const deadLetters = async () => {
    await rig.host.clock.advance(1000);
    const { partitions } = await rig.client().fetch([{ topicId: deadTopicId, partition: 0, from: 0 }]);
    return [...batches(partitions[0]?.records ?? new Uint8Array(0))]
      .flatMap(({ bytes }) => decodeBatchSync(bytes))
      .map(({ value, headers }) => {
        const text = (name: string): string => String(Buffer.from(headers.find(({ key }) => key === `__dlq.errors.${name}`)?.value ?? []));
        return { offset: Number(text("offset")), message: text("message"), value: value && String(Buffer.from(value)) };
      });
  };
  return { rig, fetch, deadLetters, logged, warned };
}

test("the records of a corrupt batch are dead-lettered with an error in the log, and the records around it are delivered", async () => {
  const { fetch, deadLetters, logged } = await groupBehind(plain(), corruptBatch({ timestamp, count: 2 }), plain());
  expect((await fetch()).ranges).toEqual([
    [0, 0],
    [3, 3],
  ]);
  expect(logged).toMatchObject([{ group: "workers", topic: "orders", offset: 1, lastOffset: 2, isCorrupt: true }]);
  expect(await deadLetters()).toEqual([1, 2].map((offset) => ({ offset, message: expect.stringContaining("corrupt"), value: null })));
});

test("a corrupt batch that claims two billion records does not hold up the group", async () => {
  const count = 2_000_000_000;
  const { fetch } = await groupBehind(rawBatch(Buffer.from("no gzip"), { timestamp, count }), plain());
  expect((await fetch()).ranges).toEqual([[count, count]]);
});

test("a batch that is too large to open is delivered as it is stored, between the records around it", { tags: "slow" }, async () => {
  const oversized = oversizedBatch(timestamp);
  const { fetch, deadLetters, logged } = await groupBehind(plain(), oversized, plain());
  const fetched = [await fetch(), await fetch(), await fetch()];
  expect(fetched.flatMap(({ ranges }) => ranges).sort()).toEqual([
    [0, 0],
    [1, 1],
    [2, 2],
  ]);
  expect(fetched.flatMap(({ sizes }) => sizes)).toContain(oversized.length);
  expect(logged).toMatchObject([{ offset: 1, isCorrupt: false }]);
  expect(await deadLetters()).toEqual([]);
  await fetch([1]);
  expect(await deadLetters()).toMatchObject([{ offset: 1, value: null }]);
});

test(
  "a fetch gets no more headers than one record may have, and a dead letter leaves out headers beyond the limit",
  { tags: "slow" },
  async () => {
    const stored = rawBatch(gzipSync(rawRecords({ count: 3, headers: 1_000_000 })), { timestamp, count: 3 });
    const { fetch, deadLetters } = await groupBehind(stored);
    expect(await fetch()).toEqual({ ranges: [[0, 0]], sizes: [stored.length] });
    await fetch([0]);
    expect(await deadLetters()).toMatchObject([{ offset: 0, value: "v" }]);
  },
);

test("a group keeps only the beginning of a batch of very many records in memory", { tags: "slow" }, async () => {
  const count = 150_000;
  const { rig, fetch } = await groupBehind(rawBatch(gzipSync(rawRecords({ count })), { timestamp, count }));
  expect([(await fetch()).ranges, (await fetch()).ranges]).toEqual([[[0, 99]], [[100, 199]]]);
  expect(Array.from(rig.broker.inspect().shareGroups.all(), ({ jobs }) => jobs.size)).toEqual([10_000]);
});

test("a lookup by time that ends in an unreadable batch finds the start of the batch", { tags: "slow" }, async () => {
  const { rig } = await groupBehind(plain(), corruptBatch({ timestamp: timestamp + 1, count: 2 }), oversizedBatch(timestamp + 2));
  for (const [ms, offset] of [
    [1, 1],
    [2, 3],
  ] as const) {
    const topics = [{ name: "orders", partitions: [{ partitionIndex: 0, timestamp: timestamp + ms }] }];
    const response = await rig.kafkaClient.ask(kafka.apis.listOffsets, 2, { replicaId: -1, isolationLevel: 0, topics });
    expect(response.topics[0]?.partitions).toMatchObject([{ errorCode: 0, offset }]);
  }
});

test("the byte limit of a fetch counts records as they are after decompression, across partitions", async () => {
  const { kafkaClient, topicId } = await kafkaRig({ partitions: 4 });
  const indexes = [0, 1, 2, 3];
  const records = rawBatch(gzipSync(rawRecords({ value: Buffer.alloc(600_000) })), { timestamp });
  await kafkaClient.ask(kafka.apis.produce, 9, produceOf(indexes.map((index) => ({ index, records }))));
  const { responses } = await kafkaClient.ask(kafka.apis.shareFetch, 1, {
    ...{ groupId: "workers", memberId: "one", shareSessionEpoch: 0, maxWaitMs: 0, minBytes: 1, maxRecords: 9, batchSize: 9 },
    maxBytes: 1_000_000,
    topics: [{ topicId, partitions: indexes.map((partitionIndex) => ({ partitionIndex, acknowledgementBatches: [] })) }],
    forgottenTopicsData: [],
  });
  expect(responses[0]?.partitions.flatMap(({ acquiredRecords }) => acquiredRecords)).toHaveLength(2);
});

test("a batch of very many records that cannot be opened does not keep out the records after it", { tags: "slow" }, async () => {
  const count = 300_000;
  const { rig, fetch, deadLetters } = await groupBehind(
    rawBatch(oversizedBatch(timestamp).subarray(BATCH_HEADER_BYTES), { timestamp, count }),
    plain(),
  );
  const ranges: number[][] = [];
  for (let left = 11; left > 0; left--) ranges.push(...(await fetch()).ranges);
  expect(ranges.slice(-2)).toEqual([
    [900, 999],
    [count, count],
  ]);
  expect(Array.from(rig.broker.inspect().shareGroups.all(), ({ jobs }) => jobs.size)).toEqual([1001]);
  await fetch([999]);
  await deadLetters();
  expect((await fetch()).ranges).toEqual([[1000, 1099]]);
});

test("when unreadable records block a group from later records, its description gives the reason", { tags: "slow" }, async () => {
  const unreadable = rawBatch(oversizedBatch(timestamp).subarray(BATCH_HEADER_BYTES), { timestamp, count: 20_000_000 });
  const { rig, fetch, warned } = await groupBehind(unreadable, plain());
  await fetch();
  const [share] = rig.broker.inspect().shareGroups.all();
  assert(share !== undefined);
  expect(share.activity.blockedReason).toBeFalsy();
  // A worker releases records that it cannot read with a pause, and without counting the delivery.
  const release = {
    kind: pb.ShareOutcome_Kind.RELEASE,
    pauseMs: 60_000,
    untouched: true,
    deliveries: undefined,
    lockId: undefined,
    deadLettered: undefined,
  };
  for (;;) {
    const acquired = await rig.host.clock.run(
      share.acquire("two", { maxRecords: 2000, maxBytes: 1e9, maxSentBytes: 1e9, fetchedBefore: 0 }, () => false),
    );
    if (acquired === null) break;
    share.acknowledge(
      "two",
      acquired.taken.map(({ firstOffset, lastOffset }) => ({ firstOffset, lastOffset, ...release })),
    );
  }
  expect(share.activity.blockedReason).toMatch(
    /no records from offset 100000 on.*99900 wait for a retry.*cannot read.*ottla group reset-offsets/,
  );
  expect(warned).toContainEqual(expect.stringContaining("cannot read them"));
});
