// Kafka's wire protocol: the schemas of its APIs, their encoding, and the types of their messages. Other packages import all of it as
// `kafka`.

export type { Api } from "./api.ts";
export { apiByKey, apis } from "./apis.ts";
export { decodeRequest, decodeResponse, encodeRequest, encodeResponse } from "./codec.ts";
export { decodeRequestHeader, type RequestHeader } from "./header.ts";
export {
  type ConsumerAssignment,
  type ConsumerSubscription,
  decodeAssignment,
  decodeSubscription,
  encodeAssignment,
  encodeSubscription,
} from "./consumer-protocol.ts";
export { MalformedFrame } from "./malformed-frame.ts";
export { ProducerIdAliases } from "./producer-id-aliases.ts";
export type { KafkaAclCreation, KafkaAclFilter } from "./messages/acls.ts";
export type { AlterConfigsRequest, AlterConfigsResponse } from "./messages/alter-configs.ts";
export type { AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse } from "./messages/alter-partition-reassignments.ts";
export { type ApiVersionsRequest, type ApiVersionsResponse, OTTLA_FEATURE } from "./messages/api-versions.ts";
export type { ConsumerGroupHeartbeatRequest } from "./messages/consumer-group-heartbeat.ts";
export type { CreatePartitionsRequest, CreatePartitionsResponse } from "./messages/create-partitions.ts";
export type { CreateTopicsRequest, CreateTopicsResponse } from "./messages/create-topics.ts";
export type { DeleteGroupsRequest, DeleteGroupsResponse } from "./messages/delete-groups.ts";
export type { DeleteRecordsRequest, DeleteRecordsResponse } from "./messages/delete-records.ts";
export type { DeleteTopicsRequest, DeleteTopicsResponse } from "./messages/delete-topics.ts";
export { type DescribeClusterRequest, type DescribeClusterResponse, NATIVE_CALLS } from "./messages/describe-cluster.ts";
export type { DescribeConfigsRequest, DescribeConfigsResponse } from "./messages/describe-configs.ts";
export type { DescribeGroupsRequest, DescribeGroupsResponse } from "./messages/describe-groups.ts";
export type { DescribeLogDirsRequest, DescribeLogDirsResponse } from "./messages/describe-log-dirs.ts";
export type { DescribeProducersRequest, DescribeProducersResponse } from "./messages/describe-producers.ts";
export type { DescribeQuorumRequest, DescribeQuorumResponse } from "./messages/describe-quorum.ts";
export type { DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse } from "./messages/describe-topic-partitions.ts";
export type { ElectLeadersRequest, ElectLeadersResponse } from "./messages/elect-leaders.ts";
export type { FetchRequest, FetchResponse } from "./messages/fetch.ts";
export type { IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse } from "./messages/incremental-alter-configs.ts";
export type { InitProducerIdRequest, InitProducerIdResponse } from "./messages/init-producer-id.ts";
export type { ListGroupsRequest, ListGroupsResponse } from "./messages/list-groups.ts";
export type { ListOffsetsRequest, ListOffsetsResponse } from "./messages/list-offsets.ts";
export type { ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse } from "./messages/list-partition-reassignments.ts";
export type { MetadataRequest, MetadataResponse } from "./messages/metadata.ts";
export { type OffsetCommitRequest, type OffsetCommitResponse } from "./messages/offset-commit.ts";
export type { OffsetDeleteRequest, OffsetDeleteResponse } from "./messages/offset-delete.ts";
export type { OffsetFetchRequest, OffsetFetchResponse } from "./messages/offset-fetch.ts";
export type { OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse } from "./messages/offset-for-leader-epoch.ts";
export type { ProduceRequest, ProduceResponse } from "./messages/produce.ts";
export type {
  AlterShareGroupOffsetsRequest,
  AlterShareGroupOffsetsResponse,
  DeleteShareGroupOffsetsRequest,
  DeleteShareGroupOffsetsResponse,
  DescribeShareGroupOffsetsRequest,
  DescribeShareGroupOffsetsResponse,
} from "./messages/share-group-offsets.ts";
export type { ShareGroupDescribeRequest, ShareGroupDescribeResponse } from "./messages/share-groups.ts";
export type { ShareAcknowledgeRequest, ShareAcknowledgeResponse, ShareFetchRequest, ShareFetchResponse } from "./messages/share-records.ts";
export { errorResponseFor } from "./refusal.ts";
export type { UnknownTag } from "./schema.ts";
