import type { ITopicConfig } from "kafkajs";
import { test } from "vitest";
import { adminOf, byPartition, detailsOf, FEW_RETRIES, INVALID, offsets, times, UNKNOWN_TOPIC } from "./admin-kit.ts";
import { useBoth } from "./both.ts";

const { onBoth, onOttla } = useBoth();

test.concurrent("a topic is created, described, enlarged and deleted", async ({ expect }) => {
  const result = await onBoth(async (scene) => {
    const admin = await adminOf(scene);
    const { brokers, clusterId, controller } = await admin.describeCluster();
    const ids = brokers.map(({ nodeId }) => nodeId);
    expect(ids).toContain(controller);
    const leader = Math.min(...ids);
    const replicas = [leader];
    const topic = `${scene.prefix}orders`;
    const replicaAssignment = [1, 0].map((partition) => ({ partition, replicas }));
    const created = await admin.createTopics({ topics: [{ topic, replicaAssignment }], waitForLeaders: false, timeout: 20_000 });
    const topicPartitions = [{ topic, count: 3, assignments: [replicas] }];
    await admin.createPartitions({ topicPartitions, validateOnly: true });
    const added = [
      await admin.createPartitions({ topicPartitions, timeout: 20_000 }),
      await detailsOf(() => admin.createPartitions({ topicPartitions })),
    ];
    const each = { partitionErrorCode: 0, leader, replicas, isr: replicas, offlineReplicas: [] };
    const described = { name: topic, partitions: expect.arrayContaining([0, 1, 2].map((partitionId) => ({ partitionId, ...each }))) };
    await expect.poll(() => admin.fetchTopicMetadata({ topics: [topic] })).toEqual({ topics: [described] });
    for (const all of [undefined, { topics: [] }])
      await expect.poll(async () => (await admin.fetchTopicMetadata(all)).topics).toContainEqual(described);
    await expect.poll(() => admin.listTopics()).toContain(topic);
    const deleted = await admin.deleteTopics({ topics: [topic], timeout: 20_000 });
    await expect.poll(() => admin.listTopics()).not.toContain(topic);
    return { created, added, deleted, clusterId, broker: brokers.find(({ nodeId }) => nodeId === leader) };
  });
  expect(result).toMatchObject({ created: true, added: [null, { type: "INVALID_PARTITIONS" }] });
});

test.concurrent("createTopics is false for an existing topic, and lists other failures", async ({ expect }) => {
  const result = await onBoth(async (scene) => {
    const admin = await adminOf(scene);
    const named = (name: string): ITopicConfig => ({ topic: scene.prefix + name });
    const create = (topics: ITopicConfig[], validateOnly = false) =>
      detailsOf(() => admin.createTopics({ topics, validateOnly, waitForLeaders: false, timeout: 20_000 }));
    return [
      await create([]),
      await create([named("a")], true),
      await create([named("a")]),
      await create([named("a"), named("b")]),
      await create([{ ...named("c"), replicationFactor: 99 }, named("b"), named("d!"), { ...named("e"), numPartitions: 0 }]),
    ];
  });
  const types = { b: "TOPIC_ALREADY_EXISTS", c: "INVALID_REPLICATION_FACTOR", "d!": "INVALID_TOPIC_EXCEPTION", e: "INVALID_PARTITIONS" };
  const errors = Object.entries(types).map(([topic, type]) => ({ name: "KafkaJSCreateTopicError", topic, type }));
  expect(result).toMatchObject([true, true, true, false, { name: "KafkaJSAggregateError", errors }]);
});

