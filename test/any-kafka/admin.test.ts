import { Ottla } from "@ottla/client";
import { afterAll, expect, test } from "vitest";
import { bootstrap, kafkajs, uniqueName, version, withKafkajsAdmin } from "./rig/cluster.ts";

const ottla = new Ottla({ bootstrap, protocol: "kafka" });
const admin = ottla.admin();
afterAll(() => ottla.close());

async function newTopic(partitions = 1): Promise<string> {
  return (await admin.createTopic({ name: uniqueName("admin"), partitions })).name;
}

test("a topic can be described right after it was created, extended and deleted", async () => {
  const name = uniqueName("admin");
  expect(await admin.createTopic({ name, partitions: 2 }, { validateOnly: true })).toMatchObject({ id: "", partitions: 2 });
  const created = await admin.createTopic({ name, partitions: 2 });
  expect(await admin.describeTopics([name])).toMatchObject([{ id: created.id, partitions: [{ minInSync: -1 }, { partition: 1 }] }]);
  expect(await admin.createTopic({ name, partitions: 5 }, { ifNotExists: true })).toEqual({ ...created, existed: true });
  await expect(admin.createTopic({ name })).rejects.toMatchObject({ error: "TOPIC_ALREADY_EXISTS" });
  await admin.createPartitions(name, 3);
  expect((await admin.describeTopics([name]))[0]?.partitions).toHaveLength(3);
  await expect(admin.createPartitions(name, 2)).rejects.toMatchObject({ error: "INVALID_PARTITIONS" });
  expect(await admin.listTopics()).toContain(name);
  await admin.deleteTopics([name]);
  expect(await admin.listTopics()).not.toContain(name);
  await expect(admin.deleteTopics([name])).rejects.toMatchObject({ error: "UNKNOWN_TOPIC_OR_PARTITION" });
});

test("of several topics, only the invalid one fails", async () => {
  const [good, bad] = [uniqueName("admin"), uniqueName("admin")];
  const topics = [{ name: bad, configs: { "retention.ms": "soon" } }, { name: good }];
  await expect(admin.createTopics(topics)).rejects.toMatchObject({ failures: [{ item: `topic "${bad}"`, error: "INVALID_CONFIG" }] });
  expect(await admin.describeTopics([good])).toHaveLength(1);
});

test("settings of a topic are described as they were changed", async () => {
  const resource = { topic: await newTopic() };
  const described = async (): Promise<object> => {
    const [found] = await admin.describeConfigs([resource], { names: ["retention.ms", "cleanup.policy"] });
    return Object.fromEntries(found?.configs.map((config) => [config.name, config]) ?? []);
  };
  await admin.alterConfigs([{ resource, set: { "retention.ms": "3600000" }, append: { "cleanup.policy": "compact" } }]);
  expect(await described()).toMatchObject({
    "retention.ms": { value: "3600000", source: "topic", type: "long" },
    "cleanup.policy": { value: "delete,compact" },
  });
  await admin.alterConfigs([{ resource, set: { "retention.ms": null } }]);
  expect(await described()).toMatchObject({ "retention.ms": { value: "604800000", source: "default" } });
  await expect(admin.alterConfigs([{ resource, set: { nonsense: "1" } }])).rejects.toMatchObject({ error: "INVALID_CONFIG" });
});

test("a broker's settings can be changed and described, and so can a group's from Kafka 4.0 on", async () => {
  const broker = (await admin.describeCluster()).nodes[0]?.nodeId ?? -1;
  const name = "log.cleaner.backoff.ms";
  await admin.alterConfigs([{ resource: { broker }, set: { [name]: "14000" } }]);
  expect(await admin.describeConfigs([{ broker }], { names: [name] })).toMatchObject([{ configs: [{ value: "14000", source: "broker" }] }]);
  await admin.alterConfigs([{ resource: { broker }, set: { [name]: null } }]);

  const group = uniqueName("admin");
  const changed = admin.alterGroupConfigs(group, { "consumer.session.timeout.ms": "50000" });
  if (version.startsWith("3.")) return await expect(changed).rejects.toThrow(/alterGroupConfigs.*Kafka 4\.0/);
  await changed;
  const expected = { name: "consumer.session.timeout.ms", value: "50000", source: "group" };
  expect(await admin.describeGroupConfigs(group)).toContainEqual(expect.objectContaining(expected));
});

