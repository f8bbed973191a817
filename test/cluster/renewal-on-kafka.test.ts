import type { Ottla } from "@ottla/client";
import { expect, test, vi } from "vitest";
import { ImitatedKafka } from "./kafka-transport.test.kit.ts";

const group = "billing";

/** The group's only offset, with the time of its last commit or renewal. */
async function stored({ cluster: { ottla } }: ImitatedKafka) {
  const { offsets } = await ottla.context.cluster.call("fetchOffsets", { case: "fetchOffsets", value: { group, partitions: [] } });
  return offsets[0]!;
}

/** The imitated Kafka 4 identifies itself as Ottla, where a group member renews no offsets, and no consumer renews in a transaction. */
function hideOttla({ client }: ImitatedKafka): void {
  const { kafka: brokers } = client.context.cluster;
  const featureLevel = brokers.featureLevel.bind(brokers);
  vi.spyOn(brokers, "featureLevel").mockImplementation((name) => (name === "ottla.version" ? 0 : featureLevel(name)));
}

/** Makes the cluster look like Ottla below metadata.version 17, where a consumer with `assign` renews its offsets. */
function beforeUpgrade({ context: { cluster } }: Ottla): void {
  const call = cluster.call.bind(cluster);
  cluster.call = async (name, request, limits) => {
    const answer = await call(name, request, limits);
    return name === "fetchOffsets" ? { ...answer, keepsOffsets: false } : answer;
  };
}

test("a member under Kafka's consumer protocol renews the offset of a quiet partition in a short job", async () => {
  await using kafka = await ImitatedKafka.start("kafka-4");
  hideOttla(kafka);
  const topic = await kafka.createTopic();
  const { ottla } = kafka.cluster;
  await ottla.admin().commitGroupOffsets(group, [{ topic, partition: 0, offset: 0 }]);
  const beforeMs = (await stored(kafka)).commitTimeMs;
  await kafka.client.consumer({ group, topics: [topic], groupProtocol: "consumer", until: "end" }).run({ eachRecord() {} });
  expect((await stored(kafka)).commitTimeMs).toBeGreaterThan(beforeMs);
});

test("runExactlyOnce with assign repeats its commit if the renewal of a process that it has fenced undoes it", async () => {
  await using kafka = await ImitatedKafka.start("kafka-3.9");
  const topic = await kafka.createTopic();
  const admin = kafka.cluster.ottla.admin();
  const commitStartOffset = () => admin.commitGroupOffsets(group, [{ topic, partition: 0, offset: 0 }]);
  const offsets = async (): Promise<number[]> => (await admin.fetchGroupOffsets(group)).map(({ offset }) => offset);
  await commitStartOffset();
  await kafka.client.producer().send(topic, { value: "a" });
  const successor = kafka.client.consumer({ assign: [topic], group });
  const running = successor.runExactlyOnce({ eachRecord() {} });
  await expect.poll(async () => (await successor.lag()).total).toBe(0);
  await expect.poll(offsets).toEqual([1]);
  // This commit stands in for a late renewal by the fenced process, which Kafka sees as an ordinary commit of the old offset.
  await commitStartOffset();
  await Promise.all([successor.close(), running]);
  expect(await offsets()).toEqual([1]);
});

test("a consumer that commits in its own transactions logs an error if a renewal has got no response", async () => {
  await using kafka = await ImitatedKafka.start("kafka-3.9");
  const topic = await kafka.createTopic();
  await kafka.cluster.ottla.admin().commitGroupOffsets(group, [{ topic, partition: 0, offset: 0 }]);
  const { cluster } = kafka.client.context;
  const logged = vi.spyOn(cluster, "warnOnce");
  const calls = vi.spyOn(cluster, "call");
  kafka.inject("OffsetCommit", { kind: "lost-request" });
  const consumer = kafka.client.consumer({ assign: [topic], group, autoCommit: false });
  await using producer = kafka.client.producer({ transactionalId: "by-hand" });
  const running = consumer.run({ eachRecord: () => producer.transaction((tx) => tx.commitOffsets(consumer)) });
  await expect.poll(() => calls.mock.calls.some(([name]) => name === "commitOffsets")).toBe(true);
  await kafka.client.producer().send(topic, { value: "a" });
  await expect.poll(() => kafka.cluster.ottla.admin().fetchGroupOffsets(group)).toMatchObject([{ offset: 1 }]);
  await Promise.all([consumer.close(), running]);
  expect(logged.mock.calls.map(([, text]) => text)).toEqual([expect.stringContaining("a renewal of the offsets")]);
});

test.each([
  { first: "tx.commitOffsets(consumer, [])", imitate: "kafka-3.9", isLogged: false },
  { first: "an empty transaction", imitate: "kafka-3.9", isLogged: true },
  { first: "an empty transaction", imitate: "kafka-4", isLogged: false }, // this imitation still identifies itself as Ottla
  { first: "no transaction", imitate: "kafka-3.9", isLogged: false },
] as const)(
  "on $imitate, if the producer runs $first before its consumer reads, the error about unfenced offset renewals is logged: $isLogged",
  async ({ first, imitate, isLogged }) => {
    await using kafka = await ImitatedKafka.start(imitate);
    const topic = await kafka.createTopic();
    await kafka.client.producer().send(topic, { value: "a" });
    const logged = vi.spyOn(kafka.client.context.cluster, "warnOnce");
    const consumer = kafka.client.consumer({ assign: [topic], group, offsetReset: "earliest", autoCommit: false, until: "end" });
    await using producer = kafka.client.producer({ transactionalId: "by-hand" });
    if (first !== "no transaction")
      await producer.transaction((tx) => (first === "an empty transaction" ? null : tx.commitOffsets(consumer, [])));
    await consumer.run({ eachRecord: () => producer.transaction((tx) => tx.commitOffsets(consumer)) });
    await expect.poll(() => kafka.cluster.ottla.admin().fetchGroupOffsets(group)).toMatchObject([{ offset: 1 }]);
    expect(logged.mock.calls.map(([, text]) => text)).toEqual(isLogged ? [expect.stringContaining("began to read before")] : []);
  },
);

