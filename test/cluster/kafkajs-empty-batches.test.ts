import { Ottla } from "@ottla/client";
import { emptyBatch, encodeBatchSync, mirrorSource, uuidFromBytes } from "@ottla/protocol";
import { TestNode } from "@ottla/testbed";
import kafkajs from "kafkajs";
import { expect, test } from "vitest";

const PATIENT = { timeout: 20_000 };

/** @returns the values that a group has read when it has committed the end offset */
async function readToEnd(node: TestNode, ottla: Ottla, endOffset: number): Promise<string[]> {
  const consumer = new kafkajs.Kafka({ brokers: node.kafkaBootstrap, logLevel: kafkajs.logLevel.NOTHING }).consumer({
    groupId: "billing",
    maxWaitTimeInMs: 50,
  });
  await using _ = { [Symbol.asyncDispose]: () => consumer.disconnect() };
  const values: string[] = [];
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await consumer.run({ eachBatch: async ({ batch }) => void values.push(...batch.messages.map(({ value }) => String(value))) });
  await expect.poll(() => ottla.admin().fetchGroupOffsets("billing"), PATIENT).toMatchObject([{ offset: endOffset }]);
  return values;
}

test("kafkajs passes the empty batch at the end of a mirror", async () => {
  await using node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  const topicId = new Uint8Array(16).fill(7);
  await ottla
    .admin()
    .createTopic({ name: "orders", partitions: 1, configs: { "mirror.source": mirrorSource(uuidFromBytes(topicId), "elsewhere") } });
  const batches = Buffer.concat([
    encodeBatchSync([{ key: null, value: "bread", timestamp: 1 }]),
    emptyBatch({ baseOffset: 1, lastOffset: 4, leaderEpoch: -1 }),
  ]);
  const value = { partitions: [{ topicId, partition: 0, expectedEndOffset: 0, batches }] };
  await expect
    .poll(() => ottla.context.cluster.call("importBatches", { case: "importBatches", value }), PATIENT)
    .toMatchObject({ partitions: [{ endOffset: 5 }] });
  expect(await readToEnd(node, ottla, 5)).toEqual(["bread"]);
});

test("kafkajs passes what compaction has removed before an open transaction", async () => {
  await using node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  await ottla.admin().alterConfigs([{ resource: { broker: "default" }, set: { "log.cleaner.backoff.ms": "100" } }]);
  await ottla.admin().createTopic({ name: "orders", partitions: 1, configs: { "segment.bytes": "1024" } });
  const producer = ottla.producer();
  await producer.send("orders", { key: "kept", value: "bread" });
  await producer.send("orders", { value: "without a key" });
  const offsets = async (): Promise<number[]> => {
    await using consumer = ottla.consumer({
      assign: [{ topic: "orders", offset: "beginning" }],
      isolation: "read_committed",
      until: "end",
    });
    const found: number[] = [];
    for await (const { offset } of consumer) found.push(offset);
    return found;
  };
  await ottla.producer({ transactionalId: "slow", compression: "none" }).transaction(async (transaction) => {
    await transaction.send("orders", { key: "begins the next segment", value: "x".repeat(900) });
    await ottla.admin().alterConfigs([{ resource: { topic: "orders" }, set: { "cleanup.policy": "compact" } }]);
    await expect.poll(offsets, PATIENT).toEqual([0]);
    expect(await readToEnd(node, ottla, 2)).toEqual(["bread"]);
  });
});
