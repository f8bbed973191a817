/** A difference between Ottla's APIs and those of the Kafka release in kafka-api-versions.ts. */
export interface ApiException {
  /** Kafka's names of the APIs. */
  readonly apis: readonly string[];
  /** The lowest version that Ottla lists, if it is not Kafka's. No other difference in ApiVersions is allowed. */
  readonly minVersion?: number;
  readonly difference: string;
  readonly reason: string;
}

/** The manual's table is generated from these rows, and api-versions.test.ts allows only these differences. */
export const apiExceptions: readonly ApiException[] = [
  {
    apis: ["CreateTopics", "DescribeAcls", "CreateAcls", "DeleteAcls"],
    minVersion: 0,
    difference: "Served from version 0.",
    reason: "Kafka 4.0 dropped the oldest versions. Ottla keeps them for old clients.",
  },
  {
    apis: ["OffsetCommit"],
    minVersion: 1,
    difference: "Served from version 1.",
    reason: "Kafka 4.0 dropped that version. Ottla keeps it for old clients.",
  },
  {
    apis: ["AddPartitionsToTxn"],
    difference:
      "Versions 4 and 5 need the producer's permissions, where Kafka requires `ClusterAction`. One request may name at most 1,000 transactions.",
    reason: "In Kafka these versions are meant for requests between brokers, but @platformatic/kafka sends them too.",
  },
  {
    apis: ["CreateDelegationToken", "RenewDelegationToken", "ExpireDelegationToken", "DescribeDelegationToken"],
    difference: "Fail with `DELEGATION_TOKEN_AUTH_DISABLED`, or for an anonymous client with `DELEGATION_TOKEN_REQUEST_NOT_ALLOWED`.",
    reason: "Ottla has no delegation tokens, like Kafka without `delegation.token.secret.key`. Use SCRAM or OAUTHBEARER.",
  },
  {
    apis: ["StreamsGroupHeartbeat", "StreamsGroupDescribe", "StreamsGroupTopologyDescriptionUpdate"],
    difference: "Fail with `UNSUPPORTED_VERSION`. Kafka Streams with `group.protocol=streams` stops with an exception.",
    reason: "Ottla has no streams groups (KIP-1071), like Kafka with `streams.version` 0. Keep the default, `group.protocol=classic`.",
  },
  {
    apis: [
      "InitializeShareGroupState",
      "ReadShareGroupState",
      "WriteShareGroupState",
      "DeleteShareGroupState",
      "ReadShareGroupStateSummary",
    ],
    difference: "Fail with `NOT_COORDINATOR`.",
    reason: "Only Kafka's brokers call them, to reach a share coordinator. Ottla's controllers store the progress of share groups.",
  },
  {
    apis: ["FindCoordinator"],
    difference: "Rejects the key type of share coordinators with `INVALID_REQUEST`.",
    reason: "Only Kafka's brokers ask for a share coordinator.",
  },
  {
    apis: ["TxnOffsetCommit"],
    difference: "Version 6 returns `ILLEGAL_GENERATION` instead of `GROUP_ID_NOT_FOUND` for a member of a group that does not exist.",
    reason: "Clients abort the transaction after either error.",
  },
  {
    apis: ["AlterReplicaLogDirs"],
    difference: "Fails with `LOG_DIR_NOT_FOUND` for every directory except the one that DescribeLogDirs reports.",
    reason: "A broker has one log directory.",
  },
  {
    apis: ["UnregisterController"],
    difference: "Succeeds for every id that is not a voter's, and changes nothing. Kafka rejects an id that it does not know.",
    reason: "The cluster keeps no registration of a controller that has been removed from the voters.",
  },
];
