import type { AccessOperation, pb, QuotaKind, ResourceType } from "@ottla/protocol";

type Call = NonNullable<pb.CallRequest["call"]["case"]>;

/**
 * The permissions (ACL operations by resource type) and the quota that an operation needs. The permissions are checked for each topic,
 * group or other resource that the request names.
 */
export interface Requirement extends Readonly<Partial<Record<ResourceType, AccessOperation>>> {
  /** The quota that the operation counts against, besides request_percentage, which applies to every request. */
  readonly quota?: QuotaKind;
  /** A permission on the cluster resource that is sufficient by itself, instead of the other permissions. */
  readonly clusterAlternative?: AccessOperation;
  /** The Kafka APIs that correspond to the operation. */
  readonly apis?: readonly string[];
}

/** The permissions that a client needs for each gRPC call and each Kafka API. For Kafka's APIs they follow Kafka's code (KafkaApis and
 * ControllerApis of 4.3), which differs from its documentation for ElectLeaders and DescribeCluster. */
export const requiredRights = {
  produce: { topic: "write", transactionalId: "write", quota: "producer_byte_rate", apis: ["Produce"] },
  fetch: { topic: "read", quota: "consumer_byte_rate", apis: ["Fetch"] },
  listOffsets: { topic: "describe", apis: ["ListOffsets"] },
  epochEnd: { topic: "describe", clusterAlternative: "clusterAction", apis: ["OffsetForLeaderEpoch"] },
  describeProducers: { topic: "read", apis: ["DescribeProducers"] },
  deleteRecords: { topic: "delete", apis: ["DeleteRecords"] },
  // A producer must not be able to bypass the checks of its records.
  importBatches: { cluster: "alter", topic: "write" },

  metadata: { topic: "describe", apis: ["Metadata", "DescribeTopicPartitions"] },
  createTopics: { topic: "create", clusterAlternative: "create", quota: "controller_mutation_rate", apis: ["CreateTopics"] },
  deleteTopics: { topic: "delete", clusterAlternative: "delete", quota: "controller_mutation_rate", apis: ["DeleteTopics"] },
  createPartitions: { topic: "alter", quota: "controller_mutation_rate", apis: ["CreatePartitions"] },
  describeConfigs: { topic: "describeConfigs", apis: ["DescribeConfigs"] },
  describeBrokerConfigs: { cluster: "describeConfigs", apis: ["DescribeConfigs"] },
  listConfigResources: { cluster: "describeConfigs", apis: ["ListConfigResources"] },
  describeGroupConfigs: { group: "describeConfigs", apis: ["DescribeConfigs"] },
  alterConfigs: { topic: "alterConfigs", apis: ["AlterConfigs", "IncrementalAlterConfigs"] },
  alterBrokerConfigs: { cluster: "alterConfigs", apis: ["AlterConfigs", "IncrementalAlterConfigs"] },
  alterGroupConfigs: { group: "alterConfigs", apis: ["AlterConfigs", "IncrementalAlterConfigs"] },

  findCoordinator: { group: "describe", transactionalId: "describe", apis: ["FindCoordinator"] },
  joinGroup: { group: "read", apis: ["JoinGroup", "SyncGroup", "Heartbeat", "LeaveGroup"] },
  consumerHeartbeat: { group: "read", topic: "describe", transactionalId: "write", apis: ["ConsumerGroupHeartbeat"] },
  commitOffsets: { transactionalId: "write", group: "read", topic: "read", apis: ["OffsetCommit", "TxnOffsetCommit"] },
  fetchOffsets: { group: "describe", topic: "describe", apis: ["OffsetFetch"] },
  deleteOffsets: { group: "delete", topic: "read", apis: ["OffsetDelete"] },
  listGroups: { group: "describe", clusterAlternative: "describe", apis: ["ListGroups"] },
  describeGroups: { group: "describe", topic: "describe", apis: ["DescribeGroups", "ConsumerGroupDescribe", "ShareGroupDescribe"] },
  groupHistory: { group: "describe" },
  groupLagHistory: { group: "describe" },
  deleteGroups: { group: "delete", apis: ["DeleteGroups"] },

  shareHeartbeat: { group: "read", topic: "describe", apis: ["ShareGroupHeartbeat"] },
  shareFetch: { group: "read", topic: "read", quota: "consumer_byte_rate", apis: ["ShareFetch"] },
  shareAcknowledge: { group: "read", topic: "read", apis: ["ShareAcknowledge"] },
  shareReclaim: { group: "read", topic: "read" },
  describeShareOffsets: { group: "describe", topic: "describe", apis: ["DescribeShareGroupOffsets"] },
  alterShareOffsets: { group: "read", topic: "read", apis: ["AlterShareGroupOffsets"] },
  deleteShareOffsets: { group: "delete", topic: "read", apis: ["DeleteShareGroupOffsets"] },
  shareGroupState: {
    cluster: "clusterAction",
    apis: [
      "InitializeShareGroupState",
      "ReadShareGroupState",
      "WriteShareGroupState",
      "DeleteShareGroupState",
      "ReadShareGroupStateSummary",
    ],
  },

  initProducerId: { transactionalId: "write", apis: ["InitProducerId"] },
  // WRITE on any topic is enough too (KIP-679).
  produceIdempotently: { cluster: "idempotentWrite", apis: ["InitProducerId"] },
  joinTransaction: { transactionalId: "write", group: "read", topic: "write", apis: ["AddPartitionsToTxn", "AddOffsetsToTxn"] },
  endTransaction: { transactionalId: "write", apis: ["EndTxn"] },
  describeTransactions: { transactionalId: "describe", topic: "describe", apis: ["DescribeTransactions", "ListTransactions"] },
  abortTransaction: { cluster: "alter", clusterAlternative: "clusterAction", apis: ["WriteTxnMarkers"] },
  resolveTransaction: { cluster: "alter" },

  connect: { apis: ["ApiVersions", "SaslHandshake", "SaslAuthenticate"] },
  describeCluster: { apis: ["DescribeCluster"] },
  describeLogDirs: { cluster: "describe", apis: ["DescribeLogDirs"] },
  alterReplicaLogDirs: { cluster: "alter", apis: ["AlterReplicaLogDirs"] },
  describeQuorum: { cluster: "describe", apis: ["DescribeQuorum"] },
  describeTraffic: { cluster: "describe" },
  // The list names other users and their hosts, so the permission on the topic, which every client of it has, is not enough.
  describeTopicClients: { cluster: "describe", topic: "describe" },
  describeEvents: { cluster: "describe" },
  describeChanges: { cluster: "describe", topic: "describe" },
  describeBackup: { cluster: "describe" },
  alterBackup: { cluster: "alter" },
  // For GET /metrics.
  readMetrics: { cluster: "describe" },
  listReassignments: { cluster: "describe", apis: ["ListPartitionReassignments"] },
  reassignPartitions: { cluster: "alter", apis: ["AlterPartitionReassignments"] },
  alterReplicationFactor: { cluster: "alter" },
  electLeaders: { cluster: "alter", apis: ["ElectLeaders"] },
  drainBroker: { cluster: "alter" },
  describeBalance: { cluster: "describe" },
  alterBalance: { cluster: "alter" },
  removeBroker: { cluster: "alter", apis: ["UnregisterBroker"] },
  changeVoters: { cluster: "alter", apis: ["AddRaftVoter", "RemoveRaftVoter", "UnregisterController"] },
  updateFeatures: { cluster: "alter", apis: ["UpdateFeatures"] },

  describeAcls: { cluster: "describe", apis: ["DescribeAcls"] },
  explainAccess: { cluster: "describe" },
  createAcls: { cluster: "alter", apis: ["CreateAcls"] },
  deleteAcls: { cluster: "alter", apis: ["DeleteAcls"] },
  describeUsers: { cluster: "describe", apis: ["DescribeUserScramCredentials"] },
  alterUsers: { cluster: "alter", apis: ["AlterUserScramCredentials"] },
  describeQuotas: { cluster: "describeConfigs", apis: ["DescribeClientQuotas"] },
  alterQuotas: { cluster: "alterConfigs", apis: ["AlterClientQuotas"] },

  // Ottla lacks these features, and rejects the requests of every client.
  delegationTokens: { apis: ["CreateDelegationToken", "RenewDelegationToken", "ExpireDelegationToken", "DescribeDelegationToken"] },
  streamsGroups: { apis: ["StreamsGroupHeartbeat", "StreamsGroupDescribe", "StreamsGroupTopologyDescriptionUpdate"] },
} as const satisfies Readonly<Record<Call | "produce" | "fetch", Requirement>> & Readonly<Record<string, Requirement>>;
