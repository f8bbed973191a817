// The public API of Ottla's client. `Ottla` is the entry point: it creates producers, consumers, schedules and the admin client.
export { ProtocolError, type AccessOperation, type ErrorDetails, type ErrorName, type QuotaKind, type ResourceType } from "@ottla/protocol";
export { Admin } from "./admin/admin.ts";
export type {
  AccessExplanation,
  AccessQuestion,
  Acl,
  AclDescription,
  AclFilter,
  Quota,
  QuotaChange,
  QuotaTarget,
  User,
  UserPassword,
} from "./admin/access/api.ts";
export type { CallOptions } from "./admin/call-options.ts";
export type {
  BackupDescription,
  BackupProblem,
  BrokerTraffic,
  BrokerUsage,
  ClusterDescription,
  ClusterEvent,
  ClusterHealth,
  ClusterNode,
  ClusterSummary,
  ControllerOutage,
  DrainProgress,
  ElectedPartition,
  Feature,
  LogDirDescription,
  LogDirPartition,
  NearLimit,
  ShareGroupHold,
  Move,
  MoveOptions,
  QuorumDescription,
  QuorumMember,
  Reassignment,
} from "./admin/cluster/api.ts";
export type { ScheduleListing } from "./admin/cluster/schedule-listing.ts";
export type { BalanceMove, BalanceProgress } from "./admin/cluster/balance.ts";
export type { ClusterChange } from "./admin/cluster/changes.ts";
export type { DeletionEstimate, TopicClient, TopicClients } from "@ottla/protocol";
export type { ConfigChanges, ConfigEntry, ConfigResource, DescribedConfigs } from "./admin/configs/api.ts";
export type {
  GroupConfigEntry,
  GroupDescription,
  GroupEvent,
  GroupListing,
  GroupMember,
  GroupOffset,
  GroupState,
  GroupType,
  LagHistory,
  OffsetToCommit,
  PartitionLag,
  PartitionOwner,
  PartitionToReset,
  PlannedOffset,
  ResetJobs,
  ResetOptions,
  ResetTarget,
  ShareProgress,
} from "./admin/groups/api.ts";
export {
  type ApplyOptions,
  type QuotaSetup,
  type Rights,
  type Setup,
  type SetupChange,
  SetupError,
  type SetupOptions,
  type SetupPlan,
  type TopicOperation,
  type TopicSetup,
} from "./admin/setup/api.ts";
export type {
  CreatedTopic,
  CreateOptions,
  DeletedRecords,
  DeleteRecordsBefore,
  ListedOffset,
  NewTopic,
  OffsetQuery,
  PartitionDescription,
  TopicDescription,
} from "./admin/topics/api.ts";
export type {
  TransactionDescription,
  TransactionIdentity,
  TransactionListing,
  TransactionResolution,
  TransactionState,
} from "./admin/transactions/api.ts";
export type {
  Assignable,
  Attempt,
  BatchOptions,
  ConsumerLag,
  ConsumerStall,
  ExactlyOnceOptions,
  OnDecodeError,
  RecordOf,
  RetryOptions,
  RunOptions,
  SeekTarget,
} from "./consumer/api.ts";
export type { ConsumerOptions, GroupConsumerOptions } from "./consumer/options.ts";
export type { DatabaseRunOptions, OffsetDatabase } from "./consumer/database.ts";
export { Consumer } from "./consumer/consumer.ts";
export {
  AdminError,
  ClosedError,
  ConnectionError,
  ConsumeError,
  GroupError,
  OptionError,
  ProduceError,
  RecordDecodeError,
  SendAllError,
  TransactionError,
  UnrecoverableError,
  type Failure,
} from "./errors.ts";
export type { SocketFactory } from "@ottla/runtime";
export type { SaslProvider } from "./transport/sasl-options.ts";
export type { DiscoveryOptions, OttlaOptions } from "./ottla-options.ts";
export type {
  ConsumerBatch,
  ConsumerRecord,
  ReceivedRecord,
  RecordHeader,
  RecordMetadata,
  RecordWithValue,
  TopicPartition,
  TopicPartitionOffset,
} from "./records.ts";
export type { SecurityOptions, TlsOptions } from "./transport/security.ts";
export type { Protocol } from "./transport/transport.ts";
export { Ottla } from "./ottla.ts";
export type {
  OffsetSource,
  OutgoingRecord,
  OutgoingRecordFor,
  Partitioner,
  PartitionerInput,
  ProducerOptions,
  SendOptions,
  Transaction,
  TransactionOptions,
} from "./producer/api.ts";
export type { ScheduleOptions, ScheduleRunOptions, Tick } from "./schedule/options.ts";
export { Schedule } from "./schedule/schedule.ts";
export type { Delivery, ShareConsumerOptions, ShareRunOptions } from "./share/options.ts";
export type { RateLimit } from "./share/rate-limit.ts";
export { ShareConsumer } from "./share/share-consumer.ts";
export { Producer } from "./producer/producer.ts";
export type { OpenTelemetryApi } from "./telemetry/api.ts";
export { bytes, json, string, type Codec, type SchemaCodec } from "./topic/codec.ts";
export type { HeadersInput } from "./topic/headers.ts";
export type { SchemaSetup, SetupRegistry } from "./topic/schema-setup.ts";
export type { StandardSchema } from "./topic/standard-schema.ts";
export { topic, type SchemaTopic, type Topic, type TopicAccepting, type WithoutTombstones } from "./topic/topic.ts";
export type { CodecContext, CodecStep, SchemaRegistryOptions, TopicCodec } from "./topic/topic-codec.ts";
