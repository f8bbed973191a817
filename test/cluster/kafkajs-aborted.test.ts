import { Ottla } from "@ottla/client";
import { TestNode } from "@ottla/testbed";
import kafkajs from "kafkajs";
import { expect, test } from "vitest";

test("kafkajs skips aborted records when it starts in the middle of two transactions", async () => {
  await using node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  await ottla.admin().createTopic({ name: "orders", partitions: 1 });
  const kafka = new kafkajs.Kafka({ brokers: node.kafkaBootstrap, logLevel: kafkajs.logLevel.NOTHING });
  const failure = new Error("the order is withdrawn");
  const aborting = ottla.producer({ transactionalId: "one" }).transaction(async (one) => {
    await one.send("orders", { value: "aborted" });
    await ottla.producer({ transactionalId: "other" }).transaction(async (other) => {
      for (let count = 0; count < 2; count++) await other.send("orders", { value: "aborted" });
      throw failure;
    });
  });
  await expect(aborting).rejects.toBe(failure);
  await ottla.producer().send("orders", { value: "last" });

  const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 50 });
  await using _ = { [Symbol.asyncDispose]: () => consumer.disconnect() };
  await consumer.subscribe({ topic: "orders" });
  const values: string[] = [];
  await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) });
  consumer.seek({ topic: "orders", partition: 0, offset: "2" });
  await expect.poll(() => values, { timeout: 20_000 }).toContain("last");
  expect(values).toEqual(["last"]);
});
