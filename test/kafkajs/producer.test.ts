import { kafka } from "@ottla/protocol";
import * as fc from "fast-check";
import type { Message, PartitionerArgs } from "kafkajs";
import { expect, test } from "vitest";
import { libraries, outcomeOf, type Scene, useBoth } from "./both.ts";
import { failureOf, FEW_RETRIES, firstRecords, firstValues, sendValue, textOf } from "./producing.ts";

const { onBoth, onOttla } = useBoth();
const INVALID = { name: "KafkaJSNonRetriableError", retriable: false };
const numbers = (length: number): string[] => Array.from({ length }, (_, at) => `${at}`);

/** The codec of each stored record of partition 0. */
async function storedCodecs({ native }: Scene, topic: string): Promise<number[]> {
  const { cluster } = native.context;
  cluster.metadata.watch(topic);
  const node = Number((await cluster.metadata.resolve(topic, cluster.closing)).partitions[0]?.leader);
  const topics = [{ topic, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 }] }];
  const request = { maxWaitMs: 0, minBytes: 0, maxBytes: 1 << 20, topics };
  const { responses } = await cluster.callKafka("Fetch", (attempt) => attempt.request(kafka.apis.fetch, request, { maxVersion: 12 }), {
    node,
  });
  const log = Buffer.concat([responses[0]?.partitions[0]?.records ?? []].flat());
  const field = { length: 8, attributes: 21, recordCount: 57 };
  const codecs = [];
  for (let at = 0; at < log.length; at += 12 + log.readInt32BE(at + field.length))
    codecs.push(...Array<number>(log.readInt32BE(at + field.recordCount)).fill(log.readInt16BE(at + field.attributes) & 7));
  return codecs;
}

test.concurrent("each call has its own acks, timeout and compression", async () => {
  const result = await onBoth(async (scene) => {
    const [topic, producer] = await Promise.all([scene.topic("t"), scene.producer()]);
    const sent = [];
    for (const options of [{ compression: 1 }, { acks: "1", timeout: 20_000 }, { acks: 0, compression: 1 }, { acks: -1 }])
      sent.push(await sendValue(producer, topic, "x".repeat(500), options));
    return { sent, codecs: await storedCodecs(scene, topic) };
  });
  const at = (baseOffset: string) => [{ topicName: "t", partition: 0, errorCode: 0, baseOffset, logAppendTime: "-1", logStartOffset: "0" }];
  expect(result).toEqual({ sent: [at("0"), at("1"), [], at("3")], codecs: [1, 0, 1, 0] });
});

test.concurrent("calls that are not awaited keep their order and their codecs, also through a disconnect", () =>
  onOttla(async (scene) => {
    const [topic, other, producer] = await Promise.all([scene.topic("t"), scene.topic("u"), scene.producer()]);
    const values = numbers(45).map((value) => value.padEnd(500));
    const sends = values.map((value, at) => {
      const options = { acks: 1 - (Math.floor(at / 3) % 3), compression: at % 5, timeout: 20_000 + at };
      const topicMessages = [other, topic].map((name) => ({ topic: name, messages: [{ value }] }));
      return at % 4 === 3 ? producer.sendBatch({ topicMessages, ...options }) : sendValue(producer, topic, value, options);
    });
    await Promise.all([...sends, producer.disconnect()]);
    expect(await firstValues(scene, topic, 45)).toEqual(values);
    expect(await storedCodecs(scene, topic)).toEqual(values.map((_, at) => at % 5));
  }));

test.concurrent("concurrent calls of an idempotent producer are stored once and in order", () =>
  onOttla(async (scene) => {
    const [topic, producer] = await Promise.all([scene.topic("t"), scene.producer({ idempotent: true })]);
    const results = await Promise.all(numbers(2_000).map((value) => sendValue(producer, topic, value)));
    expect(results.flat().map(({ baseOffset }) => baseOffset)).toEqual(numbers(2_000));
  }));

test.concurrent("sendBatch merges the lists of a topic, and has a result for each partition", async () => {
  const result = await onBoth(async (scene) => {
    const configs = { "message.timestamp.type": "LogAppendTime" };
    const [a, b, producer] = await Promise.all([scene.topic("a", { partitions: 2 }), scene.topic("b", { configs }), scene.producer()]);
    const part = (topic: string, ...partitions: number[]) => ({
      topic,
      messages: partitions.map((partition) => ({ partition, value: "v" })),
    });
    const batch = { topicMessages: [part(a, 1, 0), part(b, 0), part(a, 1), part(b)] };
    await producer.sendBatch(batch);
    const results = [await producer.sendBatch(batch), await producer.sendBatch({}), await producer.send(part(a))].flat();
    return results.map((each) => `${each.topicName}-${each.partition}@${each.baseOffset} ${Number(each.logAppendTime) > 0}`).toSorted();
  });
  expect(result).toEqual(["a-0@1 false", "a-1@2 false", "b-0@1 true"]);
});