// kafkajs fails if the broker does not know the topic yet, and so always with validateOnly.
test.concurrent("createTopics waits for the leaders of what it has created", async ({ expect }) => {
  await onOttla(async (scene) => {
    const admin = await adminOf(scene);
    const topic = `${scene.prefix}orders`;
    const topics = [{ topic, numPartitions: 2, replicationFactor: 1, configEntries: [{ name: "cleanup.policy", value: "compact" }] }];
    expect([await admin.createTopics({ topics, validateOnly: true }), await admin.createTopics({ topics })]).toEqual([true, true]);
    const led = { partitionErrorCode: 0, replicas: [expect.any(Number)] };
    expect(await admin.fetchTopicMetadata({ topics: [topic] })).toMatchObject({ topics: [{ partitions: [led, led] }] });
    const resources = [{ type: 2, name: topic, configNames: ["cleanup.policy"] }];
    expect(await admin.describeConfigs({ resources, includeSynonyms: false })).toMatchObject({
      resources: [{ configEntries: [{ configValue: "compact" }] }],
    });
  });
});

test.concurrent("calls about an unknown topic fail, and do not create it", async ({ expect }) => {
  const result = await onBoth(async (scene) => {
    const admin = await adminOf(scene, FEW_RETRIES);
    const topic = `${scene.prefix}missing`;
    const resources = [{ type: 2, name: topic, configEntries: [] }];
    const outcomes = [];
    for (const call of [
      () => admin.fetchTopicOffsets(topic),
      () => admin.fetchTopicOffsetsByTimestamp(topic, 1),
      () => admin.deleteTopicRecords({ topic, partitions: offsets(0) }),
      () => admin.deleteTopics({ topics: [topic] }),
      () => admin.createPartitions({ topicPartitions: [{ topic, count: 2 }] }),
      () => admin.fetchOffsets({ groupId: scene.group, topics: [topic] }),
      () => admin.resetOffsets({ groupId: scene.group, topic, earliest: true }),
      () => admin.setOffsets({ groupId: scene.group, topic, partitions: offsets(0) }),
      () => admin.describeConfigs({ resources, includeSynonyms: false }),
      () => admin.alterConfigs({ resources, validateOnly: false }),
      () => admin.fetchTopicMetadata({ topics: [topic] }),
    ])
      outcomes.push(await detailsOf(call));
    return outcomes;
  });
  expect(result).toMatchObject([...times(4, { name: "KafkaJSNumberOfRetriesExceeded" }), ...times(7, UNKNOWN_TOPIC)]);
});

test.concurrent("offsets are found by time, and move when records are deleted", async ({ expect }) => {
  const result = await onBoth(async (scene) => {
    const admin = await adminOf(scene);
    const topic = await scene.topic("orders", { partitions: 2, configs: { "retention.ms": "-1" } });
    const messages = [0, 0, 1, 1].map((partition, at) => ({ partition, value: "tea", timestamp: `${at + 1}000` }));
    await (await scene.producer()).send({ topic, messages });
    const found = [];
    for (const time of [0, 1001, 4000, undefined]) found.push(byPartition(await admin.fetchTopicOffsetsByTimestamp(topic, time)));
    const noPartition = await detailsOf(() => admin.deleteTopicRecords({ topic, partitions: offsets(2, 2, 2) }));
    await admin.deleteTopicRecords({ topic, partitions: offsets(1, -1) });
    const beyond = await detailsOf(() => admin.deleteTopicRecords({ topic, partitions: offsets(9, 2) }));
    return { found, noPartition, beyond, ranges: byPartition(await admin.fetchTopicOffsets(topic)) };
  });
  expect(result).toMatchObject({
    found: [offsets(0, 0), offsets(1, 0), offsets(2, 1), offsets(2, 2)],
    noPartition: { name: "KafkaJSDeleteTopicRecordsError", partitions: [{ partition: 2, error: { name: "KafkaJSBrokerNotFound" } }] },
    beyond: { ...INVALID, cause: { partitions: [{ partition: 0, offset: "9", error: { type: "OFFSET_OUT_OF_RANGE" } }] } },
    ranges: ["1", "2"].map((low) => ({ low, high: "2", offset: "2" })),
  });
});