test("offsets are listed, and records deleted", async () => {
  const topic = await newTopic();
  const now = Date.now();
  await ottla.producer().sendAll(
    topic,
    [now - 300, now - 100, now - 200].map((timestamp) => ({ value: "x", timestamp })),
  );
  expect(await admin.deleteRecords([{ topic, partition: 0, before: 1 }])).toEqual([{ topic, partition: 0, logStartOffset: 1 }]);
  const listed = await admin.listOffsets((["earliest", "latest", "max", now] as const).map((at) => ({ topic, partition: 0, at })));
  expect(listed.map(({ offset }) => offset)).toEqual([1, 3, 1, -1]);
  await expect(admin.deleteRecords([{ topic, partition: 0, before: 9 }])).rejects.toMatchObject({ error: "OFFSET_OUT_OF_RANGE" });
});

test("a group of another client is described with its members and its lag", async () => {
  const [topic, group] = [await newTopic(2), uniqueName("admin")];
  await expect(admin.describeGroups([group])).rejects.toMatchObject({ error: "GROUP_ID_NOT_FOUND" });
  await ottla.producer().send(topic, { value: "x", partition: 0 });
  await admin.resetGroupOffsets(group, [topic], "beginning");
  const consumer = kafkajs.consumer({ groupId: group, maxWaitTimeInMs: 100 });
  try {
    await consumer.subscribe({ topic });
    await consumer.run({ autoCommit: false, eachMessage: async () => {} });
    const assigned = [0, 1].map((partition) => ({ topic, partition }));
    const members = [{ clientId: "kafkajs", clientHost: "127.0.0.1", topics: [topic], assigned }];
    expect(await admin.describeGroups([group])).toMatchObject([{ type: "classic", state: "Stable", generation: -1, members }]);
    expect(await admin.listGroups()).toContainEqual(expect.objectContaining({ group, state: "Stable", members: 1, partitions: -1 }));
    expect(await admin.groupLag(group)).toMatchObject([
      { partition: 0, lag: 1, lagMs: expect.any(Number), owner: { clientId: "kafkajs" } },
      { partition: 1, lag: 0, lagMs: 0 },
    ]);
    await expect(admin.deleteGroups([group])).rejects.toMatchObject({ error: "NON_EMPTY_GROUP" });
    await expect(admin.resetGroupOffsets(group, [topic], "end")).rejects.toMatchObject({ error: "UNKNOWN_MEMBER_ID" });
  } finally {
    await consumer.disconnect();
  }
  await admin.deleteGroupOffsets(group, [{ topic, partition: 1 }]);
  expect(await admin.fetchGroupOffsets(group)).toMatchObject([{ topic, partition: 0, offset: 0 }]);
  expect(await admin.listTopics()).not.toContain("__consumer_offsets");
  await admin.deleteGroups([group]);
  await expect(admin.deleteGroups([group])).rejects.toMatchObject({ error: "GROUP_ID_NOT_FOUND" });
});

test("an open transaction is described and aborted, and its records are no lag", async () => {
  const [topic, group, transactionalId] = [await newTopic(), uniqueName("admin"), uniqueName("admin")];
  await expect(admin.abortTransaction(transactionalId)).rejects.toMatchObject({ error: "TRANSACTIONAL_ID_NOT_FOUND" });
  await admin.resetGroupOffsets(group, [topic], "beginning");
  const producer = kafkajs.producer({ transactionalId });
  try {
    await producer.connect();
    const transaction = await producer.transaction();
    await transaction.send({ topic, messages: [{ value: "x" }] });
    const open = { transactionalId, state: "ongoing", startedMs: expect.any(Number) };
    expect(await admin.describeTransactions([transactionalId])).toMatchObject([{ ...open, partitions: [{ topic, partition: 0 }] }]);
    expect(await admin.listTransactions({ unfinished: true })).toContainEqual(expect.objectContaining(open));
    await admin.abortTransaction(transactionalId);
    await expect(transaction.commit()).rejects.toThrow();
  } finally {
    await producer.disconnect();
  }
  await expect(admin.abortTransaction(transactionalId)).rejects.toMatchObject({ error: "INVALID_TXN_STATE" });
  await expect.poll(() => admin.groupLag(group)).toMatchObject([{ end: 2, lag: 0 }]);
});

