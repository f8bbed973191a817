import { errorName, errors, kafka, limits } from "@ottla/protocol";
import { expect, test } from "vitest";
import { recordingLogger } from "../../wire.test.kit.ts";
import { KafkaClient, kafkaRig } from "../kafka-client.test.kit.ts";

// The error codes in this file are those of Kafka 4.4 with the same features turned off.

const { apis } = kafka;

test.each([1, 2, 3])("an anonymous client may not ask for delegation tokens in version %i", async (version) => {
  const { kafkaClient } = await kafkaRig();
  const hmac = new Uint8Array(1);
  const responses = [
    await kafkaClient.ask(apis.createDelegationToken, version, { renewers: [], maxLifetimeMs: -1 }),
    await kafkaClient.ask(apis.describeDelegationToken, version, { owners: null }),
    await kafkaClient.ask(apis.renewDelegationToken, Math.min(version, 2), { hmac, renewPeriodMs: -1 }),
    await kafkaClient.ask(apis.expireDelegationToken, Math.min(version, 2), { hmac, expiryTimePeriodMs: -1 }),
  ];
  expect(responses.map(({ errorCode }) => errorName(errorCode))).toEqual(Array(4).fill("DELEGATION_TOKEN_REQUEST_NOT_ALLOWED"));
});

test.each([0, 1])("the requests of streams groups fail in version %i, and the response and the log say what to do", async (version) => {
  const { logger, logged } = recordingLogger();
  const { kafkaClient } = await kafkaRig({ logger });
  const advice = expect.stringContaining("run Kafka Streams with group.protocol=classic");
  const rejected = { errorCode: errors.UNSUPPORTED_VERSION.code, errorMessage: advice };
  const member = { groupId: "counts", memberId: "one" };
  expect(await kafkaClient.ask(apis.streamsGroupHeartbeat, version, { ...member, memberEpoch: 0 })).toMatchObject(rejected);
  expect(logged).toEqual([advice]);
  const described = await kafkaClient.ask(apis.streamsGroupDescribe, version, { groupIds: ["counts"], includeAuthorizedOperations: false });
  expect(described.groups).toMatchObject([{ groupId: "counts", ...rejected }]);
  const update = { ...member, topologyEpoch: 0, topologyDescription: { subtopologies: [], globalStores: [] } };
  expect(await kafkaClient.ask(apis.streamsGroupTopologyDescriptionUpdate, 0, update)).toMatchObject(rejected);
});

test("the broker is not the share coordinator of any partition", async () => {
  const { kafkaClient, topicId } = await kafkaRig();
  const request = { groupId: "jobs", topics: [{ topicId, partitions: [{ partition: 0 }] }] };
  const responses = [
    await kafkaClient.ask(apis.initializeShareGroupState, 0, request),
    await kafkaClient.ask(apis.readShareGroupState, 0, request),
    await kafkaClient.ask(apis.writeShareGroupState, 0, request),
    await kafkaClient.ask(apis.writeShareGroupState, 1, request),
    await kafkaClient.ask(apis.deleteShareGroupState, 0, request),
    await kafkaClient.ask(apis.readShareGroupStateSummary, 0, request),
    await kafkaClient.ask(apis.readShareGroupStateSummary, 1, request),
  ];
  for (const { results } of responses)
    expect(results).toMatchObject([{ topicId, partitions: [{ partition: 0, errorCode: errors.NOT_COORDINATOR.code }] }]);
});

test.each([1, 2])("in version %i a replica can be moved only to the directory in which it is", async (version) => {
  const { kafkaClient, controller, host, topicId } = await kafkaRig({ partitions: 1 });
  const elsewhere = controller.partition(topicId, 1, { replicas: [2], isr: [2], leader: 2 });
  controller.commit({ case: "partition", value: elsewhere });
  await host.clock.advance(50);
  const logDir = (await kafkaClient.ask(apis.describeLogDirs, 2, { topics: [] })).results[0]?.logDir ?? "";
  const move = async (path: string, name: string, partitions: number[]): Promise<string[]> => {
    const { results } = await kafkaClient.ask(apis.alterReplicaLogDirs, version, { dirs: [{ path, topics: [{ name, partitions }] }] });
    return results.flatMap((topic) => topic.partitions.map(({ errorCode }) => errorName(errorCode)));
  };
  expect(await move(logDir, "orders", [0, 1, 2])).toEqual(["NONE", "REPLICA_NOT_AVAILABLE", "UNKNOWN_TOPIC_OR_PARTITION"]);
  expect(await move(logDir, "absent", [0])).toEqual(["UNKNOWN_TOPIC_OR_PARTITION"]);
  expect(await move("/another/disk", "orders", [0])).toEqual(["LOG_DIR_NOT_FOUND"]);
});

test("a request may name 100,000 partitions or groups, and one more closes the connection", { tags: "slow" }, async () => {
  const rig = await kafkaRig();
  const requests: ((client: KafkaClient, items: number[]) => Promise<unknown>)[] = [
    (client, partitions) => client.ask(apis.alterReplicaLogDirs, 2, { dirs: [{ path: "/", topics: [{ name: "orders", partitions }] }] }),
    (client, items) => client.ask(apis.streamsGroupDescribe, 1, { groupIds: items.map(String), includeAuthorizedOperations: false }),
    (client, items) => {
      const partitions = items.map((partition) => ({ partition }));
      return client.ask(apis.deleteShareGroupState, 0, { groupId: "jobs", topics: [{ topicId: rig.topicId, partitions }] });
    },
  ];
  const atLimit = Array.from({ length: limits.namedItems }, (_, index) => index);
  for (const request of requests) {
    const client = await KafkaClient.connect(rig);
    await request(client, atLimit);
    await expect(request(client, [...atLimit, atLimit.length])).rejects.toThrow("the broker closed the connection");
  }
});
