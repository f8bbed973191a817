import { accessOperations, CLUSTER_RESOURCE, errors, kafka, type pb, resourceTypes, uuidToBytes } from "@ottla/protocol";
import { expect, test } from "vitest";
import { type KafkaRig, kafkaRig } from "../clients/kafka/apis/kafka-client.test.kit.ts";
import type { AccessOperation, ResourceType } from "./access.ts";

const { metadata, describeTopicPartitions, listGroups, offsetFetch, describeCluster, fetch } = kafka.apis;
const { listTransactions, describeTransactions, consumerGroupDescribe, deleteTopics } = kafka.apis;
const refused = errors.TOPIC_AUTHORIZATION_FAILED.code;
const asked = { allowAutoTopicCreation: false, includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false };

/** A broker with the topics "orders" and "secret", whose clients have only the rights that are given to everybody. */
async function guarded(): Promise<KafkaRig> {
  const rig = await kafkaRig({ config: { authorizerClassName: "acl" } });
  rig.controller.createTopic("secret", 1);
  await rig.host.clock.advance(50);
  return rig;
}

function ruleOf(type: ResourceType, resource: string, operation: AccessOperation): pb.AclRecord {
  const what = { resourceType: resourceTypes[type], operation: accessOperations[operation] };
  return { acl: { ...what, resource, prefixed: false, principal: "User:*", host: "*", deny: false } };
}

async function allow({ controller, host }: KafkaRig, type: ResourceType, resource: string, operation: AccessOperation): Promise<void> {
  controller.commit({ case: "acl", value: ruleOf(type, resource, operation) });
  await host.clock.advance(10);
}

test("lists of topics leave out those that the client may not describe", async () => {
  const rig = await guarded();
  const names = async (): Promise<string[][]> => {
    const all = await rig.kafkaClient.ask(metadata, 9, { ...asked, topics: null });
    const pages = await rig.kafkaClient.ask(describeTopicPartitions, 0, { topics: [] });
    const { answer } = await rig.client().call("metadata", { names: [], topicIds: [], allTopics: true, allowAutoCreation: false });
    return [all.topics, pages.topics, answer.case === "metadata" ? answer.value.topics : []].map((topics) =>
      topics.map(({ name }) => name ?? ""),
    );
  };
  expect(await names()).toEqual([[], [], []]);
  await allow(rig, "topic", "orders", "read");
  expect(await names()).toEqual([["orders"], ["orders"], ["orders"]]);
});

test("groups are listed to those who may describe them, or the cluster", async () => {
  const rig = await guarded();
  for (const group of ["mine", "theirs"]) rig.controller.groups.set(group, []);
  const listed = async (): Promise<string[]> =>
    (await rig.kafkaClient.ask(listGroups, 4, { statesFilter: [] })).groups.map(({ groupId }) => groupId);
  expect(await listed()).toEqual([]);
  await allow(rig, "group", "mine", "describe");
  expect(await listed()).toEqual(["mine"]);
  await allow(rig, "cluster", CLUSTER_RESOURCE, "describe");
  expect(await listed()).toEqual(["mine", "theirs"]);
});

test("OffsetFetch for all topics returns only the topics that the client may describe", async () => {
  const rig = await guarded();
  const offsets = [...rig.broker.inspect().image.topics()].map(({ idBytes: topicId }) => {
    return { topicId, partition: 0, offset: 5, leaderEpoch: 0, metadata: "", commitTimeMs: 0, pending: false, copied: false };
  });
  rig.controller.groups.set("mine", offsets);
  await allow(rig, "group", "mine", "read");
  await allow(rig, "topic", "orders", "describe");
  const { groups } = await rig.kafkaClient.ask(offsetFetch, 8, { groups: [{ groupId: "mine", topics: null }], requireStable: false });
  expect(groups?.[0]?.topics.map(({ name }) => name)).toEqual(["orders"]);
});

