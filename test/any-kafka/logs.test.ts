// Reading logs that Kafka has cut into pieces, compacted, shortened or replaced.
import { Ottla } from "@ottla/client";
import { expect, test } from "vitest";
import { hasOwnBrokers } from "./rig/brokers.ts";
import { bootstrap, createTopic, createTopicNamed, kafkajs, uniqueName, version, withKafkajsAdmin } from "./rig/cluster.ts";
import { readAll, take, valuesOf } from "./rig/read.ts";

const NO_CLEANING = "only brokers of Apache Kafka that the suite has started clean their logs within seconds";

test("aborted transactions are left out, also when each fetch has only a part of one", async () => {
  const topic = await createTopic("aborted");
  await using ottla = new Ottla({ bootstrap });
  const producers = [0, 1].map(() =>
    kafkajs.producer({ transactionalId: uniqueName("aborted"), idempotent: true, retry: { retries: 20 } }),
  );
  const all: string[] = [];
  try {
    await Promise.all(producers.map((producer) => producer.connect()));
    for (let round = 0; round < 3; round++) {
      const transactions = await Promise.all(producers.map((producer) => producer.transaction()));
      const commits = (at: number): boolean => at === round % 2;
      for (let n = 0; n < 3; n++)
        for (const [at, transaction] of transactions.entries()) {
          const value = `${commits(at) ? "committed" : "aborted"} ${round}.${n}`;
          await transaction.send({ topic, messages: [{ value }] });
          all.push(value);
        }
      for (const [at, transaction] of transactions.entries()) await (commits(at) ? transaction.commit() : transaction.abort());
    }
  } finally {
    await Promise.all(producers.map((producer) => producer.disconnect()));
  }
  const committed = all.filter((value) => value.startsWith("committed"));
  // Kafka writes the markers after it has answered.
  await expect.poll(async () => valuesOf(await readAll(ottla, topic))).toEqual(committed);
  // kfake names no aborted transactions in a response that reaches the limit of the request.
  if (version !== "kfake") expect(valuesOf(await readAll(ottla, topic, { maxPartitionBytes: 200 }))).toEqual(committed);
  expect(valuesOf(await readAll(ottla, topic, { isolation: "read_uncommitted" }))).toEqual(all);
});

test("a response that ends within a batch loses no record, wherever it is cut", async () => {
  const topic = await createTopic("cut");
  await using ottla = new Ottla({ bootstrap });
  const producer = ottla.producer();
  const values = Array.from({ length: 6 }, (_, n) => `${n}`.repeat(32));
  for (const value of values) await producer.send(topic, { value });
  // Each batch has 100 bytes: 12 up to the end of its length, and a header of 61.
  for (const maxPartitionBytes of [1, 99, 100, 101, 111, 112, 113, 160, 161, 162, 199, 250])
    expect(valuesOf(await readAll(ottla, topic, { maxPartitionBytes })), `${maxPartitionBytes} bytes`).toEqual(values);
});

test("a batch beyond the fetch limits gets its turn while other partitions have a backlog", async ({ skip }) => {
  skip(version === "kfake", "on kfake the order of the records differs from run to run");
  const topic = uniqueName("turns");
  await createTopicNamed(topic, {
    replicaAssignment: [0, 1, 2, 3, 4, 5].map((partition) => ({ partition, replicas: [1] })),
    configEntries: [{ name: "min.insync.replicas", value: "1" }],
  });
  await using ottla = new Ottla({ bootstrap });
  const producer = ottla.producer();
  const send = (partitions: number[], value: string) =>
    producer.sendAll(
      topic,
      partitions.map((partition) => ({ partition, value })),
    );
  for (let n = 0; n < 20; n++) await send([0, 2, 4], "small");
  await send([1, 3, 5], "large".repeat(1_000));
  // There is one fetch at a time. Kafka exceeds its limits only for the first partition that has records.
  const records = await readAll(ottla, topic, { prefetchBytes: 1 });
  expect(records).toHaveLength(63);
  expect(records.findLastIndex(({ partition }) => partition % 2 === 1)).toBeLessThan(40);
});

test("a consumer starts at the first record at or after a time, or at the end", async () => {
  const topic = await createTopic("by-time");
  await using ottla = new Ottla({ bootstrap });
  const now = Date.now();
  await ottla.producer({ compression: "gzip" }).sendAll(
    topic,
    [0, 10, 5, 20].map((ms) => ({ value: `${ms}`, timestamp: now + ms })),
  );
  const from = async (ms: number): Promise<string[]> => {
    await using consumer = ottla.consumer({ assign: [{ topic, offset: { timestamp: now + ms } }], until: "end" });
    return await take(consumer[Symbol.asyncIterator](), Infinity);
  };
  expect(await from(-1)).toEqual(["0:0", "1:10", "2:5", "3:20"]);
  expect(await from(5)).toEqual(["1:10", "2:5", "3:20"]);
  expect(await from(20)).toEqual(["3:20"]);
  expect(await from(21)).toEqual([]);
});

