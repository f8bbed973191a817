import { errors, kafka, NO_OFFSET, type Uuid, uuidToBytes } from "@ottla/protocol";
import { describe, expect, test } from "vitest";
import { KafkaClient, kafkaRig } from "../kafka-client.test.kit.ts";

const { heartbeat, offsetCommit, offsetFetch } = kafka.apis;
const NO_ID = "00000000000000000000000000000000" as Uuid;

async function rigWithOffsets() {
  const rig = await kafkaRig({ partitions: 3 });
  const offset = {
    topicId: uuidToBytes(rig.topicId),
    partition: 1,
    offset: 42,
    leaderEpoch: 5,
    metadata: "half way",
    commitTimeMs: 1,
    pending: false,
    copied: false,
  };
  rig.controller.groups.set("billing", [offset]);
  rig.controller.groups.set("", [{ ...offset, offset: 7 }]);
  return rig;
}

const none = { committedOffset: -1, committedLeaderEpoch: -1, metadata: "", errorCode: 0 };

describe("OffsetFetch", () => {
  test("a group that was reset to the earliest offset gets offset -2 as on Kafka, because kafkajs would take -1 for the latest", async () => {
    const { controller, kafkaClient, topicId } = await kafkaRig({ partitions: 1 });
    const rewound = {
      topicId: uuidToBytes(topicId),
      partition: 0,
      offset: 0,
      leaderEpoch: -2,
      metadata: "",
      commitTimeMs: 1,
      pending: false,
      copied: false,
    };
    controller.groups.set("billing", [rewound]);
    const { topics } = await kafkaClient.ask(offsetFetch, 7, { groupId: "billing", topics: null });
    expect(topics).toMatchObject([{ partitions: [{ committedOffset: -2, committedLeaderEpoch: -1 }] }]);
  });

  test.each([1, 2, 3, 4, 5, 6, 7])("version %i has one entry for each partition asked about, committed or not", async (version) => {
    const { kafkaClient } = await rigWithOffsets();
    const topics = [
      { name: "orders", partitionIndexes: [0, 1, 99, -1] },
      { name: "nowhere", partitionIndexes: [0] },
    ];
    const answer = await kafkaClient.ask(offsetFetch, version, { groupId: "billing", topics });
    expect(answer).toMatchObject({
      errorCode: 0,
      topics: [
        {
          name: "orders",
          partitions: [
            { partitionIndex: 0, ...none },
            { partitionIndex: 1, committedOffset: 42, committedLeaderEpoch: version < 5 ? -1 : 5, metadata: "half way", errorCode: 0 },
            { partitionIndex: 99, ...none },
            { partitionIndex: -1, ...none },
          ],
        },
        { name: "nowhere", partitions: [{ partitionIndex: 0, ...none }] },
      ],
    });
  });

  test.each([8, 9])(
    "version %i fetches several groups: null topics return all committed offsets, an empty list returns none",
    async (version) => {
      const { kafkaClient } = await rigWithOffsets();
      const groups = [
        { groupId: "billing", topics: null },
        { groupId: "", topics: null },
        { groupId: "unheard of", topics: null },
        { groupId: "none", topics: [] },
      ];
      const answer = await kafkaClient.ask(offsetFetch, version, { groups });
      const found = (committedOffset: number) => [{ name: "orders", partitions: [{ partitionIndex: 1, committedOffset }] }];
      expect(answer.groups).toMatchObject([
        { groupId: "billing", errorCode: 0, topics: found(42) },
        { groupId: "", errorCode: 0, topics: found(7) },
        { groupId: "unheard of", errorCode: 0, topics: [] },
        { groupId: "none", errorCode: 0, topics: [] },
      ]);
    },
  );

  test("version 7 returns no offsets for an empty topic list, and all for null", async () => {
    const { kafkaClient } = await rigWithOffsets();
    expect(await kafkaClient.ask(offsetFetch, 7, { groupId: "billing", topics: [] })).toMatchObject({ topics: [], errorCode: 0 });
    expect((await kafkaClient.ask(offsetFetch, 7, { groupId: "billing", topics: null })).topics).toHaveLength(1);
  });

  test("version 10 names topics by id, and says which id no topic has", async () => {
    const { kafkaClient, topicId } = await rigWithOffsets();
    const topics = [topicId, NO_ID].map((id) => ({ topicId: id, partitionIndexes: [1] }));
    const { groups } = await kafkaClient.ask(offsetFetch, 10, { groups: [{ groupId: "billing", topics }] });
    expect(groups[0]?.topics).toMatchObject([
      { topicId, partitions: [{ committedOffset: 42, errorCode: 0 }] },
      { topicId: NO_ID, partitions: [{ committedOffset: -1, errorCode: errors.UNKNOWN_TOPIC_ID.code }] },
    ]);
  });

  test("a request that names something twice is refused, so that a small request has no huge answer", async () => {
    const { kafkaClient } = await rigWithOffsets();
    const twice = [{ name: "orders", partitionIndexes: [1, 1] }];
    const { topics } = await kafkaClient.ask(offsetFetch, 7, { groupId: "billing", topics: twice });
    expect(topics[0]?.partitions.map(({ errorCode }) => errorCode)).toEqual([0, errors.INVALID_REQUEST.code]);
    const groups = [1, 2].map(() => ({ groupId: "billing", topics: null }));
    const answer = await kafkaClient.ask(offsetFetch, 8, { groups });
    expect(answer.groups.map(({ errorCode }) => errorCode)).toEqual([42, 42]);
  });

  test("clients look for another coordinator while the controllers do not answer", async () => {
    const { controller, kafkaClient } = await rigWithOffsets();
    controller.ignored.add("fetchOffsets");
    const NOT_COORDINATOR = errors.NOT_COORDINATOR.code;
    const topics = [{ name: "orders", partitionIndexes: [1] }];
    expect(await kafkaClient.ask(offsetFetch, 1, { groupId: "billing", topics })).toMatchObject({
      topics: [{ partitions: [{ partitionIndex: 1, errorCode: NOT_COORDINATOR }] }],
    });
    expect(await kafkaClient.ask(offsetFetch, 7, { groupId: "billing", topics })).toMatchObject({ errorCode: NOT_COORDINATOR });
  });
});

