import { expect, test } from "vitest";
import { useBoth } from "./both.ts";

const { onBoth } = useBoth();

test("messages that are sent arrive, are retried after a throw, and are committed", async () => {
  const result = await onBoth(async (scene) => {
    const topic = await scene.topic("orders");
    const producer = await scene.producer();
    const messages = ["tea", "milk"].map((value) => ({ key: "ann", value, headers: { tag: ["a", "b"], source: "web" } }));
    const sent = await producer.send({ topic, messages });
    const consumer = await scene.consumer();
    await consumer.subscribe({ topics: [topic], fromBeginning: true });
    const seen: object[] = [];
    await consumer.run({
      eachMessage: async ({ message: { offset, key, value, headers } }) => {
        if (seen.push({ offset, key, value, headers }) === 2) throw new Error("once");
      },
    });
    await expect.poll(() => scene.committed()).toEqual({ "orders-0": 2 });
    return { sent, seen };
  });
  expect(result).toMatchObject({ sent: [{ baseOffset: "0" }], seen: [{ value: "<tea>" }, { value: "<milk>" }, { value: "<milk>" }] });
});