test("partitions that are added to a topic are read from their beginning", async () => {
  const topic = await createTopic("growing");
  await using ottla = new Ottla({ bootstrap, metadataMaxAgeMs: 200 });
  const producer = ottla.producer();
  await using consumer = ottla.consumer({ assign: [topic], offsetReset: "earliest" });
  const records = consumer[Symbol.asyncIterator]();
  await producer.send(topic, { value: "old" });
  expect(await take(records, 1)).toEqual(["0:old"]);
  await withKafkajsAdmin((admin) => admin.createPartitions({ topicPartitions: [{ topic, count: 3 }] }));
  // The brokers learn of the partition one after the other.
  await expect.poll(() => producer.send(topic, { partition: 2, value: "new" })).toMatchObject({ partition: 2, offset: 0 });
  expect(await take(records, 1)).toEqual(["0:new"]);
});

test("records that were deleted are skipped, or are an error with offsetReset none", async () => {
  const topic = await createTopic("deleted");
  await using ottla = new Ottla({ bootstrap });
  await ottla.producer().sendAll(
    topic,
    ["a", "b", "c", "d"].map((value) => ({ value })),
  );
  await withKafkajsAdmin(async (admin) => {
    // kafkajs deletes records only of topics whose offsets it has listed.
    await admin.fetchTopicOffsets(topic);
    await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: "3" }] });
  });
  const assign = [{ topic, offset: 1 }];
  await using skipping = ottla.consumer({ assign, offsetReset: "earliest" });
  expect(await take(skipping[Symbol.asyncIterator](), 1)).toEqual(["3:d"]);
  await using failing = ottla.consumer({ assign, offsetReset: "none" });
  await expect(take(failing[Symbol.asyncIterator](), 1)).rejects.toThrow("from offset 1: the log has offsets 3 to 4");
});

test("a topic that is deleted and created again is written from its new beginning, and its old consumers fail", async () => {
  const topic = await createTopic("recreated");
  await using ottla = new Ottla({ bootstrap });
  const producer = ottla.producer();
  await using consumer = ottla.consumer({ assign: [topic], offsetReset: "earliest" });
  const records = consumer[Symbol.asyncIterator]();
  await producer.send(topic, { value: "old" });
  expect(await take(records, 1)).toEqual(["0:old"]);
  await withKafkajsAdmin((admin) => admin.deleteTopics({ topics: [topic] }));
  await createTopicNamed(topic);
  for (const value of ["a", "b"]) await producer.send(topic, { value });
  await expect(take(records, 1)).rejects.toThrow("was deleted");
  expect(await take(ottla.consumer({ assign: [topic], until: "end" })[Symbol.asyncIterator](), 3)).toEqual(["0:a", "1:b"]);
});

test("a compacted topic has the last value of each key, with gaps between the offsets", async ({ skip }) => {
  skip(!hasOwnBrokers, NO_CLEANING);
  const topic = await createTopic("compacted", 1, { "cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0" });
  await using ottla = new Ottla({ bootstrap });
  const producer = ottla.producer({ compression: "lz4" });
  const batches = [
    ["a1", "kept", "b1"],
    ["a2", "b2"],
    ["a3", "b3"],
  ];
  for (const batch of batches)
    await producer.sendAll(
      topic,
      batch.map((value) => ({ key: value.charAt(0), value })),
    );
  const compacted = async (): Promise<string[]> => {
    // Only a write begins a new segment, and the last segment is never compacted.
    await producer.send(topic, { key: "filler", value: "filler" });
    const records = await readAll(ottla, topic, { maxPartitionBytes: 1 });
    return records.filter(({ key }) => String(key) !== "filler").map(({ offset, value }) => `${offset}:${String(value)}`);
  };
  await expect.poll(compacted, { interval: 300 }).toEqual(["1:kept", "5:a3", "6:b3"]);
  // The rest of the first batch is gone, but its header still claims that offset.
  await using consumer = ottla.consumer({ assign: [{ topic, offset: 2 }], maxPartitionBytes: 1 });
  expect(await take(consumer[Symbol.asyncIterator](), 1)).toEqual(["5:a3"]);
});

test("a consumer whose offset has expired continues with the oldest record that is left", async ({ skip }) => {
  skip(!hasOwnBrokers, NO_CLEANING);
  const topic = await createTopic("expired", 1, { "retention.ms": "3600000" });
  await using ottla = new Ottla({ bootstrap });
  const producer = ottla.producer();
  await producer.send(topic, { value: "old", timestamp: Date.now() - 7_200_000 });
  await expect.poll(() => withKafkajsAdmin((admin) => admin.fetchTopicOffsets(topic))).toMatchObject([{ low: "1" }]);
  await producer.send(topic, { value: "new" });
  await using consumer = ottla.consumer({ assign: [{ topic, offset: 0 }], offsetReset: "earliest" });
  expect(await take(consumer[Symbol.asyncIterator](), 1)).toEqual(["1:new"]);
});