test.concurrent("the end of a partition is before its open transaction", async ({ expect }) => {
  await onBoth(async (scene) => {
    const admin = await adminOf(scene);
    const topic = await scene.topic("orders", { records: 2 });
    const transaction = await (await scene.producer({ transactionalId: scene.group, retry: { retries: 10 } })).transaction();
    await transaction.send({ topic, messages: [{ value: "tea" }] });
    expect(await admin.fetchTopicOffsets(topic)).toEqual([{ partition: 0, low: "0", high: "2", offset: "2" }]);
    await transaction.abort();
  });
});

test.concurrent("alterConfigs replaces all settings of a topic", async ({ expect }) => {
  const result = await onBoth(async (scene) => {
    const admin = await adminOf(scene);
    const resource = {
      type: scene.library.ConfigResourceTypes.TOPIC,
      name: await scene.topic("orders", { configs: { "cleanup.policy": "compact" } }),
    };
    const describe = (configNames: string[], includeSynonyms = false) =>
      admin.describeConfigs({ resources: [{ ...resource, configNames }], includeSynonyms });
    const alter = (value: string, validateOnly = false) =>
      admin.alterConfigs({ resources: [{ ...resource, configEntries: [{ name: "retention.ms", value }] }], validateOnly });
    await alter("1", true);
    const before = [await describe(["cleanup.policy"], true), await describe([])];
    const altered = [await detailsOf(() => alter("soon")), await alter("5000")];
    for (const entry of [
      { configName: "retention.ms", configValue: "5000", isDefault: false, configSynonyms: [] },
      { configName: "cleanup.policy", configValue: "delete", isDefault: true },
    ])
      await expect.poll(() => describe([entry.configName])).toMatchObject({ resources: [{ configEntries: [entry] }] });
    return { before, altered };
  });
  expect(result).toMatchObject({
    before: [
      { resources: [{ configEntries: [{ configValue: "compact", configSynonyms: [{ configSource: 1 }, { configSource: 5 }] }] }] },
      {},
    ],
    altered: [{ type: "INVALID_CONFIG" }, { resources: [{ resourceName: "orders", resourceType: 2, errorCode: 0 }] }],
  });
});

test.concurrent("reassignments report each partition that fails", async ({ expect }) => {
  const result = await onBoth(async (scene) => {
    const admin = await adminOf(scene);
    const topic = await scene.topic("orders");
    const topics = [{ topic, partitionAssignment: [{ partition: 0, replicas: [99] }] }];
    return [
      await detailsOf(() => admin.alterPartitionReassignments({ topics })),
      await admin.listPartitionReassignments({ topics: [{ topic, partitions: [0] }], timeout: 20_000 }),
    ];
  });
  const error = { name: "KafkaJSAlterPartitionReassignmentsError", type: "INVALID_REPLICA_ASSIGNMENT", topic: "orders", partition: 0 };
  expect(result).toMatchObject([{ name: "KafkaJSAggregateError", errors: [error] }, { topics: [] }]);
});

