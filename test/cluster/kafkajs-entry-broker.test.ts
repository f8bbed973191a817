import { connect, type Socket } from "node:net";
import type kafkajs from "kafkajs";
import { expect, test } from "vitest";
import { PARTITIONS, start } from "./kafkajs-cluster.ts";

const slow = { tags: "slow" } as const;
const patiently = { timeout: 20_000 };

/** Sockets for kafkajs that swallow the first request which contains `text`. `swallowed` resolves with that request's socket. */
function swallowing(text: string) {
  const { promise: swallowed, resolve } = Promise.withResolvers<Socket>();
  let hasSwallowed = false;
  const socketFactory: kafkajs.ISocketFactory = ({ host, port, onConnect }) => {
    const socket = connect({ host, port }, onConnect);
    const write = socket.write.bind(socket);
    socket.write = (request: Buffer): boolean => {
      if (hasSwallowed || !request.includes(text)) return write(request);
      hasSwallowed = true;
      resolve(socket);
      return true;
    };
    return socket;
  };
  return { socketFactory, swallowed };
}

test.for([
  { name: "a default producer", options: {} },
  { name: "an idempotent producer", options: { idempotent: true } },
  { name: "a transaction", options: { idempotent: true, transactionalId: "billing" } },
])("$name stores the whole send when a request is lost and its partition gets another leader", slow, async ({ options }) => {
  const { socketFactory, swallowed } = swallowing("0 000000");
  await using cluster = await start(options, {}, { socketFactory });
  const transaction = "transactionalId" in options ? await cluster.producer.transaction() : undefined;
  const sending = cluster.send(transaction);
  const socket = await swallowed;
  await cluster.moveLeader(1);
  socket.end();
  await sending;
  await transaction?.commit();
  await expect.poll(cluster.stored, patiently).toEqual(cluster.sent());
});

test("records without a key are all stored when a request is lost, although the retry spreads them anew", slow, async () => {
  const { socketFactory, swallowed } = swallowing("first");
  await using cluster = await start({}, {}, { socketFactory });
  const sending = cluster.producer.send({ topic: "orders", messages: [{ value: "first" }, { value: "second" }] });
  (await swallowed).end();
  await sending;
  expect((await cluster.stored()).toSorted()).toEqual(["first", "second"]);
});

test("the admin of kafkajs sees the real leaders", slow, async () => {
  await using cluster = await start();
  const admin = cluster.kafka.admin();
  cluster.stack.defer(() => admin.disconnect());
  const { topics } = await admin.fetchTopicMetadata({ topics: ["orders"] });
  expect(topics[0]?.partitions.map(({ leader }) => leader)).toEqual([1, 2, 3]);
});

test.for([true, false])(
  "brokers warn of a producer only if it sees the real leaders (allowAutoTopicCreation: %s)",
  slow,
  async (allows) => {
    await using cluster = await start({ allowAutoTopicCreation: allows, metadataMaxAge: 0 });
    const admin = cluster.kafka.admin();
    cluster.stack.defer(() => admin.disconnect());
    await admin.fetchTopicMetadata({ topics: ["orders"] });
    await cluster.send();
    await cluster.send();
    expect(cluster.warnings.some((text) => text.includes("allowAutoTopicCreation"))).toBe(!allows);
  },
);

/** Starts a consumer of `topic`, and returns the values that it has got so far, partition after partition. */
async function consume({ kafka, stack }: Awaited<ReturnType<typeof start>>, topic: string, options: Partial<kafkajs.ConsumerConfig> = {}) {
  const values = PARTITIONS.map((): string[] => []);
  const consumer = kafka.consumer({ groupId: "readers", maxWaitTimeInMs: 500, ...options });
  stack.defer(() => consumer.disconnect());
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({ eachMessage: async ({ partition, message }) => void values[partition]?.push(String(message.value)) });
  return () => values.flat();
}

test("a consumer gets the committed records of partitions that its entry broker has no replica of", slow, async () => {
  await using cluster = await start({ idempotent: true, transactionalId: "billing" });
  await cluster.ottla.admin().createTopic({ name: "spread", assignments: [[1], [2], [3]] });
  async function write(word: string, end: "commit" | "abort"): Promise<void> {
    const transaction = await cluster.producer.transaction();
    await transaction.send({ topic: "spread", messages: PARTITIONS.map((partition) => ({ partition, value: `${word} ${partition}` })) });
    await transaction[end]();
  }
  await write("old", "commit");
  await write("aborted", "abort");
  const got = await consume(cluster, "spread");
  await expect.poll(got, patiently).toEqual(["old 0", "old 1", "old 2"]);
  await write("new", "commit");
  await expect.poll(got, patiently).toEqual(["old 0", "new 0", "old 1", "new 1", "old 2", "new 2"]);
});

test("a consumer commits its offsets at a new coordinator after it has missed the stop of its entry broker", slow, async () => {
  await using cluster = await start();
  const consumer = cluster.kafka.consumer({ groupId: "readers", maxWaitTimeInMs: 100, retry: { retries: 20, maxRetryTime: 300 } });
  cluster.stack.defer(() => consumer.disconnect());
  const crashes: unknown[] = [];
  consumer.on(consumer.events.CRASH, ({ payload }) => crashes.push(payload.error));
  let entry = -1;
  consumer.on(consumer.events.REQUEST, ({ payload }) => {
    if (payload.apiName === "JoinGroup") entry = cluster.brokers.indexOf(payload.broker);
  });
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  let stopped: Promise<void> | undefined;
  await consumer.run({ eachMessage: async () => void (await (stopped ??= cluster.nodes[entry]?.close())) });
  await cluster.send();
  const admin = cluster.kafka.admin();
  cluster.stack.defer(() => admin.disconnect());
  await expect.poll(() => stopped?.then(() => "stopped"), patiently).toBe("stopped");
  const committed = async () =>
    (await admin.fetchOffsets({ groupId: "readers", topics: ["orders"] }))[0]?.partitions.map(({ offset }) => offset);
  await expect.poll(committed, patiently).toEqual(["1", "1", "1"]);
  expect(crashes).toEqual([]);
});

test("a consumer gets each record once and in order while leaders move", slow, async () => {
  await using cluster = await start({ idempotent: true });
  const got = await consume(cluster, "orders");
  await cluster.whileSending(cluster.send, async () => {
    for (const to of [1, 2, 0]) await cluster.moveLeader(to);
  });
  await expect.poll(got, patiently).toEqual(cluster.sent());
});
