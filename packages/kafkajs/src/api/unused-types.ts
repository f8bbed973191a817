// Types of kafkajs's inner workings. This package has no such objects, but programs and frameworks name them in declarations and mocks.
import type { Admin } from "./admin.ts";
import type { PartitionMetadata, TopicOffsets, Unchecked } from "./client.ts";
import type { Message, ProducerBatch } from "./producer.ts";

type Node = { nodeId: number; host: string; port: number };
type ByTopic<Fields> = { topic: string; partitions: ({ partition: number } & Fields)[] }[];
type OptionalNumbers<Name extends string> = Partial<Record<Name, number>>;
type GroupOffsets = { groupId: string; topics: TopicOffsets[] };

interface FetchRequest extends OptionalNumbers<"minBytes" | "maxBytes" | "maxWaitTime" | "isolationLevel" | "replicaId"> {
  topics: ByTopic<{ fetchOffset: string; maxBytes: number }>;
  rackId?: string;
}

interface ProduceRequest extends Omit<ProducerBatch, "topicMessages">, OptionalNumbers<"producerId" | "producerEpoch"> {
  topicData: ByTopic<{ messages: Message[]; firstSequence?: number }>;
  transactionalId?: string;
}

export interface Broker extends Pick<Admin, "connect" | "disconnect" | "alterPartitionReassignments" | "listPartitionReassignments"> {
  isConnected(): boolean;
  apiVersions(): Promise<ApiVersions>;
  metadata(topics: string[]): Promise<BrokerMetadata>;
  produce(request: ProduceRequest): Promise<Unchecked>;
  fetch(request: FetchRequest): Promise<Unchecked>;
  describeGroups(request: { groupIds: string[] }): Promise<Unchecked>;
  offsetFetch(request: GroupOffsets): Promise<{ responses: TopicOffsets[] }>;
  offsetCommit(request: GroupOffsets & { memberId: string; groupGenerationId: number; retentionTime?: number }): Promise<Unchecked>;
}

export interface BrokerMetadata {
  brokers: (Node & { rack?: string })[];
  topicMetadata: { topic: string; topicErrorCode: number; partitionMetadata: PartitionMetadata[] }[];
}

export type ApiVersions = Record<number, { minVersion: number; maxVersion: number }>;
export type CoordinatorMetadata = { coordinator: Node; errorCode: number };
export type ConsumerGroup = { groupId: string; memberId: string; generationId: number; coordinator: Broker };

export type KafkaJSConnectionErrorMetadata = { broker?: string; code?: string };
export type KafkaJSNumberOfRetriesExceededMetadata = { retryCount: number; retryTime: number };
export type KafkaJSOffsetOutOfRangeMetadata = { topic: string; partition: number };
export type KafkaJSServerDoesNotSupportApiKeyMetadata = { apiKey: number; apiName: string };
export type KafkaJSStaleTopicMetadataAssignmentMetadata = { topic: string; unknownPartitions: PartitionMetadata[] };
export type KafkaJSTopicMetadataNotLoadedMetadata = { topic: string };

export interface KafkaJSRequestTimeoutErrorMetadata extends Record<"correlationId" | "createdAt" | "sentAt" | "pendingDuration", number> {
  broker: string;
  clientId: string;
}