test("transactions are listed to those who may describe them, with the topics that they may describe", async () => {
  const rig = await guarded();
  const partitions = [...rig.broker.inspect().image.topics()].map(({ idBytes: topicId }) => ({ topicId, partitions: [0] }));
  const times = { timeoutMs: 1000, startedMs: 1, changedMs: 1, number: 1 };
  const known = { state: 1, producerId: 7, producerEpoch: 0, ...times, partitions, groups: [], clientId: "", clientHost: "" };
  rig.controller.transactions.push({ ...known, transactionalId: "mine" }, { ...known, transactionalId: "theirs" });
  const ids = async (): Promise<string[]> => {
    const { transactionStates } = await rig.kafkaClient.ask(listTransactions, 0, { stateFilters: [], producerIdFilters: [] });
    return transactionStates.map(({ transactionalId }) => transactionalId);
  };
  expect(await ids()).toEqual([]);
  await allow(rig, "transactionalId", "mine", "write");
  await allow(rig, "topic", "orders", "read");
  expect(await ids()).toEqual(["mine"]);
  const { transactionStates } = await rig.kafkaClient.ask(describeTransactions, 0, { transactionalIds: ["mine", "theirs"] });
  expect(transactionStates.map(({ errorCode, topics }) => [errorCode, topics.map(({ topic }) => topic)])).toEqual([
    [0, ["orders"]],
    [errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED.code, []],
  ]);
});

test("a group whose members read a topic that the client may not describe is refused as a whole", async () => {
  const rig = await guarded();
  const assigned = [...rig.broker.inspect().image.topics()].map(({ idBytes: topicId }) => ({ topicId, partitions: [0] }));
  const timeouts = { sessionTimeoutMs: 1, rebalanceTimeoutMs: 1 };
  const consumer = { rack: "", subscription: undefined, previousEpoch: 0, target: assigned, assigned, revoking: [], away: false };
  const member = {
    group: "mine",
    memberId: "one",
    instanceId: undefined,
    clientId: "",
    clientHost: "",
    ...timeouts,
    protocols: [],
    generation: 1,
  };
  rig.controller.described.push({
    group: {
      group: "mine",
      generation: 1,
      phase: 3,
      protocolType: "consumer",
      protocol: "uniform",
      leader: "",
      shareMembers: undefined,
      changedMs: 0,
      type: 1,
    },
    members: [{ ...member, assignment: new Uint8Array(0), consumer: { ...consumer, tasks: undefined, reader: undefined } }],
  });
  const described = async (): Promise<[errorCode: number, members: number] | undefined> => {
    const { groups } = await rig.kafkaClient.ask(consumerGroupDescribe, 0, { groupIds: ["mine"], includeAuthorizedOperations: false });
    return groups[0] && [groups[0].errorCode, groups[0].members.length];
  };
  await allow(rig, "group", "mine", "describe");
  await allow(rig, "topic", "orders", "describe");
  expect(await described()).toEqual([refused, 0]);
  await allow(rig, "topic", "secret", "describe");
  expect(await described()).toEqual([0, 1]);
});

test("a client that knows only the id of a topic does not learn its name", async () => {
  const rig = await guarded();
  const { topicId } = rig;
  const deleted = await rig.kafkaClient.ask(deleteTopics, 6, { topics: [{ topicId }], timeoutMs: 1000 });
  expect(deleted.responses).toMatchObject([{ name: null, topicId, errorCode: refused }]);
  expect(JSON.stringify(deleted)).not.toContain("orders");
  const known = await rig.kafkaClient.ask(metadata, 12, { ...asked, topics: [{ topicId, name: null }] });
  expect(known.topics).toMatchObject([{ name: null, topicId, errorCode: refused }]);
  const { answer } = await rig
    .client()
    .call("metadata", { names: [], topicIds: [uuidToBytes(topicId)], allTopics: false, allowAutoCreation: false });
  expect(JSON.stringify(answer)).not.toContain("orders");
});

test("the authorized operations in Metadata and DescribeCluster responses reflect the client's ACLs", async () => {
  const rig = await guarded();
  const bits = (...operations: AccessOperation[]): number => operations.reduce((set, each) => set | (1 << accessOperations[each]), 0);
  await allow(rig, "topic", "orders", "write");
  const { topics } = await rig.kafkaClient.ask(metadata, 9, {
    ...asked,
    topics: [{ name: "orders" }],
    includeTopicAuthorizedOperations: true,
  });
  expect(topics[0]?.topicAuthorizedOperations).toBe(bits("write", "describe"));
  const ofCluster = async (): Promise<number | undefined> =>
    (await rig.kafkaClient.ask(describeCluster, 0, { includeClusterAuthorizedOperations: true })).clusterAuthorizedOperations;
  await allow(rig, "cluster", CLUSTER_RESOURCE, "create");
  expect(await ofCluster()).toBe(0);
  await allow(rig, "cluster", CLUSTER_RESOURCE, "alter");
  expect(await ofCluster()).toBe(bits("create", "alter", "describe"));
});

