import { delay } from "@ottla/host";
import { kafka, pb } from "@ottla/protocol";
import { afterEach, describe, expect, test, vi } from "vitest";
import { LostBrokers } from "../membership/lost-brokers.ts";
import { batchOf } from "../partition/partition.test.kit.ts";
import { kafkaRig, type KafkaRig, produceOf } from "./kafka/apis/kafka-client.test.kit.ts";
import { requestFrame, Wire, withSize } from "./kafka/wire.test.kit.ts";

const { heartbeat, metadata, offsetCommit, produce } = kafka.apis;
const smallNode = { config: { queuedMaxRequestBytes: 1 << 20 } };
const allTopics = {
  topics: null,
  allowAutoTopicCreation: false,
  includeClusterAuthorizedOperations: false,
  includeTopicAuthorizedOperations: false,
};
const allTopicsCall = { names: [], topicIds: [], allTopics: true, allowAutoCreation: false };

afterEach(() => void vi.restoreAllMocks());

async function limitTenant(rig: KafkaRig, key: string, value: number): Promise<void> {
  rig.controller.commit({
    case: "quota",
    value: { entity: [{ type: "client-id", name: "tenant" }], values: [{ key, value: String(value) }] },
  });
  await rig.host.clock.advance(100);
}

/** Sends batches of 300 kB on a new connection, without waiting for the responses. */
const producers = {
  async kafka(rig: KafkaRig, clientId: string, count: number): Promise<void> {
    const wire = await Wire.open(rig);
    const request = produceOf([{ index: 0, records: batchOf(rig.host, { value: "x".repeat(300_000) }) }]);
    for (let i = 0; i < count; i++) void wire.send(withSize(requestFrame(produce, 7, request, i, clientId)));
  },
  async grpc(rig: KafkaRig, clientId: string, count: number): Promise<void> {
    const client = rig.client({ "ottla-client-id": clientId });
    const records = batchOf(rig.host, { value: "x".repeat(300_000) });
    for (let i = 0; i < count; i++) void client.startProduce([{ topicId: rig.topicId, partition: 0, records }]);
  },
};

function storedBatches(rig: KafkaRig): number | undefined {
  return [...rig.broker.inspect().replicas][0]?.log.endOffset;
}

describe.each(["kafka", "grpc"] as const)("a tenant that uses %s", (protocol) => {
  test("stays throttled on a node with little memory, and holds up no other tenant", { tags: "slow" }, async () => {
    const rig = await kafkaRig(smallNode);
    await limitTenant(rig, "producer_byte_rate", 10_000);
    for (let i = 0; i < 6; i++) await producers[protocol](rig, "tenant", 4);
    // The first batch of each connection exceeds the quota, and the pause lasts ten seconds.
    await rig.host.clock.advance(3000);
    expect(storedBatches(rig)).toBe(6);
    expect(rig.acceptor.arrivingBytes.used).toBe(0);
    await producers.kafka(rig, "other", 5);
    await producers.grpc(rig, "other", 5);
    await rig.host.clock.advance(500);
    expect(storedBatches(rig)).toBe(16);
    await rig.host.clock.advance(40_000);
    expect(storedBatches(rig)).toBe(34);
  });

  test("is charged for the processor time of its metadata requests, and no other tenant is", { tags: "slow" }, async () => {
    const rig = await kafkaRig();
    await limitTenant(rig, "request_percentage", 1);
    const { clock } = rig.host;
    const monotonicMs = clock.monotonicMs.bind(clock);
    let workedMs = 0;
    vi.spyOn(clock, "monotonicMs").mockImplementation(() => monotonicMs() + workedMs);
    // Each request waits for something, and then works for 30 ms.
    vi.spyOn(LostBrokers.prototype, "waitForNewLeaders").mockImplementation(async () => {
      await delay(clock, 1);
      workedMs += 30;
    });
    const listTopics = async (clientId: string): Promise<void> => {
      const wire = await Wire.open(rig);
      const client = rig.client({ "ottla-client-id": clientId });
      await wire.send(withSize(requestFrame(kafka.apis.apiVersions, 0, {}, -1, clientId)));
      await wire.answer(-1);
      for (let i = 0; i < 6; i++) {
        if (protocol === "kafka") await wire.send(withSize(requestFrame(metadata, 9, allTopics, i, clientId)));
        else await client.startCall("metadata", allTopicsCall);
        await (protocol === "kafka" ? wire.answer(i) : client.next("call"));
      }
    };
    const pauseMs = (): number => rig.broker.countWork({ identity: null, clientId: "tenant", peer: "10.0.0.1:1" }, 0);
    await listTopics("other");
    expect(pauseMs()).toBe(0);
    await listTopics("tenant");
    expect(pauseMs()).toBeGreaterThan(1000);
  });

  test("delays no metadata, heartbeat or commit when its writes to a slow disk hold all memory for requests", async () => {
    const rig = await kafkaRig(smallNode);
    rig.host.disk.latencyMs = () => 4000;
    for (let i = 0; i < 2; i++) await producers[protocol](rig, "tenant", 3);
    await rig.host.clock.advance(100);
    expect(storedBatches(rig)).toBe(3);
    const [wire, client] = [await Wire.open(rig), rig.client()];
    const member = { groupId: "billing", memberId: "", groupInstanceId: null };
    const topics = [{ name: "orders", partitions: [{ partitionIndex: 0, committedOffset: 0, committedMetadata: "" }] }];
    await wire.ask(metadata, 9, allTopics, 1);
    await wire.ask(heartbeat, 3, { ...member, generationId: 1 }, 2);
    await wire.ask(offsetCommit, 7, { ...member, generationIdOrMemberEpoch: -1, topics }, 3);
    await client.startCall("metadata", allTopicsCall);
    expect(pb.CallResponse.decode(await client.next("call")).errorCode).toBe(0);
    await wire.answer(3);
    expect(storedBatches(rig)).toBe(3);
  });
});