test.concurrent("keys, values, headers and timestamps are stored as programs pass them", async () => {
  const cases: [given: object, stored: object][] = [
    [
      { key: "", value: "" },
      { key: "", value: "" },
    ],
    [
      { key: undefined, value: null, partition: null },
      { key: null, value: null },
    ],
    [
      { key: Buffer.from("ü"), value: "😀\ud800", partition: "0" },
      { key: "ü", value: "😀\ufffd" },
    ],
    [{ headers: { a: ["1", Buffer.from("2")], b: "", c: [] } }, { headers: ["a=1", "a=2", "b="] }],
    ...[5_000, "5000", new Date(5_000), 5_000n].map((timestamp): [object, object] => [{ timestamp }, { timestamp: 5_000 }]),
    [{ timestamp: 0 }, { timestamp: "now" }],
    [{ timestamp: null }, { timestamp: "now" }],
    [{ timestamp: "0" }, { timestamp: 0 }],
  ];
  const result = await onBoth(async (scene) => {
    const [topic, producer] = await Promise.all([scene.topic("t", { configs: { "retention.ms": "-1" } }), scene.producer()]);
    for (const [given] of cases) await producer.send({ topic, messages: [{ value: "v", ...given }] });
    return (await firstRecords(scene, topic, cases.length)).map(({ key, value, headers, timestamp }) => ({
      key: textOf(key),
      value: textOf(value),
      headers: headers.map((header) => `${header.key}=${textOf(header.value)}`),
      timestamp: timestamp > 1e12 ? "now" : timestamp,
    }));
  });
  expect(result).toMatchObject(cases.map(([, stored]) => stored));
});

test.concurrent("a call with an invalid part stores nothing", async () => {
  const result = await onBoth(async (scene) => {
    const [topic, producer] = await Promise.all([scene.topic("t"), scene.producer({ idempotent: true })]);
    const calls = [{ topic: "" }, { messages: undefined }, { messages: [{ key: "k" }] }, { acks: 1 }];
    const errors = await Promise.all(calls.map((options) => failureOf(sendValue(producer, topic, "v", options))));
    const plain = await scene.producer();
    for (const odd of [{ key: 5 }, { value: {} }, { headers: { a: 5 } }, { timestamp: "today" }, { timestamp: 0.5 }])
      await failureOf(plain.send({ topic, messages: [{ value: "v" }, { value: "v", ...odd } as Message] }));
    return [...errors, await sendValue(producer, topic), producer.isIdempotent(), plain.isIdempotent()];
  });
  expect(result).toMatchObject([INVALID, INVALID, INVALID, INVALID, [{ baseOffset: "0" }], true, false]);
});

test.concurrent("invalid input that kafkajs drops or hangs on gets a clear error, and other calls succeed", () =>
  onOttla(async (scene) => {
    const [topic, producer] = await Promise.all([scene.topic("t"), scene.producer()]);
    const rejected = async (options: object, text: string) => {
      const error: Error & { detail?: string } = await failureOf(sendValue(producer, topic, "v", options));
      expect(error.detail ?? error.message).toContain(text);
    };
    await Promise.all([
      rejected({ topic: "x".repeat(100_000) }, "the limit is 249"),
      rejected({ topic: "a b" }, "a b"),
      rejected({ acks: "all" }, "Invalid acks 'all'"),
      rejected({ compression: "gzip" }, "Invalid compression 'gzip'"),
      rejected({ messages: [{ value: "v", partition: 7 }] }, "no partition 7"),
      rejected({ messages: [{ value: "v", partition: -1 }] }, "Invalid partition -1"),
      expect(sendValue(producer, topic)).resolves.toMatchObject([{ baseOffset: "0" }]),
    ]);
  }));

test.concurrent("a missing topic fails its whole call, and a message that is too large fails too", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("t", { configs: { "max.message.bytes": "2000" } });
    const [producer, hasty] = await Promise.all([scene.producer(), scene.producer({ allowAutoTopicCreation: false, retry: FEW_RETRIES })]);
    const topicMessages = [topic, `${topic}-missing`].map((name) => ({ topic: name, messages: [{ value: "v" }] }));
    const missing = await failureOf(hasty.sendBatch({ topicMessages }));
    return [missing, missing.cause, await failureOf(sendValue(producer, topic, "x".repeat(3_000))), await sendValue(producer, topic)];
  });
  expect(result).toMatchObject([
    { name: "KafkaJSNumberOfRetriesExceeded" },
    { type: "UNKNOWN_TOPIC_OR_PARTITION" },
    { name: "KafkaJSProtocolError", type: "MESSAGE_TOO_LARGE", retriable: false },
    [{ baseOffset: "0" }],
  ]);
});

