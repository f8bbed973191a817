import { kafka, type pb, uuidToBytes, type Uuid } from "@ottla/protocol";
import type { TestClient } from "../broker.test.kit.ts";
import type { KafkaClient } from "../clients/kafka/apis/kafka-client.test.kit.ts";
import type { ResourceType } from "./access.ts";
import { type Requirement, requiredRights } from "@ottla/metadata";

/** What the requests name. */
export interface Names {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly batch: Uint8Array;
  readonly transactionalBatch: Uint8Array;
}

export const GROUP = "readers";
export const TRANSACTIONAL_ID = "payments";

/** One request of a client, and the rights that the table says it needs. */
export interface TestRequest {
  readonly name: string;
  readonly needs: Requirement;
  /** What the request names, of that which the operation may name. */
  readonly uses: readonly ResourceType[];
  /** Lists leave out what the client may not see; they are not refused. */
  readonly lists: boolean;
  ask(clients: { readonly kafka: KafkaClient; readonly grpc: TestClient }): Promise<unknown>;
}

type Operation = keyof typeof requiredRights;
interface Options {
  readonly uses?: readonly ResourceType[];
  readonly lists?: boolean;
}

function test(name: string, operation: Operation, { uses, lists = false }: Options, ask: TestRequest["ask"]): TestRequest {
  const needed: Requirement = requiredRights[operation];
  const all = (["transactionalId", "group", "topic", "cluster"] as const).filter((type) => needed[type] !== undefined);
  return { name, needs: needed, uses: uses ?? all, lists, ask };
}