test.each(["kafka-3.6", "kafka-3.9", "kafka-4"] as const)(
  "on %s, runExactlyOnce renews a quiet partition's offset in a transaction",
  async (imitate) => {
    await using kafka = await ImitatedKafka.start(imitate);
    hideOttla(kafka);
    const topic = await kafka.createTopic();
    const { ottla } = kafka.cluster;
    await ottla.admin().commitGroupOffsets(group, [{ topic, partition: 0, offset: 0, metadata: "kept" }]);
    const before = await stored(kafka);
    // The broker rejects plain OffsetCommit requests, so the consumer can renew the offset only in a transaction.
    kafka.inject("OffsetCommit", { kind: "error", error: "GROUP_AUTHORIZATION_FAILED" }, 100);
    await kafka.client.consumer({ assign: [topic], group, until: "end" }).runExactlyOnce({ eachRecord() {} });
    await expect.poll(async () => (await stored(kafka)).commitTimeMs).toBeGreaterThan(before.commitTimeMs);
    expect(await stored(kafka)).toMatchObject({ offset: 0, metadata: "kept" });
  },
);

test.each([
  { protocol: "grpc", node: "a new node" },
  { protocol: "kafka", node: "a new node" },
  { protocol: "grpc", node: "an older node among new ones" },
] as const)(
  "an offset renewal that reaches $node over $protocol does not undo an administrator's offset reset",
  async ({ protocol, node }) => {
    await using kafka = await ImitatedKafka.start("kafka-4");
    const topic = await kafka.createTopic();
    const admin = kafka.cluster.ottla.admin();
    await kafka.client.producer().send(topic, { value: "a" });
    await admin.commitGroupOffsets(group, [{ topic, partition: 0, offset: 1 }]);
    const client = protocol === "kafka" ? kafka.client : kafka.cluster.ottla;
    beforeUpgrade(client);
    const { cluster } = client.context;
    const call = cluster.call.bind(cluster);
    const spy = vi.spyOn(cluster, "call").mockImplementation(async (name, request, limits) => {
      if (request.case !== "commitOffsets") return await call(name, request, limits);
      spy.mockRestore();
      await admin.commitGroupOffsets(group, [{ topic, partition: 0, offset: 0 }]);
      // An older node drops the field that it does not know.
      if (node !== "a new node") request.value.renewal = undefined;
      return await call(name, request, limits);
    });
    await client.consumer({ assign: [topic], group, until: "end" }).runExactlyOnce({ eachRecord() {} });
    expect(await admin.fetchGroupOffsets(group)).toMatchObject([{ offset: 0 }]);
  },
);

test.each(["grpc", "kafka"])(
  "on Ottla below metadata.version 17 over %s, a job that reads inside one transaction renews a quiet partition's offset",
  async (protocol) => {
    await using kafka = await ImitatedKafka.start("kafka-4");
    const topic = await kafka.createTopic();
    const { ottla } = kafka.cluster;
    await ottla.admin().commitGroupOffsets(group, [{ topic, partition: 0, offset: 0 }]);
    const beforeMs = (await stored(kafka)).commitTimeMs;
    const client = protocol === "kafka" ? kafka.client : ottla;
    beforeUpgrade(client);
    const job = client.consumer({ assign: [topic], group, autoCommit: false, until: "end" });
    await using producer = client.producer({ transactionalId: "nightly" });
    await producer.transaction((tx) => tx.commitOffsets(job, []));
    await producer.transaction(() => job.run({ eachRecord() {} }));
    expect((await stored(kafka)).commitTimeMs).toBeGreaterThan(beforeMs);
  },
);

test("a group member that calls tx.commitOffsets(consumer, []) before it reads renews its offset in a transaction", async () => {
  await using kafka = await ImitatedKafka.start("kafka-4");
  hideOttla(kafka);
  const topic = await kafka.createTopic();
  await kafka.cluster.ottla.admin().commitGroupOffsets(group, [{ topic, partition: 0, offset: 0 }]);
  const before = await stored(kafka);
  kafka.inject("OffsetCommit", { kind: "error", error: "GROUP_AUTHORIZATION_FAILED" }, 100);
  const consumer = kafka.client.consumer({ group, topics: [topic], groupProtocol: "consumer", autoCommit: false, until: "end" });
  await using producer = kafka.client.producer({ transactionalId: "by-hand" });
  await producer.transaction((tx) => tx.commitOffsets(consumer, []));
  await consumer.run({ eachRecord() {} });
  await expect.poll(async () => (await stored(kafka)).commitTimeMs).toBeGreaterThan(before.commitTimeMs);
});