test("a missing topic is created by default", async () => {
  const result = await onBoth(async (scene) =>
    (await scene.producer()).send({ topic: `${scene.prefix}new`, messages: [{ value: "v", partition: 0 }] }),
  );
  expect(result).toMatchObject([{ topicName: "new", baseOffset: "0" }]);
});

test.concurrent("a deleted topic does not block sends to other topics, and works again once it is recreated", (context) =>
  onOttla(async (scene) => {
    const [topic, producer] = await Promise.all([scene.topic("t"), scene.producer({ allowAutoTopicCreation: false, idempotent: true })]);
    await sendValue(producer, topic);
    await scene.native.admin().deleteTopics([topic]);
    await context.expect
      .poll(() => outcomeOf(() => sendValue(producer, topic)))
      .toMatchObject({ cause: { type: "UNKNOWN_TOPIC_OR_PARTITION" } });
    expect(await sendValue(producer, await scene.topic("u"))).toMatchObject([{ baseOffset: "0" }]);
    await scene.topic("t");
    await context.expect.poll(() => outcomeOf(() => sendValue(producer, topic))).toMatchObject([{ baseOffset: "0" }]);
  }));

test.concurrent("a custom partitioner gets the program's message, and new partitions after metadataMaxAge", async (context) => {
  const result = await onBoth(async (scene) => {
    const calls: PartitionerArgs[] = [];
    const createPartitioner = () => (call: PartitionerArgs) => calls.push(call) && call.partitionMetadata.length - 1;
    const [topic, producer] = await Promise.all([scene.topic("t"), scene.producer({ createPartitioner, metadataMaxAge: 200 })]);
    const message = { value: "v", partition: 0, tenant: 7 };
    await producer.send({ topic, messages: [message] });
    await scene.native.admin().createPartitions(topic, 3);
    await context.expect.poll(() => producer.send({ topic, messages: [message] })).toMatchObject([{ partition: 2 }]);
    return [
      calls[0]?.topic,
      calls[0]?.message === message,
      Object.keys({ ...calls[0]?.partitionMetadata[0] })
        .toSorted()
        .join(),
    ];
  });
  expect(result).toEqual(["t", true, "isr,leader,offlineReplicas,partitionErrorCode,partitionId,replicas"]);
});

const keys = fc.oneof(
  fc.string({ maxLength: 60, size: "max" }),
  fc.string({ unit: "binary" }),
  fc.uint8Array().map((bytes) => Buffer.from(bytes)),
);
const partitionsWith = (leaders: number[]) =>
  leaders.map((leader, partitionId) => ({ partitionId, leader, partitionErrorCode: 0, replicas: [], isr: [] }));

test.each(["DefaultPartitioner", "JavaCompatiblePartitioner", "LegacyPartitioner"] as const)(
  "%s chooses the same partitions as in kafkajs",
  async (name) => {
    const [ours, theirs] = [libraries.ottla.Partitioners[name](), libraries.kafkajs.Partitioners[name]()];
    const agrees = fc.property(keys, fc.integer({ min: 1, max: 100 }), (key, count) => {
      const call = { topic: "t", partitionMetadata: partitionsWith(Array<number>(count).fill(1)), message: { key, value: null } };
      return ours(call) === theirs(call);
    });
    await fc.assert(agrees, { numRuns: 2_000 });
    const keyless = { topic: "t", partitionMetadata: partitionsWith([1, -1, 0]), message: { value: null } };
    for (const choose of [ours, theirs])
      expect(
        numbers(4)
          .map(() => `${choose(keyless)}`)
          .toSorted(),
      ).toEqual(["0", "0", "2", "2"]);
  },
);

test.concurrent("by default, keys reach the same partitions", async () => {
  const messages = (await fc.sample(keys, { numRuns: 200 })).map((key, at) => ({ key, value: `${at}` }));
  const result = await onBoth(async (scene) => {
    const [topic, producer] = await Promise.all([scene.topic("t", { partitions: 5 }), scene.producer({ idempotent: true })]);
    await producer.send({ topic, messages });
    return (await firstRecords(scene, topic, 200)).map(({ value, partition }) => `${textOf(value)}:${partition}`).toSorted();
  });
  expect(result).toHaveLength(200);
});