describe("OffsetCommit", () => {
  const partition = { partitionIndex: 1, committedOffset: 12, committedMetadata: null };

  type Partition = Omit<typeof partition, "committedMetadata"> & { committedMetadata: string | null };
  type Topic = { name: string; partitions: Partition[] };
  interface Commit {
    readonly groupId?: string;
    readonly generationIdOrMemberEpoch?: number;
    readonly memberId?: string;
    readonly retentionTimeMs?: number;
  }

  async function commit(version: number, body: Commit, topics: readonly Topic[] = []) {
    const rig = await rigWithOffsets();
    const named = topics.length > 0 ? topics : [{ name: "orders", topicId: rig.topicId, partitions: [partition] }];
    const answer = await rig.kafkaClient.ask(offsetCommit, version, { groupId: "billing", topics: named, ...body });
    const codes = answer.topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode));
    const committed = rig.controller.commands.flatMap(({ command }) => (command.case === "commitTopicOffsets" ? [command.value] : []));
    return { codes, committed };
  }

  test.each([1, 2, 3, 4, 5, 6, 7, 8, 9, 10])("version %i commits without being a member", async (version) => {
    const { codes, committed } = await commit(version, {});
    expect(codes).toEqual([0]);
    expect(committed).toMatchObject([{ group: "billing", topics: [{ partitions: [1], offsets: [12], leaderEpochs: [-1], metadata: [] }] }]);
  });

  test.each([2, 3, 4])("version %i says how long the offsets are kept, or leaves it to the cluster", async (version) => {
    expect(await commit(version, { retentionTimeMs: 86_400_000 })).toMatchObject({ codes: [0], committed: [{ retentionMs: 86_400_000 }] });
    expect(await commit(version, { retentionTimeMs: -1 })).toMatchObject({ codes: [0], committed: [{ retentionMs: 0 }] });
  });

  test("a commit with a member id but epoch -1, as from a KIP-848 consumer with manual assignment, is not checked for membership", async () => {
    const rig = await rigWithOffsets();
    const topics = [{ name: "orders", topicId: rig.topicId, partitions: [partition] }];
    await rig.kafkaClient.ask(offsetCommit, 9, { groupId: "billing", topics, generationIdOrMemberEpoch: -1, memberId: "own" });
    const sent = rig.controller.commands.find(({ command }) => command.case === "commitTopicOffsets");
    expect(sent?.member).toBeUndefined();
  });

  test("a heartbeat that names a partition below 0 is refused", async () => {
    const rig = await rigWithOffsets();
    const topicPartitions = [{ topicId: rig.topicId, partitions: [-1] }];
    const member = { groupId: "billing", memberId: "m", memberEpoch: 1, subscribedTopicRegex: null, topicPartitions };
    const answer = await rig.kafkaClient.ask(kafka.apis.consumerGroupHeartbeat, 1, member);
    expect(answer.errorCode).toBe(errors.INVALID_REQUEST.code);
  });

  test("the empty group id names a group", async () => {
    expect(await commit(8, { groupId: "" })).toMatchObject({ codes: [0], committed: [{ group: "" }] });
  });

  test("partitions that are not there do not spoil the others", async () => {
    const partitions = [partition, { ...partition, partitionIndex: 9 }];
    const { codes, committed } = await commit(8, {}, [
      { name: "orders", partitions },
      { name: "nowhere", partitions: [partition] },
    ]);
    const { UNKNOWN_TOPIC_OR_PARTITION } = errors;
    expect(codes).toEqual([0, UNKNOWN_TOPIC_OR_PARTITION.code, UNKNOWN_TOPIC_OR_PARTITION.code]);
    expect(committed[0]?.topics).toMatchObject([{ offsets: [12] }]);
  });

  test("committing -1 means no offset and -2 means the earliest offset, as kafkajs and sarama expect", async () => {
    const partitions = [-1, -2].map((committedOffset) => ({ ...partition, committedOffset }));
    const { codes, committed } = await commit(8, {}, [{ name: "orders", partitions }]);
    expect(codes).toEqual([0, 0]);
    expect(committed[0]?.topics).toMatchObject([{ offsets: [NO_OFFSET, 0], leaderEpochs: [expect.any(Number), -2] }]);
  });

  test("very many offsets are committed in parts that the controllers take", async () => {
    const partitions = Array.from({ length: 400 }, () => ({ ...partition, committedMetadata: "x".repeat(4096) }));
    const { codes, committed } = await commit(8, {}, [{ name: "orders", partitions }]);
    expect(new Set(codes)).toEqual(new Set([0]));
    expect(committed.length).toBeGreaterThan(1);
    expect(committed.flatMap(({ topics }) => topics.flatMap(({ offsets }) => offsets))).toHaveLength(400);
  });
});

