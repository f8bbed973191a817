import { type ErrorName, errorName, kafka } from "@ottla/protocol";
import { expect, test } from "vitest";
import { batchOf } from "../../../../partition/partition.test.kit.ts";
import { brokerTwo, type KafkaRig, kafkaRig, produceOf } from "../kafka-client.test.kit.ts";

const { produce } = kafka.apis;

/** Sends one record of producer 7. @returns its offset, or the name of the error */
async function send(rig: KafkaRig, sequence: number, name = "orders"): Promise<number | ErrorName> {
  const records = batchOf(rig.host, { producerId: 7, sequence });
  const { responses } = await rig.kafkaClient.ask(produce, 9, produceOf([{ index: 0, records }], { name }));
  const answer = responses[0]?.partitionResponses[0];
  if (answer === undefined) throw new Error("nothing was answered");
  return answer.errorCode === 0 ? answer.baseOffset : errorName(answer.errorCode);
}

async function create(rig: KafkaRig, name: string): Promise<void> {
  rig.controller.createTopic(name, 1);
  await rig.host.clock.advance(50);
}

test("a running producer continues when its topic is deleted and created again", { tags: "slow" }, async () => {
  const rig = await kafkaRig();
  for (const sequence of [0, 1]) expect(await send(rig, sequence)).toBe(sequence);
  rig.controller.deleteTopic(rig.topicId);
  await rig.host.clock.advance(50);
  expect(await send(rig, 2)).toBe("UNKNOWN_TOPIC_OR_PARTITION");
  await create(rig, "orders");
  expect(await send(rig, 3)).toBe("OUT_OF_ORDER_SEQUENCE_NUMBER");
  for (const sequence of [2, 3]) expect(await send(rig, sequence)).toBe(sequence - 2);
});

test("batches that were refused for a deleted topic do not block its producer on the new one", async () => {
  const rig = await kafkaRig();
  expect(await send(rig, 4, "events")).toBe("UNKNOWN_TOPIC_OR_PARTITION");
  const topicId = rig.controller.createTopic("events", 1);
  await rig.host.clock.advance(50);
  rig.controller.deleteTopic(topicId);
  await rig.host.clock.advance(50);
  await create(rig, "events");
  expect(await send(rig, 5, "events")).toBe(0);
});

test("a new leader does not accept the second batch of a producer whose first one was refused", async () => {
  const rig = await kafkaRig();
  const { controller, topicId, host } = rig;
  const leader = (nodeId: number, leaderEpoch: number) =>
    ({ case: "partition", value: controller.partition(topicId, 0, { leader: nodeId, leaderEpoch, replicas: [1, 2], isr: [1] }) }) as const;
  controller.commit({ case: "broker", value: brokerTwo }, leader(2, 40));
  await host.clock.advance(50);
  expect(await send(rig, 0)).toBe("NOT_LEADER_OR_FOLLOWER");
  controller.commit(leader(1, 41));
  await host.clock.advance(50);
  expect(await send(rig, 1)).toBe("OUT_OF_ORDER_SEQUENCE_NUMBER");
  expect(await send(rig, 0)).not.toBe("OUT_OF_ORDER_SEQUENCE_NUMBER");
});
