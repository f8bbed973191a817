import { expect, test, vi } from "vitest";
import { ImitatedKafka } from "./kafka-transport.test.kit.ts";

const group = "billing";

/** The group's only offset, with the time of its last commit or renewal. */
async function stored({ cluster: { ottla } }: ImitatedKafka) {
  const { offsets } = await ottla.context.cluster.call("fetchOffsets", { case: "fetchOffsets", value: { group, partitions: [] } });
  return offsets[0]!;
}

/** The imitated Kafka 4 identifies itself as Ottla, where a group member renews no offsets. */
function hideOttla({ client }: ImitatedKafka): void {
  const { kafka: brokers } = client.context.cluster;
  const featureLevel = brokers.featureLevel.bind(brokers);
  vi.spyOn(brokers, "featureLevel").mockImplementation((name) => (name === "ottla.version" ? 0 : featureLevel(name)));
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

test.each(["classic", "consumer"] as const)(
  "a short job under the %s protocol renews its offset in the topic of sent-back dead letters",
  async (groupProtocol) => {
    await using kafka = await ImitatedKafka.start("kafka-4");
    hideOttla(kafka);
    const topic = await kafka.createTopic();
    const admin = kafka.cluster.ottla.admin();
    const { name } = await admin.createTopic({ name: `ottla-sent-back.${group}.${topic}`, partitions: 1 });
    await admin.commitGroupOffsets(group, [{ topic: name, partition: 0, offset: 0 }]);
    const beforeMs = (await stored(kafka)).commitTimeMs;
    const consumer = kafka.client.consumer({ group, topics: [topic], groupProtocol, until: "end" });
    await consumer.run({ deadLetterTopic: "failed", eachRecord() {} });
    expect((await stored(kafka)).commitTimeMs).toBeGreaterThan(beforeMs);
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

test("a job that reads inside one transaction renews a quiet partition's offset", async () => {
  await using kafka = await ImitatedKafka.start("kafka-4");
  const topic = await kafka.createTopic();
  await kafka.cluster.ottla.admin().commitGroupOffsets(group, [{ topic, partition: 0, offset: 0 }]);
  const beforeMs = (await stored(kafka)).commitTimeMs;
  const job = kafka.client.consumer({ assign: [topic], group, autoCommit: false, until: "end" });
  await using producer = kafka.client.producer({ transactionalId: "nightly" });
  await producer.transaction((tx) => tx.commitOffsets(job, []));
  await producer.transaction(() => job.run({ eachRecord() {} }));
  expect((await stored(kafka)).commitTimeMs).toBeGreaterThan(beforeMs);
});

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