/** Kafka's requests about a topic, a group and a transactional id. */
export function kafkaRequests({ topic: name, topicId, batch, transactionalBatch }: Names): TestRequest[] {
  const {
    produce,
    fetch,
    listOffsets,
    metadata,
    offsetCommit,
    offsetFetch,
    findCoordinator,
    joinGroup,
    heartbeat,
    leaveGroup,
    syncGroup,
    describeGroups,
    listGroups,
    apiVersions,
    updateFeatures,
    unregisterBroker,
    addRaftVoter,
    removeRaftVoter,
    createTopics,
    deleteTopics,
    deleteRecords,
    initProducerId,
    offsetForLeaderEpoch,
    addPartitionsToTxn,
    addOffsetsToTxn,
    endTxn,
    writeTxnMarkers,
    txnOffsetCommit,
    describeAcls,
    createAcls,
    deleteAcls,
    describeConfigs,
    listConfigResources,
    alterConfigs,
    describeLogDirs,
    createPartitions,
    deleteGroups,
    electLeaders,
    incrementalAlterConfigs,
    alterPartitionReassignments,
    listPartitionReassignments,
    offsetDelete,
    describeClientQuotas,
    alterClientQuotas,
    describeUserScramCredentials,
    alterUserScramCredentials,
    describeQuorum,
    describeCluster,
    describeProducers,
    describeTransactions,
    listTransactions,
    consumerGroupHeartbeat,
    consumerGroupDescribe,
    describeTopicPartitions,
    shareGroupHeartbeat,
    shareGroupDescribe,
    shareFetch,
    shareAcknowledge,
    describeShareGroupOffsets,
    alterShareGroupOffsets,
    deleteShareGroupOffsets,
    alterReplicaLogDirs,
    unregisterController,
    initializeShareGroupState,
    readShareGroupState,
    writeShareGroupState,
    deleteShareGroupState,
    readShareGroupStateSummary,
    createDelegationToken,
    renewDelegationToken,
    expireDelegationToken,
    describeDelegationToken,
    streamsGroupHeartbeat,
    streamsGroupDescribe,
    streamsGroupTopologyDescriptionUpdate,
  } = kafka.apis;
  const by = <Written>(
    api: kafka.Api<unknown, never, Written>,
    version: number,
    operation: Operation,
    body: Written,
    options: Options = {},
  ): TestRequest => test(api.name, operation, options, ({ kafka: client }) => client.ask(api, version, body));
  const producer = { transactionalId: TRANSACTIONAL_ID, producerId: 7, producerEpoch: 0 };
  const offset = { partitionIndex: 0, committedOffset: 0, committedMetadata: null };
  const acl = { principal: "User:alice", host: "*", operation: 3, permissionType: 3 };
  const rule = { resourceType: 2, resourceName: "mine", ...acl };
  const filter = {
    resourceTypeFilter: 2,
    resourceNameFilter: "mine",
    principalFilter: null,
    hostFilter: null,
    operation: 1,
    permissionType: 1,
  };
  const asked = { maxWaitMs: 0, minBytes: 0, isolationLevel: 0, sessionId: 0, forgottenTopicsData: [], rackId: "" };
  const sharing = {
    ...{ groupId: GROUP, memberId: "one", shareSessionEpoch: 0, maxWaitMs: 0, minBytes: 0 },
    ...{ maxRecords: 1, batchSize: 1, forgottenTopicsData: [] },
  };
  const shareState = { groupId: GROUP, topics: [{ topicId, partitions: [{ partition: 0 }] }] };
  const read = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }];
  const described = { allowAutoTopicCreation: false, includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false };
  const produced = (records: Uint8Array, transactionalId: string | null) => {
    return { transactionalId, acks: 1, timeoutMs: 1000, topicData: [{ name, partitionData: [{ index: 0, records }] }] };
  };
  return [
    by(produce, 7, "produce", produced(batch, null), { uses: ["topic"] }),
    by(produce, 9, "produce", produced(transactionalBatch, TRANSACTIONAL_ID)),
    by(
      produce,
      13,
      "produce",
      { acks: 1, timeoutMs: 1000, topicData: [{ topicId, partitionData: [{ index: 0, records: batch }] }] },
      { uses: ["topic"] },
    ),
    by(fetch, 12, "fetch", { ...asked, topics: [{ topic: name, partitions: read }] }),
    by(fetch, 13, "fetch", { ...asked, topics: [{ topicId, partitions: read }] }),
    by(listOffsets, 5, "listOffsets", {
      replicaId: -1,
      isolationLevel: 0,
      topics: [{ name, partitions: [{ partitionIndex: 0, timestamp: -1 }] }],
    }),
    by(metadata, 9, "metadata", { ...described, topics: [{ name }] }),
    by(metadata, 12, "metadata", { ...described, topics: [{ topicId, name: null }] }),
    by(metadata, 9, "metadata", { ...described, topics: null }, { lists: true }),
    by(describeTopicPartitions, 0, "metadata", { topics: [{ name }] }),
    by(
      offsetCommit,
      8,
      "commitOffsets",
      { groupId: GROUP, memberId: "", groupInstanceId: null, topics: [{ name, partitions: [offset] }] },
      { uses: ["group", "topic"] },
    ),
    by(offsetFetch, 7, "fetchOffsets", { groupId: GROUP, topics: [{ name, partitionIndexes: [0] }], requireStable: false }),
    by(offsetFetch, 8, "fetchOffsets", { groups: [{ groupId: GROUP, topics: null }], requireStable: false }, { uses: ["group"] }),
    by(findCoordinator, 3, "findCoordinator", { key: GROUP, keyType: 0 }, { uses: ["group"] }),
    by(findCoordinator, 4, "findCoordinator", { keyType: 1, coordinatorKeys: [TRANSACTIONAL_ID] }, { uses: ["transactionalId"] }),
    by(joinGroup, 4, "joinGroup", {
      groupId: GROUP,
      sessionTimeoutMs: 6000,
      rebalanceTimeoutMs: 6000,
      memberId: "",
      protocolType: "consumer",
      protocols: [],
    }),
    by(syncGroup, 3, "joinGroup", { groupId: GROUP, generationId: 1, memberId: "one", groupInstanceId: null, assignments: [] }),
    by(heartbeat, 3, "joinGroup", { groupId: GROUP, generationId: 1, memberId: "one", groupInstanceId: null }),
    by(leaveGroup, 3, "joinGroup", { groupId: GROUP, members: [{ memberId: "one", groupInstanceId: null }] }),
    by(describeGroups, 5, "describeGroups", { groups: [GROUP], includeAuthorizedOperations: true }, { uses: ["group"] }),
    by(consumerGroupDescribe, 0, "describeGroups", { groupIds: [GROUP], includeAuthorizedOperations: true }, { uses: ["group"] }),
    by(listGroups, 4, "listGroups", { statesFilter: [] }, { lists: true }),
    by(shareGroupHeartbeat, 1, "shareHeartbeat", { groupId: GROUP, memberId: "one", memberEpoch: 0, subscribedTopicNames: [name] }),
    by(shareGroupDescribe, 1, "describeGroups", { groupIds: [GROUP], includeAuthorizedOperations: true }, { uses: ["group"] }),
    by(shareFetch, 1, "shareFetch", { ...sharing, topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches: [] }] }] }),
    test(shareAcknowledge.name, "shareAcknowledge", {}, async ({ kafka: client }) => {
      await client.ask(shareFetch, 1, { ...sharing, topics: [] });
      const acknowledgementBatches = [{ firstOffset: 0, lastOffset: 0, acknowledgeTypes: [1] }];
      const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }];
      return client.ask(shareAcknowledge, 1, { groupId: GROUP, memberId: "one", shareSessionEpoch: 1, topics });
    }),
    by(describeShareGroupOffsets, 0, "describeShareOffsets", {
      groups: [{ groupId: GROUP, topics: [{ topicName: name, partitions: [0] }] }],
    }),
    by(alterShareGroupOffsets, 0, "alterShareOffsets", {
      groupId: GROUP,
      topics: [{ topicName: name, partitions: [{ partitionIndex: 0, startOffset: 0 }] }],
    }),
    by(deleteShareGroupOffsets, 0, "deleteShareOffsets", { groupId: GROUP, topics: [{ topicName: name }] }),
    by(apiVersions, 3, "connect", { clientSoftwareName: "test", clientSoftwareVersion: "1" }),
    by(createTopics, 5, "createTopics", { topics: [{ name, numPartitions: 1, replicationFactor: 1 }], validateOnly: true }),
    by(deleteTopics, 5, "deleteTopics", { topicNames: [name], timeoutMs: 1000 }),
    by(deleteTopics, 6, "deleteTopics", { topics: [{ topicId }], timeoutMs: 1000 }),
    by(deleteRecords, 1, "deleteRecords", { topics: [{ name, partitions: [{ partitionIndex: 0, offset: 0 }] }], timeoutMs: 1000 }),
    by(createPartitions, 1, "createPartitions", { topics: [{ name, count: 5 }], timeoutMs: 1000, validateOnly: true }),
    by(initProducerId, 4, "initProducerId", { transactionalId: TRANSACTIONAL_ID, transactionTimeoutMs: 1000 }),
    by(initProducerId, 4, "produceIdempotently", { transactionalId: null, transactionTimeoutMs: 1000 }),
    by(offsetForLeaderEpoch, 3, "epochEnd", { topics: [{ topic: name, partitions: [{ partition: 0, leaderEpoch: 0 }] }] }),
    by(describeProducers, 0, "describeProducers", { topics: [{ name, partitionIndexes: [0] }] }),
    by(
      addPartitionsToTxn,
      3,
      "joinTransaction",
      { ...producer, topics: [{ name, partitions: [0] }] },
      { uses: ["transactionalId", "topic"] },
    ),
    by(addOffsetsToTxn, 3, "joinTransaction", { ...producer, groupId: GROUP }, { uses: ["transactionalId", "group"] }),
    by(endTxn, 3, "endTransaction", { ...producer, committed: true }),
    by(txnOffsetCommit, 3, "commitOffsets", {
      ...producer,
      groupId: GROUP,
      memberId: "",
      groupInstanceId: null,
      topics: [{ name, partitions: [offset] }],
    }),
    by(txnOffsetCommit, 6, "commitOffsets", { ...producer, groupId: GROUP, topics: [{ topicId, partitions: [offset] }] }),
    by(writeTxnMarkers, 1, "abortTransaction", {
      markers: [
        { producerId: 7, producerEpoch: 0, transactionResult: false, topics: [{ name, partitionIndexes: [0] }], coordinatorEpoch: 0 },
      ],
    }),
    by(describeTransactions, 0, "describeTransactions", { transactionalIds: [TRANSACTIONAL_ID] }, { uses: ["transactionalId"] }),
    by(listTransactions, 0, "describeTransactions", { stateFilters: [], producerIdFilters: [] }, { lists: true }),
    by(describeConfigs, 3, "describeConfigs", {
      resources: [{ resourceType: 2, resourceName: name, configurationKeys: ["retention.ms"] }],
      includeSynonyms: false,
      includeDocumentation: false,
    }),
    by(listConfigResources, 1, "listConfigResources", { resourceTypes: [32] }),
    by(describeConfigs, 3, "describeBrokerConfigs", {
      resources: [{ resourceType: 4, resourceName: "1", configurationKeys: ["node.id"] }],
      includeSynonyms: false,
      includeDocumentation: false,
    }),
    by(updateFeatures, 2, "updateFeatures", { featureUpdates: [] }),
    by(unregisterBroker, 0, "removeBroker", { brokerId: 9 }),
    by(addRaftVoter, 1, "changeVoters", { clusterId: null, timeoutMs: 1000, voterId: 9, voterDirectoryId: topicId, listeners: [] }),
    by(removeRaftVoter, 0, "changeVoters", { clusterId: null, voterId: 9, voterDirectoryId: topicId }),
    by(describeConfigs, 3, "describeGroupConfigs", {
      resources: [{ resourceType: 32, resourceName: GROUP, configurationKeys: null }],
      includeSynonyms: false,
      includeDocumentation: false,
    }),
    by(alterConfigs, 1, "alterGroupConfigs", { resources: [{ resourceType: 32, resourceName: GROUP, configs: [] }], validateOnly: true }),
    by(incrementalAlterConfigs, 1, "alterGroupConfigs", {
      resources: [{ resourceType: 32, resourceName: GROUP, configs: [] }],
      validateOnly: true,
    }),
    by(alterConfigs, 1, "alterConfigs", { resources: [{ resourceType: 2, resourceName: name, configs: [] }], validateOnly: true }),
    by(alterConfigs, 1, "alterBrokerConfigs", { resources: [{ resourceType: 4, resourceName: "", configs: [] }], validateOnly: true }),
    by(incrementalAlterConfigs, 1, "alterConfigs", {
      resources: [{ resourceType: 2, resourceName: name, configs: [] }],
      validateOnly: true,
    }),
    by(incrementalAlterConfigs, 1, "alterBrokerConfigs", {
      resources: [{ resourceType: 4, resourceName: "", configs: [] }],
      validateOnly: true,
    }),
    by(offsetDelete, 0, "deleteOffsets", { groupId: GROUP, topics: [{ name, partitions: [{ partitionIndex: 0 }] }] }),
    by(deleteGroups, 1, "deleteGroups", { groupsNames: [GROUP] }),
    by(
      consumerGroupHeartbeat,
      0,
      "consumerHeartbeat",
      { groupId: GROUP, memberId: "one", memberEpoch: 0, subscribedTopicNames: [name] },
      { uses: ["group", "topic"] },
    ),
    by(describeCluster, 0, "describeCluster", { includeClusterAuthorizedOperations: true }),
    by(describeLogDirs, 3, "describeLogDirs", { topics: [{ topic: name, partitions: [0] }] }),
    by(describeQuorum, 0, "describeQuorum", { topics: [{ topicName: name, partitions: [{ partitionIndex: 0 }] }] }),
    by(electLeaders, 2, "electLeaders", { electionType: 0, topicPartitions: [{ topic: name, partitions: [0] }] }),
    by(alterPartitionReassignments, 0, "reassignPartitions", { topics: [{ name, partitions: [{ partitionIndex: 0, replicas: [1] }] }] }),
    by(listPartitionReassignments, 0, "listReassignments", { topics: [{ name, partitionIndexes: [0] }] }),
    by(describeAcls, 2, "describeAcls", filter),
    by(createAcls, 2, "createAcls", { creations: [rule] }),
    by(deleteAcls, 2, "deleteAcls", { filters: [filter] }),
    by(describeClientQuotas, 1, "describeQuotas", { components: [], strict: false }),
    by(alterClientQuotas, 1, "alterQuotas", {
      entries: [{ entity: [{ entityType: "user", entityName: "alice" }], ops: [] }],
      validateOnly: true,
    }),
    by(describeUserScramCredentials, 0, "describeUsers", { users: [{ name: "alice" }] }),
    by(alterUserScramCredentials, 0, "alterUsers", { deletions: [{ name: "alice", mechanism: 1 }], upsertions: [] }),
    by(alterReplicaLogDirs, 2, "alterReplicaLogDirs", { dirs: [{ path: "/other", topics: [{ name, partitions: [0] }] }] }),
    by(unregisterController, 0, "changeVoters", { controllerId: 9 }),
    by(initializeShareGroupState, 0, "shareGroupState", shareState),
    by(readShareGroupState, 0, "shareGroupState", shareState),
    by(writeShareGroupState, 1, "shareGroupState", shareState),
    by(deleteShareGroupState, 0, "shareGroupState", shareState),
    by(readShareGroupStateSummary, 1, "shareGroupState", shareState),
    by(createDelegationToken, 3, "delegationTokens", { renewers: [], maxLifetimeMs: -1 }),
    by(renewDelegationToken, 2, "delegationTokens", { hmac: new Uint8Array(), renewPeriodMs: -1 }),
    by(expireDelegationToken, 2, "delegationTokens", { hmac: new Uint8Array(), expiryTimePeriodMs: -1 }),
    by(describeDelegationToken, 3, "delegationTokens", { owners: null }),
    by(streamsGroupHeartbeat, 1, "streamsGroups", { groupId: GROUP, memberId: "one", memberEpoch: 0 }),
    by(streamsGroupDescribe, 1, "streamsGroups", { groupIds: [GROUP], includeAuthorizedOperations: false }),
    by(streamsGroupTopologyDescriptionUpdate, 0, "streamsGroups", {
      groupId: GROUP,
      memberId: "one",
      topologyEpoch: 0,
      topologyDescription: { subtopologies: [], globalStores: [] },
    }),
  ];
}