test("a single heartbeat is forwarded to the controllers immediately, and concurrent heartbeats are batched into one message", async () => {
  const rig = await kafkaRig();
  const member = { groupId: "billing", generationId: 1, memberId: "one" };
  const messages = (): number[] =>
    rig.controller.commands.flatMap(({ command }) => (command.case === "heartbeats" ? [command.value.members.length] : []));
  expect(await rig.kafkaClient.ask(heartbeat, 4, member)).toMatchObject({ errorCode: 0 });
  expect(messages()).toEqual([1]);
  const clients: KafkaClient[] = [];
  for (let count = 0; count < 20; count++) clients.push(await KafkaClient.connect(rig));
  for (const client of clients) await client.send(heartbeat, 4, member);
  for (const client of clients) expect(await client.next(heartbeat, 4)).toMatchObject({ errorCode: 0 });
  expect(messages()).toEqual([1, clients.length]);
});

test("a heartbeat with a new rack or rebalance timeout is forwarded to the controllers in full", async () => {
  const rig = await kafkaRig();
  const quiet = {
    groupId: "billing",
    memberId: "one",
    memberEpoch: 1,
    subscribedTopicNames: null,
    subscribedTopicRegex: null,
    topicPartitions: null,
  };
  const kinds = async (said: Partial<kafka.ConsumerGroupHeartbeatRequest>): Promise<(string | undefined)[]> => {
    const before = rig.controller.commands.length;
    expect(await rig.kafkaClient.ask(kafka.apis.consumerGroupHeartbeat, 1, { ...quiet, ...said })).toMatchObject({ errorCode: 0 });
    return rig.controller.commands.slice(before).map(({ command }) => command.case);
  };
  expect(await kinds({})).toEqual(["heartbeats"]);
  expect(await kinds({ rackId: "b" })).toEqual(["consumerHeartbeat"]);
  expect(await kinds({ rebalanceTimeoutMs: 9_000 })).toEqual(["consumerHeartbeat"]);
});

