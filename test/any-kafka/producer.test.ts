import { Ottla, ProduceError, SendAllError } from "@ottla/client";
import { afterAll, expect, test, vi } from "vitest";
import { bootstrap, createTopic, version } from "./rig/cluster.ts";

const ottla = new Ottla({ bootstrap, protocol: "kafka", logger: false });
afterAll(() => ottla.close());

async function valuesOf(topic: string): Promise<string[]> {
  const values: string[] = [];
  await using consumer = ottla.consumer({ assign: [topic], until: "end" });
  for await (const { value } of consumer) values.push(String(value).trimEnd());
  return values;
}

test.for([
  ["MESSAGE_TOO_LARGE", { "max.message.bytes": "2000" }, { value: "x".repeat(3_000) }, "larger than"],
  ["INVALID_RECORD", { "cleanup.policy": "compact" }, { key: null }, "without key"],
  ["INVALID_TIMESTAMP", { "message.timestamp.before.max.ms": "3600000" }, { timestamp: 1 }, "out of range"],
] as const)("a record that gets %s fails alone, and the others keep their order", async ([code, configs, fault, text], { skip }) => {
  skip(version === "kfake", "kfake checks only the size of a batch, and does not say why it rejects one");
  const topic = await createTopic("producer", 1, configs);
  await using producer = ottla.producer();
  const numbers = Array.from({ length: 40 }, (_, index) => String(index));
  const records = numbers.map((number, index) => ({ key: number, value: number.padEnd(200), ...(index === 7 && fault) }));
  const failure = await producer.sendAll(topic, records).catch((cause: unknown) => cause);
  const errors = failure instanceof SendAllError ? failure.results.filter((result) => result instanceof ProduceError) : [];
  expect(errors).toMatchObject([{ error: code, outcome: "not-appended", message: expect.stringContaining(text) }]);
  expect(await valuesOf(topic)).toEqual(numbers.toSpliced(7, 1));
});

test.each([0, 1] as const)("records with acks: %i arrive", async (acks) => {
  const topic = await createTopic("producer");
  await using producer = ottla.producer({ acks });
  for (const value of ["a", "b"]) await producer.send(topic, { value });
  await expect.poll(() => valuesOf(topic)).toEqual(["a", "b"]);
});

test("producers continue in a topic that was deleted and created again", async () => {
  const name = await createTopic("producer");
  // A client of their own, so that they do not learn of the new topic from the admin's requests.
  await using client = new Ottla({ bootstrap, protocol: "kafka", logger: false });
  const plain = client.producer();
  const transactional = client.producer({ transactionalId: name });
  await plain.send(name, { value: "old" });
  await transactional.transaction((tx) => tx.send(name, { value: "old" }));
  await expect.poll(() => valuesOf(name)).toEqual(["old", "old"]);
  await ottla.admin().deleteTopics([name]);
  await ottla.admin().createTopic({ name, partitions: 1 });
  await plain.send(name, { value: "plain" });
  // With transactions v1 the broker may reject the sequence of the old topic once.
  await vi.waitFor(() => transactional.transaction((tx) => tx.send(name, { value: "transactional" })), { timeout: 30_000 });
  await expect.poll(() => valuesOf(name)).toEqual(["plain", "transactional"]);
});
