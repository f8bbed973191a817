import { errors, kafka, pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { startBroker } from "./broker.test.kit.ts";
import { Wire } from "./clients/kafka/wire.test.kit.ts";
import { batchOf } from "./partition/partition.test.kit.ts";

/** Longer than the controllers wait before others lead. */
const CUT_OFF_MS = 5000;
const { NOT_LEADER_OR_FOLLOWER, NOT_CONTROLLER, LEADER_NOT_AVAILABLE } = errors;

/** A broker that leads one partition beside followers of which none is there, and one that it has for itself. */
async function leading() {
  const rig = await startBroker();
  const { controller, host } = rig;
  const shared = controller.createTopic("shared", 1);
  controller.commit({ case: "partition", value: controller.partition(shared, 0, { replicas: [1, 2, 3], isr: [1, 2], partitionEpoch: 1 }) });
  const own = controller.createTopic("own", 1);
  await host.clock.advance(100);
  const append = (topicId: typeof own) => ({ topicId, partition: 0, records: batchOf(host) });
  const leaders = async () => {
    const { answer } = await rig
      .client()
      .call("metadata", { names: ["shared", "own"], topicIds: [], allTopics: false, allowAutoCreation: false });
    return answer.case === "metadata" ? answer.value.topics.map(({ partitions }) => partitions[0]?.leader) : answer;
  };
  return { ...rig, shared, own, append, leaders };
}

test("a broker that has lost the controllers no longer names itself leader of partitions that a follower may lead, and keeps those that only it has", async () => {
  const { controller, host, client, shared, own, append, leaders } = await leading();
  expect(await leaders()).toEqual([1, 1]);
  controller.deaf = true;
  await host.clock.advance(CUT_OFF_MS);
  expect(await leaders()).toEqual([-1, 1]);
  const produced = await client().produce([append(shared), append(own)], 1);
  expect(produced.map(({ errorCode, leader }) => ({ errorCode, leader }))).toEqual([
    { errorCode: NOT_LEADER_OR_FOLLOWER.code, leader: undefined },
    { errorCode: 0, leader: undefined },
  ]);
  expect(produced[0]?.errorMessage).toMatch(/Node 1 has lost contact with the controllers/);
});

test("its waiting producers and consumers get an error, and it leads again when the controllers are back", async () => {
  const { controller, host, client, shared, append, leaders } = await leading();
  const [producer, consumer] = [client(), client()];
  await producer.startProduce([append(shared)]);
  await host.clock.advance(10);
  controller.deaf = true;
  await host.clock.advance(1000);
  await consumer.startFetch([{ topicId: shared, partition: 0, from: 0 }], { maxWaitMs: 60_000 });
  expect(pb.ProduceResponse.decode(await producer.next("produce")).partitions[0]?.errorCode).toBe(NOT_LEADER_OR_FOLLOWER.code);
  expect(pb.FetchResponse.decode(await consumer.next("fetch")).partitions[0]?.errorCode).toBe(NOT_LEADER_OR_FOLLOWER.code);
  controller.deaf = false;
  await host.clock.advance(1000);
  expect(await leaders()).toEqual([1, 1]);
  expect(await producer.produce([append(shared)], 1)).toMatchObject([{ errorCode: 0, baseOffset: 1 }]);
});

test("a broker that has lost the controllers immediately rejects requests that need them, so that clients try another broker", async () => {
  const { controller, host, client } = await leading();
  controller.deaf = true;
  await host.clock.advance(CUT_OFF_MS);
  const askedMs = host.clock.monotonicMs();
  expect(await client().call("listGroups", { withEmptyId: false }, 30_000)).toMatchObject({ errorCode: NOT_CONTROLLER.code });
  expect(await client().call("initProducerId", { transactionalId: "", transactionTimeoutMs: 0 }, 30_000)).toMatchObject({
    errorCode: NOT_CONTROLLER.code,
  });
  expect(host.clock.monotonicMs() - askedMs).toBeLessThan(100);
});

test("Kafka's clients are told that the partition has no leader, which makes them ask elsewhere", async () => {
  const rig = await leading();
  rig.controller.deaf = true;
  await rig.host.clock.advance(CUT_OFF_MS);
  const wire = await Wire.open(rig);
  const { metadata } = kafka.apis;
  await wire.ask(metadata, 12, { topics: [{ name: "shared" }] }, 1);
  const { body } = kafka.decodeResponse(metadata, 12, await wire.answer(1));
  expect(body.topics[0]?.partitions).toMatchObject([{ errorCode: LEADER_NOT_AVAILABLE.code, leaderId: -1 }]);
});
