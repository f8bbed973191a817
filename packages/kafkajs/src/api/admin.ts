import type { Connectable, PartitionMetadata, PartitionOffset, RetryOptions, TopicOffsets, TopicPartitions, Unchecked } from "./client.ts";
import type { GroupDescription } from "./consumer.ts";
import type * as enums from "./enums.ts";
import type { KafkaJSProtocolError } from "./errors.ts";
import type { AdminEvents, CommonPayloads, Instrumented } from "./events.ts";

export type AdminConfig = { retry?: RetryOptions };

/** How long the controller may take, 5 000 ms by default. */
type Timed = { timeout?: number };
type Change = Timed & { validateOnly?: boolean };

export interface Admin extends Connectable, Instrumented<AdminEvents, CommonPayloads> {
  describeCluster(): Promise<{ clusterId: string; controller: number | null; brokers: { nodeId: number; host: string; port: number }[] }>;
  listTopics(): Promise<string[]>;
  /** Without names, of all topics. */
  fetchTopicMetadata(query?: { topics?: string[] }): Promise<{ topics: ITopicMetadata[] }>;
  /** False if one of the topics existed; the others are still created. Other failures are a KafkaJSAggregateError. */
  createTopics(change: Change & { topics: ITopicConfig[]; waitForLeaders?: boolean }): Promise<boolean>;
  /** Resolves to undefined, as with kafkajs, which declares a boolean. */
  createPartitions(change: Change & { topicPartitions: ITopicPartitionConfig[] }): Promise<Unchecked>;
  deleteTopics(change: Timed & { topics: string[] }): Promise<void>;
  alterPartitionReassignments(change: Timed & { topics: PartitionReassignment[] }): Promise<void>;
  listPartitionReassignments(query?: Timed & { topics?: TopicPartitions[] }): Promise<ListPartitionReassignmentsResponse>;

  /** `offset` and `high` stop at the first open transaction. */
  fetchTopicOffsets(topic: string): Promise<(SeekEntry & Record<"low" | "high", string>)[]>;
  /** The first offset at or after this time, or else the end of the partition. */
  fetchTopicOffsetsByTimestamp(topic: string, timestampMs?: number): Promise<SeekEntry[]>;
  /** Deletes the records before each offset, or all of them for -1. */
  deleteTopicRecords(before: TopicOffsets): Promise<void>;

  listGroups(): Promise<{ groups: GroupOverview[] }>;
  describeGroups(ids: string[]): Promise<GroupDescriptions>;
  deleteGroups(ids: string[]): Promise<DeleteGroupsResult[]>;
  /** `resolveOffsets` commits the beginning in place of -2, and the end in place of -1, which is also the value for "no offset". */
  fetchOffsets(query: { groupId: string; topics?: string[]; resolveOffsets?: boolean }): Promise<CommittedTopic[]>;
  /** The group must have no members. */
  setOffsets(change: TopicOffsets & { groupId: string }): Promise<void>;
  /** Stores -2 or -1. After either, consumers follow `fromBeginning`, unless `fetchOffsets` has resolved the offsets. */
  resetOffsets(change: { groupId: string; topic: string; earliest?: boolean }): Promise<void>;

  describeConfigs(query: { resources: ResourceConfigQuery[]; includeSynonyms?: boolean }): Promise<DescribeConfigResponse>;
  /** Settings that are not given return to their defaults. */
  alterConfigs(change: { resources: IResourceConfig[]; validateOnly?: boolean }): Promise<Unchecked>;

  createAcls(change: { acl: AclEntry[] }): Promise<boolean>;
  describeAcls(filter: AclFilter): Promise<DescribeAclResponse>;
  deleteAcls(change: { filters: AclFilter[] }): Promise<DeleteAclResponse>;
}

export interface ITopicConfig {
  topic: string;
  configEntries?: IResourceConfigEntry[];
  /** In place of the two numbers, whose defaults are the brokers'. */
  replicaAssignment?: ReplicaAssignment[];
  numPartitions?: number;
  replicationFactor?: number;
}

/** `count` is the new total, and `assignments` has the brokers of each added partition. */
export type ITopicPartitionConfig = { topic: string; count: number; assignments?: number[][] };
export type ITopicMetadata = { name: string; partitions: PartitionMetadata[] };
export type ReplicaAssignment = { partition: number; replicas: number[] };
export type PartitionReassignment = { topic: string; partitionAssignment: ReplicaAssignment[] };
type Replicas = { replicas: number[]; addingReplicas?: number[]; removingReplicas?: number[] };
export type OngoingPartitionReassignment = Replicas & { partitionIndex: number };
export type OngoingTopicReassignment = { topic: string; partitions: OngoingPartitionReassignment[] };
export type ListPartitionReassignmentsResponse = { topics: OngoingTopicReassignment[] };

export type SeekEntry = PartitionOffset;
export type FetchOffsetsPartition = SeekEntry & { metadata: string | null };
type CommittedTopic = { topic: string; partitions: FetchOffsetsPartition[] };
export type GroupOverview = Pick<GroupDescription, "groupId" | "protocolType">;
export type GroupDescriptions = { groups: GroupDescription[] };
export type DeleteGroupsResult = { groupId: string; error?: KafkaJSProtocolError; errorCode?: number };

/** The code is always 0, because errors are thrown. */
type Outcome = { errorCode: number; errorMessage?: string };
type Throttled = { throttleTime: number };

/** The name of a broker is its id. */
type ConfigResource = { type: enums.ConfigResourceTypes; name: string };
export type ResourceConfigQuery = ConfigResource & { configNames?: string[] };
export type IResourceConfig = ConfigResource & { configEntries: IResourceConfigEntry[] };
export type IResourceConfigEntry = Record<"name" | "value", string>;
export type ConfigSynonyms = Record<"configName" | "configValue", string> & { configSource: enums.ConfigSource };
type ConfigFlags = Record<"readOnly" | "isDefault" | "isSensitive", boolean>;
export type ConfigEntries = ConfigSynonyms & ConfigFlags & { configSynonyms: ConfigSynonyms[] };
type DescribedResource = { resourceType: enums.ConfigResourceTypes; resourceName: string; configEntries: ConfigEntries[] };
export type DescribeConfigResponse = Throttled & { resources: (DescribedResource & Required<Outcome>)[] };

type Permission = { permissionType: enums.AclPermissionTypes; operation: enums.AclOperationTypes };
type Pattern = { resourceType: enums.AclResourceTypes; resourcePatternType: enums.ResourcePatternTypes };
export type Acl = Permission & { principal: string; host: string };
export type AclResource = Pattern & { resourceName: string };
export type AclEntry = AclResource & Acl;
/** What is left out matches everything. */
export type AclFilter = Pattern & Permission & Partial<AclEntry>;
export type DescribeAclResource = AclResource & { acls: Acl[] };
export type DescribeAclResponse = Throttled & Outcome & { resources: DescribeAclResource[] };
export type MatchingAcl = Outcome & AclEntry;
export type DeleteAclFilterResponses = Outcome & { matchingAcls: MatchingAcl[] };
export type DeleteAclResponse = Throttled & { filterResponses: DeleteAclFilterResponses[] };