type CallKind = NonNullable<pb.CallRequest["call"]["case"]>;
type CallOf<K extends CallKind> = Extract<pb.CallRequest["call"], { case: K }>["value"];

/** Every request of the gRPC contract. */
export function grpcRequests({ topic: name, topicId: id, batch }: Names): TestRequest[] {
  const topicId = uuidToBytes(id);
  const partition = { topicId, partition: 0 };
  const producer = { transactionalId: TRANSACTIONAL_ID, producerId: 7, producerEpoch: 0 };
  const calls: { readonly [K in CallKind]: readonly [call: CallOf<K>, options?: Options] } = {
    metadata: [{ names: [name], topicIds: [], allTopics: false, allowAutoCreation: false }],
    createTopics: [{ topics: [{ name, partitions: 1, replicationFactor: 1, assignments: [], configs: [] }], validateOnly: true }],
    deleteTopics: [{ names: [name], topicIds: [] }],
    createPartitions: [{ topics: [{ name, total: 5, force: false, assignments: [] }], validateOnly: true }],
    describeConfigs: [{ resources: [{ type: 2, name, keys: ["retention.ms"] }] }],
    alterConfigs: [{ resources: [{ type: 2, name, changes: [], replace: false }], validateOnly: true }],
    listOffsets: [{ partitions: [{ ...partition, timestamp: -1, leaderEpoch: -1, atOffset: undefined }], isolation: 0 }],
    importBatches: [{ partitions: [{ ...partition, expectedEndOffset: 0, batches: new Uint8Array() }] }],
    deleteRecords: [{ partitions: [{ ...partition, beforeOffset: 0 }] }],
    initProducerId: [{ transactionalId: TRANSACTIONAL_ID, transactionTimeoutMs: 1000 }],
    endTransaction: [{ producer, commit: true }],
    describeTransactions: [{ transactionalIds: [TRANSACTIONAL_ID], onlyUnfinished: false }, { uses: ["transactionalId"] }],
    abortTransaction: [{ transactionalId: TRANSACTIONAL_ID }],
    resolveTransaction: [{ ...partition, firstOffset: 0, commit: false }],
    commitOffsets: [
      {
        group: GROUP,
        offsets: [{ ...partition, offset: 0, leaderEpoch: -1, metadata: "" }],
        member: undefined,
        retentionMs: 0,
        transaction: producer,
      },
    ],
    fetchOffsets: [{ group: GROUP, partitions: [partition] }],
    listGroups: [{ withEmptyId: false }, { lists: true }],
    deleteGroups: [{ groups: [GROUP] }],
    deleteOffsets: [{ group: GROUP, partitions: [partition] }],
    describeGroups: [{ groups: [GROUP] }, { uses: ["group"] }],
    groupHistory: [{ group: GROUP }],
    groupLagHistory: [{ groups: [GROUP], sinceMs: 0 }],
    consumerHeartbeat: [
      {
        group: GROUP,
        memberId: "one",
        memberEpoch: 0,
        instanceId: undefined,
        rack: "",
        rebalanceTimeoutMs: 1000,
        subscription: { topics: [name], pattern: "", assignor: "" },
        held: { topics: [] },
        waitMs: 0,
        sameTopics: false,
        samePattern: false,
        sameAssignor: false,
        takesOver: false,
        disconnectTimeoutMs: 0,
        transactionalId: TRANSACTIONAL_ID,
        tasks: undefined,
      },
    ],
    shareHeartbeat: [{ group: GROUP, memberId: "one", memberEpoch: 0, rack: "", topics: [name], initialConfigs: [] }],
    shareFetch: [
      {
        group: GROUP,
        memberId: "one",
        maxWaitMs: 0,
        deliveryLimit: undefined,
        fetchId: 0,
        lostFetchIds: [],
        maxRecords: 1,
        maxBytes: 0,
        partitions: [partition],
      },
    ],
    shareAcknowledge: [
      {
        group: GROUP,
        memberId: "one",
        partitions: [{ ...partition, outcomes: [] }],
        leaves: false,
        keepsAll: false,
        releasesUnstarted: false,
        started: [],
      },
    ],
    shareReclaim: [{ group: GROUP, memberId: "one", partitions: [{ ...partition, leaderEpoch: 0, locks: [] }], maxWaitMs: 0 }],
    describeShareOffsets: [{ group: GROUP, partitions: [partition], withBlocks: false }],
    alterShareOffsets: [
      {
        group: GROUP,
        partitions: [{ ...partition, startOffset: 0, mode: 0 }],
        copies: [{ ...partition, endOffset: 0, blocks: [], seenReset: 0 }],
      },
    ],
    describeCluster: [{}],
    describeLogDirs: [{ partitions: [partition] }],
    reassignPartitions: [{ partitions: [{ ...partition, replicas: [1], cancel: false, isRepair: false }], rate: 0 }],
    electLeaders: [{ partitions: [partition], unclean: false, leader: undefined }],
    describeBalance: [{ plan: true }],
    alterBalance: [{ rate: 0, cancel: true }],
    drainBroker: [{ nodeId: 1, rate: 0, cancel: false }],
    removeBroker: [{ nodeId: 1 }],
    alterReplicationFactor: [{ topicId, factor: 1, rate: 0, validateOnly: true }],
    changeVoters: [{ change: 0, nodeId: 1 }],
    updateFeatures: [{ name: "metadata.version", level: 1, validateOnly: true }],
    describeTraffic: [{}],
    describeTopicClients: [{ topicId }],
    describeEvents: [{ afterNumber: 0, limit: 1 }],
    describeChanges: [{ topic: name, beforeNumber: 0 }],
    describeBackup: [{}],
    alterBackup: [{ repair: true, takeOver: false, takeOverWithLoss: false, acceptLoss: undefined }],
    describeQuorum: [{}],
    createAcls: [{ acls: [], force: false, withIneffective: false }],
    deleteAcls: [{ filters: [], force: false, validateOnly: true }],
    describeAcls: [{ filter: undefined, usesOf: [] }],
    explainAccess: [{ principal: "User:alice", host: "", operation: 3, resourceType: 2, resource: name }],
    alterUsers: [{ changes: [] }],
    describeUsers: [{ users: [] }],
    alterQuotas: [{ changes: [], validateOnly: true }],
    describeQuotas: [{}],
  };
  const byCall = (Object.keys(calls) as CallKind[]).map((kind) => {
    const [value, options = {}] = calls[kind];
    return test(`gRPC ${kind}`, kind, options, ({ grpc }) => grpc.call(kind, value));
  });
  return [
    test("gRPC produce", "produce", { uses: ["topic"] }, ({ grpc }) => grpc.produce([{ topicId: id, partition: 0, records: batch }])),
    test("gRPC fetch", "fetch", {}, ({ grpc }) => grpc.fetch([{ topicId: id, partition: 0, from: 0 }], { minBytes: 0 })),
    ...byCall,
    test("gRPC initProducerId without a transaction", "produceIdempotently", {}, ({ grpc }) =>
      grpc.call("initProducerId", { transactionalId: "", transactionTimeoutMs: 0 }),
    ),
    test("gRPC describeConfigs of a broker", "describeBrokerConfigs", {}, ({ grpc }) =>
      grpc.call("describeConfigs", { resources: [{ type: 4, name: "1", keys: ["node.id"] }] }),
    ),
    test("gRPC describeConfigs of a group", "describeGroupConfigs", {}, ({ grpc }) =>
      grpc.call("describeConfigs", { resources: [{ type: 32, name: GROUP, keys: [] }] }),
    ),
    test("gRPC alterConfigs of a group", "alterGroupConfigs", {}, ({ grpc }) =>
      grpc.call("alterConfigs", { resources: [{ type: 32, name: GROUP, changes: [], replace: false }], validateOnly: true }),
    ),
    test("gRPC alterConfigs of the cluster", "alterBrokerConfigs", {}, ({ grpc }) =>
      grpc.call("alterConfigs", { resources: [{ type: 4, name: "", changes: [], replace: false }], validateOnly: true }),
    ),
  ];
}
