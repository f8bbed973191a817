import type { Transaction } from "kafkajs";
import { expect, test } from "vitest";
import { type Scene, useBoth } from "./both.ts";
import { failureOf, firstValues, sendValue } from "./producing.ts";

const { onBoth, onOttla } = useBoth();
const INVALID = { name: "KafkaJSNonRetriableError", retriable: false };
/** A new cluster takes a while to start its coordinators. */
const retry = { retries: 100, initialRetryTime: 100, maxRetryTime: 500 };

const producerOf = (scene: Scene, config = {}) =>
  scene.connect(
    scene.kafka({ retry }).producer({ transactionalId: `${scene.prefix}id`, idempotent: true, allowAutoTopicCreation: false, ...config }),
  );
const offsetOf = (scene: Scene, topic: string, offset: string) => ({
  consumerGroupId: scene.group,
  topics: [{ topic, partitions: [{ partition: 0, offset }] }],
});

test.concurrent("messages and offsets count after a commit, and not after an abort", async (context) => {
  const result = await onBoth(async (scene) => {
    const [topic, producer] = await Promise.all([scene.topic("t"), producerOf(scene)]);
    // kafkajs does not wait for the coordinator of the group to start.
    await scene.committed();
    for (const [offset, end] of [
      ["1", "abort"],
      ["2", "commit"],
      ["3", "abort"],
    ] as const) {
      const transaction = await producer.transaction();
      await sendValue(transaction, topic, offset);
      await transaction.sendBatch({ topicMessages: [{ topic, messages: [{ value: end }] }], compression: 1 });
      await transaction.sendOffsets(offsetOf(scene, topic, offset));
      await transaction[end]();
    }
    await sendValue(producer, topic, "outside");
    await context.expect.poll(() => scene.committed()).toEqual({ "t-0": 2 });
    return firstValues(scene, topic, 3);
  });
  expect(result).toEqual(["2", "commit", "outside"]);
});

test.concurrent("a transaction requires a transactional id, cannot overlap another, and is unusable after its end", async () => {
  const result = await onBoth(async (scene) => {
    const [topic, producer, plain] = await Promise.all([scene.topic("t"), producerOf(scene), scene.producer()]);
    const transaction = await producer.transaction();
    const before = [transaction.isActive(), await failureOf(plain.transaction()), await failureOf(producer.transaction())];
    await transaction.commit();
    const late = [
      sendValue(transaction, topic),
      transaction.sendOffsets(offsetOf(scene, topic, "1")),
      transaction.commit(),
      transaction.abort(),
    ];
    return [...before, transaction.isActive(), ...(await Promise.all(late.map(failureOf)))];
  });
  expect(result).toEqual([true, INVALID, INVALID, false, INVALID, INVALID, INVALID, INVALID]);
});

test.concurrent("a second producer fences the first with its first transaction, and not by connecting", async () => {
  const result = await onBoth(async (scene) => {
    const [topic, first] = await Promise.all([scene.topic("t"), producerOf(scene)]);
    const kept = await first.transaction();
    const second = await producerOf(scene);
    await sendValue(kept, topic, "kept");
    await kept.commit();
    const fenced = await first.transaction();
    await sendValue(fenced, topic, "fenced");
    const next = await second.transaction();
    const error = await failureOf(fenced.commit());
    await sendValue(next, topic, "next");
    await next.commit();
    return [error, await firstValues(scene, topic, 2)];
  });
  expect(result).toEqual([{ name: "KafkaJSProtocolError", retriable: false, type: "INVALID_PRODUCER_EPOCH" }, ["kept", "next"]]);
});

test.concurrent("the broker gets transactionTimeout", async () => {
  const result = await onBoth(async (scene) =>
    failureOf((await producerOf(scene, { idempotent: false, transactionTimeout: 80_000_000 })).transaction()),
  );
  expect(result).toMatchObject({ type: "INVALID_TRANSACTION_TIMEOUT" });
});

test.concurrent.each<[string, (transaction: Transaction, topic: string, scene: Scene) => Promise<unknown>]>([
  ["a missing topic", (transaction, topic) => sendValue(transaction, `${topic}-missing`)],
  ["an invalid message", (transaction, topic) => sendValue(transaction, topic, "v", { messages: [{}] })],
  ["a message that is too large", (transaction, topic) => sendValue(transaction, topic, "x".repeat(3_000))],
  ["an invalid offset", (transaction, topic, scene) => transaction.sendOffsets(offsetOf(scene, topic, "NaN"))],
])("%s fails the commit, and the next transaction works", async (_, fail) => {
  await onOttla(async (scene) => {
    const [topic, producer] = await Promise.all([scene.topic("t", { configs: { "max.message.bytes": "2000" } }), producerOf(scene)]);
    const failed = await producer.transaction();
    await sendValue(failed, topic, "half");
    const [ofCall, ofCommit] = await Promise.all([failureOf(fail(failed, topic, scene)), failureOf(failed.commit())]);
    expect(ofCommit.message).toBe(ofCall.message);
    await failed.abort();
    const next = await producer.transaction();
    await sendValue(next, topic, "whole");
    await next.commit();
    expect(await firstValues(scene, topic, 1)).toEqual(["whole"]);
  });
});

test.concurrent("disconnect aborts an open transaction, and completes a commit with its pending sends", () =>
  onOttla(async (scene) => {
    const [topic, producer] = await Promise.all([scene.topic("t"), producerOf(scene, { transactionTimeout: 900_000 })]);
    const committed = await producer.transaction();
    await Promise.all([sendValue(committed, topic, "committed"), committed.commit(), producer.disconnect()]);
    await producer.connect();
    const open = await producer.transaction();
    await sendValue(open, topic, "open");
    await producer.disconnect();
    await failureOf(open.commit());
    await sendValue(await scene.producer(), topic, "later");
    expect(await firstValues(scene, topic, 2)).toEqual(["committed", "later"]);
  }));

test.concurrent("an id that is too long is rejected", async () => {
  const transactionalId = "x".repeat(2_000);
  expect(await onOttla(async (scene) => failureOf((await producerOf(scene, { transactionalId })).transaction()))).toEqual(INVALID);
});