test("a topic is created on demand for those who may describe and create it", async () => {
  const rig = await guarded();
  const codes = async (): Promise<number[]> => {
    const answer = await rig.kafkaClient.ask(metadata, 9, { ...asked, topics: [{ name: "new" }], allowAutoTopicCreation: true });
    return answer.topics.map(({ errorCode }) => errorCode);
  };
  expect(await codes()).toEqual([refused]);
  await allow(rig, "topic", "new", "describe");
  expect(await codes()).toEqual([refused]);
  expect(rig.controller.commands.some(({ command }) => command.case === "createTopics")).toBe(false);
  await allow(rig, "topic", "new", "create");
  await codes();
  expect(rig.controller.commands.some(({ command }) => command.case === "createTopics")).toBe(true);
});

test("a fetch session returns records only while the client has the right to read", async () => {
  const rig = await guarded();
  const rule = ruleOf("topic", "orders", "read");
  await allow(rig, "topic", "orders", "read");
  const wanted = { maxWaitMs: 0, minBytes: 0, isolationLevel: 0, forgottenTopicsData: [], rackId: "" };
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }];
  const first = await rig.kafkaClient.ask(fetch, 12, {
    ...wanted,
    sessionId: 0,
    sessionEpoch: 0,
    topics: [{ topic: "orders", partitions }],
  });
  expect(first.responses[0]?.partitions[0]?.errorCode).toBe(0);
  rig.controller.commit({ case: "removeAcl", value: rule });
  await rig.host.clock.advance(10);
  const next = await rig.kafkaClient.ask(fetch, 12, { ...wanted, sessionId: first.sessionId, sessionEpoch: 1, topics: [] });
  expect(next.responses[0]?.partitions[0]?.errorCode).toBe(refused);
});

test("a denied AlterPartitionReassignments request gets the error for each partition, where Java's admin client looks for it", async () => {
  const { kafkaClient } = await guarded();
  const topics = [{ name: "orders", partitions: [{ partitionIndex: 0, replicas: [1] }] }];
  const errorCode = errors.CLUSTER_AUTHORIZATION_FAILED.code;
  expect(await kafkaClient.ask(kafka.apis.alterPartitionReassignments, 1, { timeoutMs: 1000, topics })).toMatchObject({
    errorCode,
    responses: [{ name: "orders", partitions: [{ partitionIndex: 0, errorCode }] }],
  });
});

test("AddPartitionsToTxn 5, which @platformatic/kafka sends, needs the producer's permissions and none on the cluster", async () => {
  const rig = await guarded();
  const add = async (): Promise<number | undefined> => {
    // The topic has no partition 99, so the broker rejects even an authorized request by itself, without asking the controllers.
    const topics = [{ name: "orders", partitions: [99] }];
    const transactions = [{ transactionalId: "tx", producerId: 7, producerEpoch: 0, verifyOnly: false, topics }];
    const { resultsByTransaction } = await rig.kafkaClient.ask(kafka.apis.addPartitionsToTxn, 5, { transactions });
    return resultsByTransaction[0]?.topicResults[0]?.resultsByPartition[0]?.partitionErrorCode;
  };
  expect(await add()).toBe(errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED.code);
  await allow(rig, "transactionalId", "tx", "write");
  expect(await add()).toBe(refused);
  await allow(rig, "topic", "orders", "write");
  expect(await add()).toBe(errors.UNKNOWN_TOPIC_OR_PARTITION.code);
});

test("AddPartitionsToTxn 5 is answered for 1,000 unauthorized transactions, and closes the connection for one more", async () => {
  const { kafkaClient } = await guarded();
  const transaction = { transactionalId: "tx", producerId: 7, producerEpoch: 0, verifyOnly: true };
  const add = (length: number) => {
    const transactions = Array.from({ length }, () => ({ ...transaction, topics: [{ name: "orders", partitions: [0] }] }));
    return kafkaClient.ask(kafka.apis.addPartitionsToTxn, 5, { transactions });
  };
  expect((await add(1_000)).resultsByTransaction).toHaveLength(1_000);
  await expect(add(1_001)).rejects.toThrow("closed the connection");
});
