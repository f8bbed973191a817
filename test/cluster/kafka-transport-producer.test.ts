// The producer over the Kafka protocol, which tells it less than gRPC does.
import { Ottla, ProduceError, SendAllError } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import type { ErrorName } from "@ottla/protocol";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { ImitatedKafka } from "./kafka-transport.test.kit.ts";

let kafka: ImitatedKafka;
beforeAll(async () => void (kafka = await ImitatedKafka.start("kafka-3.9")));
afterEach(() => kafka.cluster.faults.clear());
afterAll(() => kafka[Symbol.asyncDispose]());

const numbers = (count: number, length = 1): string[] => Array.from({ length: count }, (_, index) => String(index).padEnd(length));
const records = (values: readonly string[]): { value: string }[] => values.map((value) => ({ value }));

/** The error of each record of a `sendAll` that must fail in part; null for a record that was acknowledged. */
async function errorsOf(sending: Promise<unknown>): Promise<(string | null)[]> {
  const error = await sending.catch((cause: unknown) => cause);
  if (!(error instanceof SendAllError)) throw new Error(`sendAll has not failed: ${String(error)}`);
  return error.results.map((result) => (result instanceof ProduceError ? `${result.error} ${result.outcome}` : null));
}

test("records arrive once and in order after lost responses and temporary errors", async () => {
  const topic = await kafka.createTopic();
  await using producer = kafka.client.producer({ batchBytes: 100 });
  await producer.send(topic, { value: "first" });
  kafka.inject("Produce", { kind: "error", error: "NOT_ENOUGH_REPLICAS" });
  kafka.inject("Produce", { kind: "lost-answer" }, 2);
  kafka.inject("Produce", { kind: "error", error: "NOT_LEADER_OR_FOLLOWER" });
  kafka.inject("Produce", { kind: "lost-request" });
  await producer.sendAll(topic, records(numbers(60)));
  expect(await kafka.values(topic)).toEqual(["first", ...numbers(60)]);
});

test.each<ErrorName>(["OUT_OF_ORDER_SEQUENCE_NUMBER", "UNKNOWN_PRODUCER_ID"])("the producer continues after %s", async (error) => {
  const topic = await kafka.createTopic();
  await using producer = kafka.client.producer();
  await producer.send(topic, { value: "first" });
  kafka.inject("Produce", { kind: "error", error });
  await producer.send(topic, { value: "second" });
  expect(await kafka.values(topic)).toEqual(["first", "second"]);
});

test.each<ErrorName>(["OUT_OF_ORDER_SEQUENCE_NUMBER", "UNKNOWN_PRODUCER_ID"])(
  "a batch that may be in the log is not appended again after %s, as from a restarted broker",
  async (error) => {
    const topic = await kafka.createTopic();
    await using producer = kafka.client.producer();
    kafka.inject("Produce", { kind: "lost-answer" });
    kafka.inject("Produce", { kind: "error", error });
    await expect(producer.send(topic, { value: "first" })).rejects.toMatchObject({ error, outcome: "unknown" });
    await producer.send(topic, { value: "second" });
    expect(await kafka.values(topic)).toEqual(["first", "second"]);
  },
);

test("a duplicate counts as acknowledged, without an offset", async () => {
  await using producer = kafka.client.producer();
  kafka.inject("Produce", { kind: "error", error: "DUPLICATE_SEQUENCE_NUMBER" });
  expect(await producer.send(await kafka.createTopic(), { value: "a" })).toMatchObject({ offset: -1 });
});

test.each<[ErrorName, string]>([
  ["NOT_ENOUGH_REPLICAS", "not-appended"],
  ["NOT_ENOUGH_REPLICAS_AFTER_APPEND", "unknown"],
  ["NOT_LEADER_OR_FOLLOWER", "unknown"],
])("after %s and a final error, the outcome is %s", async (error, outcome) => {
  await using producer = kafka.client.producer();
  kafka.inject("Produce", { kind: "error", error });
  kafka.inject("Produce", { kind: "error", error: "TOPIC_AUTHORIZATION_FAILED" });
  await expect(producer.send(await kafka.createTopic(), { value: "a" })).rejects.toMatchObject({ outcome });
});

test("only a record that exceeds the topic's limit on its own fails", async () => {
  const topic = await kafka.createTopic(1, { "max.message.bytes": "1000" });
  await using producer = kafka.client.producer();
  const values = numbers(20, 200).with(7, "x".repeat(2_000));
  expect(await errorsOf(producer.sendAll(topic, records(values)))).toEqual(
    values.map((_, index) => (index === 7 ? "MESSAGE_TOO_LARGE not-appended" : null)),
  );
  expect(await kafka.values(topic)).toEqual(values.toSpliced(7, 1));
});

