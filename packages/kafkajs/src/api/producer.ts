import type { Connectable, IHeaders, Offsets, PartitionMetadata, RetryOptions } from "./client.ts";
import type { CompressionTypes } from "./enums.ts";
import type { CommonPayloads, Instrumented, ProducerEvents } from "./events.ts";

export interface ProducerConfig {
  idempotent?: boolean;
  transactionalId?: string;
  /** 60 000 ms by default. */
  transactionTimeout?: number;
  createPartitioner?: ICustomPartitioner;
  /** True by default. */
  allowAutoTopicCreation?: boolean;
  metadataMaxAge?: number;
  retry?: RetryOptions;
  /** No effect: the messages of a partition always keep their order. */
  maxInFlightRequests?: number;
}

export interface Message {
  /** Null writes a tombstone. */
  value: string | Buffer | null;
  key?: string | Buffer | null;
  headers?: IHeaders;
  partition?: number;
  /** Milliseconds since 1970. */
  timestamp?: string;
}

export interface TopicMessages {
  topic: string;
  messages: Message[];
}

interface SendOptions {
  /** -1 (all in-sync replicas, the default), 1 (the leader) or 0 (no response). */
  acks?: number;
  compression?: CompressionTypes;
  /** How long the leader waits for its followers, 30 000 ms by default. */
  timeout?: number;
}

export interface ProducerRecord extends TopicMessages, SendOptions {}

export interface ProducerBatch extends SendOptions {
  topicMessages?: TopicMessages[];
}

/** The result of a call in one partition. `baseOffset` is the offset of its first message there. */
export type RecordMetadata = { topicName: string; partition: number; errorCode: number } & Partial<
  Record<"baseOffset" | "logAppendTime" | "logStartOffset" | "offset" | "timestamp", string>
>;

export interface Sender {
  send(record: ProducerRecord): Promise<RecordMetadata[]>;
  sendBatch(batch: ProducerBatch): Promise<RecordMetadata[]>;
}

export interface Producer extends Sender, Connectable, Instrumented<ProducerEvents, CommonPayloads> {
  /** Needs a `transactionalId`. A producer has one transaction at a time. */
  transaction(): Promise<Transaction>;
  isIdempotent(): boolean;
}

export interface Transaction extends Sender {
  isActive(): boolean;
  /** Each offset is the next one to read. */
  sendOffsets(offsets: { consumerGroupId: string } & Offsets): Promise<void>;
  /** If a send has failed, this aborts and rejects with that error. */
  commit(): Promise<void>;
  abort(): Promise<void>;
}

export interface PartitionerArgs {
  topic: string;
  message: Message;
  partitionMetadata: PartitionMetadata[];
}

export type ICustomPartitioner = () => (input: PartitionerArgs) => number;
export type DefaultPartitioner = ICustomPartitioner;
export type LegacyPartitioner = ICustomPartitioner;