test("nobody can be a member of the group with the empty id", async () => {
  const { kafkaClient } = await kafkaRig();
  const { joinGroup, leaveGroup, syncGroup } = kafka.apis;
  const who = { groupId: "", memberId: "one", groupInstanceId: null };
  const times = { sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 10_000 };
  const answers = [
    await kafkaClient.ask(joinGroup, 5, { ...who, ...times, memberId: "", protocolType: "consumer", protocols: [] }),
    await kafkaClient.ask(syncGroup, 3, { ...who, generationId: 1, assignments: [] }),
    await kafkaClient.ask(heartbeat, 3, { ...who, generationId: 1 }),
    await kafkaClient.ask(leaveGroup, 3, { groupId: "", members: [who] }),
  ];
  expect(answers.map(({ errorCode }) => errorCode)).toEqual(answers.map(() => errors.INVALID_GROUP_ID.code));
});

test("Kafka's tools say of a group that does not exist that it was not found", async () => {
  const { kafkaClient } = await rigWithOffsets();
  const asked = { groupIds: ["billing", "gone"], includeAuthorizedOperations: false };
  const { groups } = await kafkaClient.ask(kafka.apis.consumerGroupDescribe, 0, asked);
  expect(groups.map(({ errorMessage }) => errorMessage)).toEqual(["Group billing is not a consumer group.", "Group gone not found."]);
});

test("an id that a request repeats is described once, so that a small request cannot cause a huge response", async () => {
  const { kafkaClient } = await rigWithOffsets();
  const { describeGroups, consumerGroupDescribe, shareGroupDescribe, describeShareGroupOffsets } = kafka.apis;
  const groupIds = ["billing", "gone", "billing", "billing"];
  const responses = [
    await kafkaClient.ask(describeGroups, 5, { groups: groupIds }),
    await kafkaClient.ask(consumerGroupDescribe, 0, { groupIds, includeAuthorizedOperations: false }),
    await kafkaClient.ask(shareGroupDescribe, 1, { groupIds, includeAuthorizedOperations: false }),
    await kafkaClient.ask(describeShareGroupOffsets, 0, { groups: groupIds.map((groupId) => ({ groupId, topics: null })) }),
  ];
  for (const { groups } of responses) expect(groups.map(({ groupId }) => groupId)).toEqual(["billing", "gone"]);
  const { transactionStates } = await kafkaClient.ask(kafka.apis.describeTransactions, 0, { transactionalIds: ["till", "till"] });
  expect(transactionStates.map(({ transactionalId }) => transactionalId)).toEqual(["till"]);
});
