import { type Cluster, startCluster } from "@ottla/test";
import type { KafkaConfig } from "kafkajs";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { libraries, Scene } from "./both.ts";
import { failureOf, firstValues, sendValue } from "./producing.ts";
import { Switch } from "./switch.ts";

let first: Cluster;
let second: Cluster;
beforeAll(async () => void ([first, second] = await Promise.all([startCluster(), startCluster()])));
afterAll(() => Promise.all([first.close(), second.close()]));

/** A program on the first cluster, whichever the scene is on. None of its calls ends by its timeout. */
async function start(scene: Scene, config: Partial<KafkaConfig> = {}) {
  const address = new Switch();
  await address.leadTo(first.kafkaBootstrap);
  const kafka = scene.kafka({ socketFactory: address.socketFactory, requestTimeout: 3_000_000, ...config });
  return { address, kafka, topic: await scene.topic("t") };
}

describe.concurrent.each(Object.entries(libraries))("%s", (_, library) => {
  test("a producer and an admin continue with a cluster that replaces theirs", async () => {
    await using scene = new Scene(library, second.kafkaBootstrap);
    const { address, kafka, topic } = await start(scene);
    const [producer, admin] = [await scene.connect(kafka.producer()), await scene.connect(kafka.admin())];
    await sendValue(producer, topic, "old");
    const { clusterId } = await admin.describeCluster();
    await address.leadTo(scene.brokers);
    expect(await sendValue(producer, topic, "new")).toMatchObject([{ baseOffset: "0" }]);
    expect((await admin.describeCluster()).clusterId).not.toBe(clusterId);
  });

  test.each([0, 2])("with %i retries, calls fail while the port is refused, and work again afterwards", async (retries) => {
    await using scene = new Scene(library, first.kafkaBootstrap);
    const { address, kafka, topic } = await start(scene, { retry: { retries, initialRetryTime: 10 } });
    const [producer, admin] = [await scene.connect(kafka.producer()), await scene.connect(kafka.admin())];
    await sendValue(producer, topic);
    await address.leadTo([]);
    const calls = [sendValue(producer, topic), sendValue(producer, `${topic}2`), admin.describeCluster(), admin.fetchTopicOffsets(topic)];
    const errors = await Promise.all(calls.map(failureOf));
    for (const error of errors) expect(error.message).toMatch(/^Connection error: connect ECONNREFUSED 127.0.0.1:\d+/);
    await address.leadTo(scene.brokers);
    await admin.describeCluster();
    expect(await sendValue(producer, topic)).toMatchObject([{ baseOffset: "1" }]);
  });
});

test.concurrent.each([false, true])(
  "pending sends reach the new cluster in order, with one warning (idempotent: %s)",
  async (idempotent) => {
    await using scene = new Scene(libraries.ottla, second.kafkaBootstrap);
    const lines: string[] = [];
    const { address, kafka, topic } = await start(scene, { logLevel: 2, logCreator: () => (entry) => lines.push(entry.log.message) });
    const producer = await scene.connect(kafka.producer({ idempotent }));
    await sendValue(producer, topic, "old");
    await address.leadTo([]);
    const calls = Array.from({ length: 30 }, (_, at) => (at % 3 === 0 ? [`${at}a`, `${at}b`] : [`${at}`]));
    const sends = calls.map((values) => producer.send({ topic, messages: values.map((value) => ({ value })) }));
    await Promise.all([...sends, address.leadTo(scene.brokers)]);
    expect(await firstValues(scene, topic, 40)).toEqual(calls.flat());
    expect(lines.filter((line) => line.includes("has replaced"))).toHaveLength(1);
  },
);

test.concurrent.each(["commit", "abort"] as const)(
  "a transaction does not span two clusters, and the one after its %s works",
  async (end) => {
    await using scene = new Scene(libraries.ottla, second.kafkaBootstrap);
    const { address, kafka, topic } = await start(scene);
    const producer = await scene.connect(kafka.producer({ transactionalId: topic }));
    const open = await producer.transaction();
    await sendValue(open, topic, "first half");
    await address.leadTo(scene.brokers);
    await expect(end === "commit" ? open.commit() : sendValue(open, topic, "second half")).rejects.toThrow("has replaced");
    await open.abort();
    const next = await producer.transaction();
    await sendValue(next, topic, "whole");
    await next.commit();
    expect(await firstValues(scene, topic, 1)).toEqual(["whole"]);
  },
);

test.concurrent.each([
  [{}, ["before", "retried", "after"]],
  [{ idempotent: false }, ["before", "retried", "retried"]],
])("after a lost response, a producer with the options %j has stored %j", async (options, expected) => {
  await using scene = new Scene(libraries.ottla, first.kafkaBootstrap);
  const { address, kafka, topic } = await start(scene);
  const producer = await scene.connect(kafka.producer(options));
  await sendValue(producer, topic, "before");
  address.dropResponses();
  const retried = sendValue(producer, topic, "retried");
  await firstValues(scene, topic, 2);
  await Promise.all([address.leadTo(scene.brokers), retried]);
  await sendValue(producer, topic, "after");
  expect(await firstValues(scene, topic, 3)).toEqual(expected);
});

test.concurrent("an idempotent producer does not resend what the old cluster may have stored", async () => {
  await using scene = new Scene(libraries.ottla, first.kafkaBootstrap);
  const { address, kafka, topic } = await start(scene);
  const producer = await scene.connect(kafka.producer({ idempotent: true }));
  await sendValue(producer, topic);
  address.dropResponses();
  const failure = failureOf(sendValue(producer, topic));
  await firstValues(scene, topic, 2);
  await address.leadTo(second.kafkaBootstrap);
  expect((await failure).message).toContain("has replaced");
  expect(await sendValue(producer, topic)).toMatchObject([{ baseOffset: "0" }]);
});

test.concurrent("a transaction begins on a standby whose brokers have other addresses, once the old ones are gone", async () => {
  await using scene = new Scene(libraries.ottla, second.kafkaBootstrap);
  await using old = await startCluster();
  let brokers = old.kafkaBootstrap;
  const topic = await scene.topic("t");
  const producer = await scene.connect(scene.kafka({ brokers: () => brokers }).producer({ transactionalId: topic }));
  brokers = scene.brokers;
  await sendValue(producer, topic, "old");
  await old.close();
  const transaction = await producer.transaction();
  await sendValue(transaction, topic, "new");
  await transaction.commit();
  expect(await firstValues(scene, topic, 1)).toEqual(["new"]);
});