test("a batch is split even if its first attempt got no response", async () => {
  const topic = await kafka.createTopic(1, { "max.message.bytes": "1000" });
  await using producer = kafka.client.producer();
  kafka.inject("Produce", { kind: "lost-request" });
  await producer.sendAll(topic, records(numbers(20, 200)));
  expect(await kafka.values(topic)).toEqual(numbers(20, 200));
});

test("the halves of a batch that is in the log are not appended again", async () => {
  const topic = await kafka.createTopic();
  await using producer = kafka.client.producer();
  kafka.inject("Produce", { kind: "lost-answer" });
  // As if the topic's limit had been lowered meanwhile.
  kafka.inject("Produce", { kind: "error", error: "MESSAGE_TOO_LARGE" });
  expect(await errorsOf(producer.sendAll(topic, records(numbers(4))))).toEqual(Array(4).fill("OUT_OF_ORDER_SEQUENCE_NUMBER unknown"));
  await producer.send(topic, { value: "next" });
  expect(await kafka.values(topic)).toEqual([...numbers(4), "next"]);
});

test("a record without a key fails alone in a compacted topic", async () => {
  const topic = await kafka.createTopic(1, { "cleanup.policy": "compact" });
  await using producer = kafka.client.producer();
  const sending = producer.sendAll(topic, [{ key: "a", value: "1" }, { value: "2" }, { key: "c", value: "3" }]);
  expect(await errorsOf(sending)).toEqual([null, "INVALID_RECORD not-appended", null]);
});

test("a batch that has reached a recreated topic is not appended again when the producer learns the new id", async () => {
  const topic = await kafka.createTopic();
  await using producer = kafka.client.producer();
  await producer.send(topic, { value: "old" });
  const admin = kafka.cluster.ottla.admin();
  await admin.deleteTopics([topic]);
  await admin.createTopic({ name: topic, partitions: 1 });
  kafka.inject("Produce", { kind: "lost-answer" });
  kafka.inject("Produce", { kind: "error", error: "NOT_LEADER_OR_FOLLOWER" }, 2);
  await producer.send(topic, { value: "new" });
  expect(await kafka.values(topic)).toEqual(["new"]);
});

test("records with acks: 0 arrive", async () => {
  const topic = await kafka.createTopic();
  await using producer = kafka.client.producer({ acks: 0 });
  expect(await producer.send(topic, { value: "a" })).toMatchObject({ offset: -1 });
  await kafka.expectValues(topic, ["a"]);
});

test("with acks: 0, batches obey the topic's limit, and a record above it is rejected", async () => {
  const topic = await kafka.createTopic(1, { "max.message.bytes": "1000" });
  await using producer = kafka.client.producer({ acks: 0 });
  await producer.send(topic, { value: "small" });
  await producer.sendAll(topic, records(numbers(20, 200)));
  await expect(producer.send(topic, { value: "x".repeat(2_000) })).rejects.toMatchObject({ error: "MESSAGE_TOO_LARGE" });
  await kafka.expectValues(topic, ["small", ...numbers(20, 200)]);
});

test("with acks: 0, a batch is never sent twice, and one of a size that is known to fit waits for no response", async () => {
  const topic = await kafka.createTopic();
  await using producer = kafka.client.producer({ acks: 0 });
  kafka.inject("Produce", { kind: "lost-answer" });
  for (const value of ["a", "b"]) await producer.send(topic, { value });
  kafka.inject("Produce", { kind: "never" });
  await producer.send(topic, { value: "c" });
  await kafka.expectValues(topic, ["a", "b", "c"]);
});

test("with acks: 0, a loss to a lowered limit is logged, and all producers of the client then obey the limit", async () => {
  const topic = await kafka.createTopic();
  const logged: string[] = [];
  const logger = { ...silentLogger, error: (_: object, text: string) => void logged.push(text) };
  await using client = new Ottla({ bootstrap: kafka.cluster.bootstrap, protocol: "kafka", logger });
  const producers = [client.producer({ acks: 0 }), client.producer({ acks: 0 })] as const;
  const large = { value: "x".repeat(2_000) };
  for (const producer of producers) await producer.send(topic, large);
  await kafka.expectValues(topic, [large.value, large.value]);
  await kafka.cluster.ottla.admin().alterConfigs([{ resource: { topic }, set: { "max.message.bytes": "1000" } }]);
  await producers[0].send(topic, large);
  await expect.poll(() => logged).toEqual([expect.stringMatching(`"${topic}" with acks: 0 may be lost.*max.message.bytes`)]);
  for (const producer of producers) await expect(producer.send(topic, large)).rejects.toMatchObject({ error: "MESSAGE_TOO_LARGE" });
});

test("deliverAt is rejected by name", async () => {
  const topic = await kafka.createTopic();
  await using producer = kafka.client.producer();
  await expect(producer.send(topic, { value: "a", deliverAt: Date.now() + 60_000 })).rejects.toMatchObject({
    outcome: "not-appended",
    message: expect.stringContaining("Cannot use deliverAt over the Kafka protocol"),
  });
  expect(await kafka.values(topic)).toEqual([]);
});
