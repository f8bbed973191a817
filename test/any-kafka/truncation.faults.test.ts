import { Ottla } from "@ottla/client";
import { expect, test } from "vitest";
import { actOnBroker, hasOwnBrokers, NO_OWN_BROKERS, partitionsAt } from "./rig/brokers.ts";
import { bootstrap, createTopicNamed, uniqueName } from "./rig/cluster.ts";
import { take } from "./rig/read.ts";

test("after an unclean election a consumer continues with the records that replaced the lost ones, or fails", async ({ skip }) => {
  skip(!hasOwnBrokers, NO_OWN_BROKERS);
  const topic = uniqueName("truncated");
  await createTopicNamed(topic, {
    replicaAssignment: [{ partition: 0, replicas: [1, 2] }],
    configEntries: [
      { name: "unclean.leader.election.enable", value: "true" },
      { name: "min.insync.replicas", value: "1" },
    ],
  });
  await using ottla = new Ottla({ bootstrap });
  const send = async (...values: string[]): Promise<void> => {
    await using producer = ottla.producer();
    for (const value of values) await producer.send(topic, { value });
  };
  await using continuing = ottla.consumer({ assign: [topic], offsetReset: "earliest" });
  await using failing = ottla.consumer({ assign: [{ topic, offset: 0 }], offsetReset: "none" });
  const [records, recordsUntilLoss] = [continuing[Symbol.asyncIterator](), failing[Symbol.asyncIterator]()];
  await send("kept");
  try {
    await actOnBroker("freeze", 2);
    await expect.poll(() => partitionsAt(3, topic)).toMatchObject([{ isr: [1] }]);
    await send("lost", "lost");
    for (const each of [records, recordsUntilLoss]) expect(await take(each, 3)).toEqual(["0:kept", "1:lost", "2:lost"]);
    // They must not see the new log while it is still shorter than the old one.
    for (const consumer of [continuing, failing]) consumer.pause();
    await actOnBroker("freeze", 1);
    await actOnBroker("thaw", 2);
    await expect.poll(() => partitionsAt(3, topic)).toMatchObject([{ leader: 2 }]);
    await send("a", "b", "c");
    for (const consumer of [continuing, failing]) consumer.resume();
    expect(await take(records, 3)).toEqual(["1:a", "2:b", "3:c"]);
    await expect(take(recordsUntilLoss, 1)).rejects.toThrow("has lost records that were already read, from offset 1 on");
  } finally {
    for (const nodeId of [1, 2]) await actOnBroker("thaw", nodeId);
  }
  await expect.poll(async () => (await partitionsAt(3, topic))[0]?.isr).toHaveLength(2);
});
