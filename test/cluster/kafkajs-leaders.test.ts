import { describe, expect, test } from "vitest";
import { start } from "./kafkajs-cluster.ts";

const slow = { tags: "slow" } as const;

describe.for([
  { name: "through its entry broker", view: {} },
  { name: "knowing the real leaders", view: { allowAutoTopicCreation: false } },
])("$name", ({ view }) => {
  test.for([-1, 1, 0])("kafkajs with acks=%i loses and repeats no record when a leader moves between two sends", slow, async (acks) => {
    await using cluster = await start(view);
    await cluster.send();
    await cluster.moveLeader(1);
    await Promise.all(Array.from({ length: 20 }, () => cluster.send(cluster.producer, acks)));
    // kafkajs does not keep the order of concurrent sends.
    await expect.poll(async () => (await cluster.stored()).toSorted(), { timeout: 20_000 }).toEqual(cluster.sent());
  });
});

test.for(["CreateTime", "LogAppendTime"])("idempotent kafkajs stores each record once while leaders move, with %s", slow, async (type) => {
  await using cluster = await start({ idempotent: true }, { "message.timestamp.type": type });
  await cluster.whileSending(cluster.send, async () => {
    for (const to of [1, 2, 0, 1, 0, 2]) await cluster.moveLeader(to);
  });
  expect(await cluster.stored()).toEqual(cluster.sent());
});

test("the transactions of kafkajs are complete while leaders move", slow, async () => {
  await using cluster = await start({ transactionalId: "billing", idempotent: true });
  const sendInTransaction = async (): Promise<void> => {
    const transaction = await cluster.producer.transaction();
    await cluster.send(transaction);
    await transaction.commit();
  };
  await cluster.whileSending(sendInTransaction, async () => {
    for (const to of [1, 2, 0, 1]) await cluster.moveLeader(to);
  });
  await expect.poll(cluster.stored, { timeout: 20_000 }).toEqual(cluster.sent());
});

test("kafkajs loses no record when its entry broker stops gracefully", slow, async () => {
  await using cluster = await start();
  await cluster.send();
  const stopped = cluster.stopEntryBroker();
  await Promise.all(Array.from({ length: 5 }, () => cluster.whileSending(cluster.send, async () => stopped)));
  // Without idempotence, a write that was waiting for its commit may be stored twice.
  expect([...new Set(await cluster.stored())].toSorted()).toEqual(cluster.sent());
});

test.for([
  { sizes: "one size", counts: [1] },
  { sizes: "several sizes", counts: [1, 2, 3] },
])("idempotent kafkajs stores sends of $sizes once when its entry broker stops gracefully", slow, async ({ counts }) => {
  await using cluster = await start({ idempotent: true });
  let sends = 0;
  const send = (): Promise<void> => cluster.send(cluster.producer, -1, counts[sends++ % counts.length]);
  await cluster.whileSending(send, async () => cluster.stopEntryBroker());
  await send();
  expect(await cluster.stored()).toEqual(cluster.sent());
});