test.concurrent("invalid arguments are rejected", async ({ expect }) => {
  const topic = "orders";
  const groupId = "billing";
  const acl = {
    resourceType: 2,
    resourceName: topic,
    resourcePatternType: 3,
    principal: "User:a",
    host: "*",
    operation: 3,
    permissionType: 3,
  };
  const acls = Object.keys(acl).flatMap((field) => [99, null].map((value) => ({ ...acl, [field]: value })));
  const entries = ["a", [{ name: "retention.ms", value: 5 }], [{ value: "5" }]].map((configEntries) => ({
    topic,
    type: 2,
    name: topic,
    configEntries,
  }));
  const lists = (key: string, wrong: unknown[]) => [{}, ...wrong.map((each) => ({ [key]: [each].flat() }))];
  const cases = {
    createTopics: lists("topics", [{ topic: 1 }, [{ topic }, { topic }], ...entries]),
    createPartitions: lists("topicPartitions", [[], { count: 2 }, [2, 3].map((count) => ({ topic, count }))]),
    deleteTopics: lists("topics", [1]),
    fetchTopicMetadata: [{ topics: [""] }],
    fetchTopicOffsets: [undefined, {}],
    fetchTopicOffsetsByTimestamp: [""],
    deleteTopicRecords: [{ partitions: offsets(1) }, { topic, partitions: [] }],
    fetchOffsets: [{}, { groupId, topics: topic }],
    setOffsets: [
      { topic, partitions: offsets(1) },
      { groupId, partitions: offsets(1) },
      { groupId, topic, partitions: [] },
    ],
    resetOffsets: [{ topic }, { groupId }],
    deleteGroups: [groupId, [1]],
    describeConfigs: lists("resources", [[], { type: 3, name: topic }, { type: 2 }, { type: 2, name: topic, configNames: "a" }]),
    alterConfigs: lists("resources", [[], { type: "TOPIC", name: topic, configEntries: [] }, ...entries]),
    alterPartitionReassignments: lists("topics", [
      { topic },
      ...[null, [-1]].map((replicas) => ({ topic, partitionAssignment: [{ partition: 0, replicas }] })),
    ]),
    listPartitionReassignments: [{ topics: topic }, { topics: [{ topic }] }, { topics: [{ topic, partitions: [-1] }] }],
    createAcls: lists("acl", [[], { ...acl, host: undefined }, ...acls]),
    describeAcls: acls,
    deleteAcls: lists("filters", [[], ...acls]),
  };
  await onBoth(async (scene) => {
    const admin = await adminOf(scene);
    for (const [method, list] of Object.entries(cases))
      for (const given of list)
        expect([method, given, await detailsOf(() => Reflect.get(admin, method)(given))]).toEqual([method, given, INVALID]);
  });
});

test.concurrent("the admin has the same members, enums and events", async ({ expect }) => {
  const result = await onBoth(async (scene) => {
    const admin = scene.kafka({ connectionTimeout: 30_000 }).admin();
    const seen = new Set<string>();
    for (const name of [admin.events.CONNECT, admin.events.DISCONNECT, admin.events.REQUEST]) admin.on(name, ({ type }) => seen.add(type));
    await scene.connect(admin);
    await admin.describeCluster();
    await admin.disconnect();
    const enums = Object.fromEntries(Object.entries(scene.library).filter(([name]) => /^(Acl|Config|ResourcePattern|logLevel)/.test(name)));
    return { seen: [...seen].toSorted(), members: Object.keys(admin).toSorted(), events: admin.events, enums };
  });
  expect(result).toMatchObject({
    seen: ["admin.connect", "admin.disconnect", "admin.network.request"],
    enums: { ConfigResourceTypes: { BROKER: 4 } },
  });
});

test.concurrent("an unknown option is named in the log", async ({ expect }) => {
  await onOttla(async (scene) => {
    const named: unknown[] = [];
    const admin = await scene.connect(scene.kafka({ logLevel: 2, logCreator: () => (entry) => named.push(entry.log["option"]) }).admin());
    const change = { topics: [{ topic: `${scene.prefix}orders`, partitions: 3 }], validateOnly: true, ifNotExists: true };
    await admin.createTopics(change);
    expect(named.filter(Boolean)).toEqual(["ifNotExists", "partitions"]);
  });
});

test.concurrent("the wait for a topic ends when it is created, or when the admin disconnects", async ({ expect }) => {
  await onOttla(async (scene) => {
    const admin = await adminOf(scene, { retry: { retries: 10_000, maxRetryTime: 50 } });
    const [late, never] = ["late", "never"].map((name) => detailsOf(() => admin.fetchTopicOffsets(scene.prefix + name)));
    await scene.topic("late");
    expect(await late).toMatchObject(offsets(0));
    await admin.disconnect();
    expect(await never).toMatchObject({ name: "KafkaJSError" });
    await admin.connect();
    expect(await admin.listTopics()).toContain(`${scene.prefix}late`);
  });
});