test("the cluster is described with its brokers, quorum, features and log directories", async () => {
  const topic = await newTopic();
  const [cluster, quorum, other] = await Promise.all([
    admin.describeCluster(),
    admin.describeQuorum(),
    withKafkajsAdmin((kafkajsAdmin) => kafkajsAdmin.describeCluster()),
  ]);
  expect(cluster).toMatchObject({ clusterId: other.clusterId, controllerId: quorum.leaderId });
  expect(cluster.nodes).toMatchObject(other.brokers.toSorted((one, another) => one.nodeId - another.nodeId));
  expect(quorum.members).toContainEqual(expect.objectContaining({ nodeId: quorum.leaderId, voter: true, silentMs: 0 }));
  const { level = -1 } = cluster.features.find(({ name }) => name === "metadata.version") ?? {};
  expect(await admin.updateFeature("metadata.version", level, { validateOnly: true })).toMatchObject({ level });
  await expect(admin.updateFeature("metadata.version", 999, { validateOnly: true })).rejects.toThrow("999");
  await expect(admin.removeBroker(other.brokers[0]?.nodeId ?? -1)).rejects.toThrow("it is running");
  await expect(admin.removeBroker(999)).rejects.toMatchObject({ error: "BROKER_ID_NOT_REGISTERED" });
  await expect(admin.removeVoter(999)).rejects.toMatchObject({ error: "VOTER_NOT_FOUND" });
  await ottla.producer().send(topic, { value: "x" });
  const replicas = (await admin.describeLogDirs()).flatMap(({ partitions }) => partitions.filter((one) => one.topic === topic));
  expect(replicas.some(({ sizeBytes, logEndOffset }) => sizeBytes > 0 && logEndOffset === -1)).toBe(true);
});

test("describeHealth and describeTraffic work with the information that Kafka provides", async () => {
  const topic = await newTopic();
  await ottla.producer().send(topic, { value: "x" });
  const [health, traffic] = await Promise.all([admin.describeHealth(), admin.describeTraffic()]);
  expect(health).toMatchObject({ fenced: [], silent: [], lowOnSpace: [], missingRights: [] });
  expect(traffic.map(({ nodeId }) => nodeId)).toEqual(health.brokers.map(({ nodeId }) => nodeId));
  expect(traffic.some(({ recordsIn, storedOffsets, bytesIn }) => recordsIn > 0 && storedOffsets > 0 && bytesIn === -1)).toBe(true);
});

test("a partition is moved, and its first replica is elected", async () => {
  const brokers = (await admin.describeCluster()).nodes.map(({ nodeId }) => nodeId);
  const { name: topic } = await admin.createTopic({ name: uniqueName("admin"), assignments: [brokers.slice(0, 1)] });
  const [partition, replicas] = [{ topic, partition: 0 }, brokers.toReversed()];
  const described = async (): Promise<unknown> => (await admin.describeTopics([topic]))[0]?.partitions[0];
  await expect(admin.reassignPartitions([{ ...partition, replicas: [999] }])).rejects.toMatchObject({
    error: "INVALID_REPLICA_ASSIGNMENT",
  });
  await admin.reassignPartitions([{ ...partition, replicas }]);
  await expect.poll(async () => (await admin.listReassignments()).filter((move) => move.topic === topic)).toEqual([]);
  await expect(admin.cancelReassignments([partition])).rejects.toMatchObject({ error: "NO_REASSIGNMENT_IN_PROGRESS" });
  expect(await admin.electLeaders([partition])).toEqual([{ ...partition, changed: brokers.length > 1, failure: null }]);
  await expect.poll(described).toMatchObject({ leader: replicas[0], replicas });
});

test("users and quotas are listed as they were changed", async () => {
  const name = uniqueName("admin");
  await admin.setPasswords([{ name, password: "a long enough password" }]);
  const mechanisms = ["SCRAM-SHA-256", "SCRAM-SHA-512"].map((mechanism) => ({ name: mechanism, iterations: 4096 }));
  expect(await admin.listUsers()).toContainEqual({ name, mechanisms });
  await admin.deleteUsers([name]);
  await expect(admin.deleteUsers([name])).rejects.toMatchObject({ error: "RESOURCE_NOT_FOUND" });

  const quota = { user: name, clientId: null, limits: { producer_byte_rate: 1_000_000 } };
  await admin.alterQuotas([quota]);
  expect(await admin.listQuotas()).toContainEqual(quota);
  await admin.alterQuotas([{ ...quota, limits: { producer_byte_rate: null } }]);
  expect(await admin.listQuotas()).not.toContainEqual(quota);
  await expect(admin.alterQuotas([{ user: name, limits: { producer_byte_rate: -1 } }])).rejects.toMatchObject({ error: "INVALID_REQUEST" });
});

test("a cluster without an authorizer says that it has no ACLs", async () => {
  expect(await admin.describeAcls()).toEqual({ enabled: false, superUsers: [], acls: [] });
  const acl = { principal: "User:ann", operation: "read", resourceType: "topic", resource: "orders" } as const;
  await expect(admin.createAcls([acl])).rejects.toMatchObject({ error: "SECURITY_DISABLED" });
});
