import { expect, test, vi } from "vitest";
import { ImitatedKafka } from "./kafka-transport.test.kit.ts";

const group = "billing";

test("a member under Kafka's consumer protocol renews the offset of a quiet partition in a short job", async () => {
  await using kafka = await ImitatedKafka.start("kafka-4");
  // The imitation of Kafka 4 still tells the client that it is Ottla, where a member's offsets need no renewal.
  vi.spyOn(kafka.client.context.cluster, "isOttla", "get").mockReturnValue(false);
  const topic = await kafka.createTopic();
  const { ottla } = kafka.cluster;
  await ottla.admin().commitGroupOffsets(group, [{ topic, partition: 0, offset: 0 }]);
  const commitTimeMs = async (): Promise<number> => {
    const { offsets } = await ottla.context.cluster.call("fetchOffsets", { case: "fetchOffsets", value: { group, partitions: [] } });
    return Math.max(...offsets.map((each) => each.commitTimeMs));
  };
  const beforeMs = await commitTimeMs();
  await kafka.client.consumer({ group, topics: [topic], groupProtocol: "consumer", until: "end" }).run({ eachRecord() {} });
  expect(await commitTimeMs()).toBeGreaterThan(beforeMs);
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
  // For Kafka, this is what the fenced process's renewal looks like.
  await commitStartOffset();
  await Promise.all([successor.close(), running]);
  expect(await offsets()).toEqual([1]);
});
