import type {
  Connectable,
  IHeaders,
  Logger,
  Offsets,
  PartitionMetadata,
  RetryOptions,
  TopicPartition,
  TopicPartitionOffset,
  TopicPartitionOffsetAndMetadata,
  TopicPartitions,
} from "./client.ts";
import type { ConsumerEvents, ConsumerPayloads, Instrumented } from "./events.ts";

export interface ConsumerConfig {
  groupId: string;
  /** 30 000 ms by default. */
  sessionTimeout?: number;
  /** 60 000 ms by default. */
  rebalanceTimeout?: number;
  /** 3 000 ms by default, and at most a sixth of `sessionTimeout`. */
  heartbeatInterval?: number;
  partitionAssigners?: PartitionAssigner[];
  readUncommitted?: boolean;
  rackId?: string;
  minBytes?: number;
  maxWaitTimeInMs?: number;
  maxBytes?: number;
  maxBytesPerPartition?: number;
  /** True by default. */
  allowAutoTopicCreation?: boolean;
  metadataMaxAge?: number;
  retry?: RetryOptions;
  /** No effect. */
  maxInFlightRequests?: number;
  /** What kafkajs lacks. */
  ottla?: {
    /**
     * `cooperative`: a rebalance stops only the partitions that move, once all members have this option. `server`: the brokers assign the
     * partitions (KIP-848), which needs Ottla or Kafka 4. `eager` by default.
     */
    rebalancing?: "eager" | "cooperative" | "server";
    /** Makes a static member, which keeps its partitions through a restart. Each running process needs its own. */
    instanceId?: string;
  };
}

/** Without `partitions`, the whole topic. */
type Selection = { topic: string; partitions?: number[] }[];

export interface Consumer extends Connectable, Instrumented<ConsumerEvents, ConsumerPayloads> {
  /** A regular expression is matched against the topics that exist now. */
  subscribe(subscription: ConsumerSubscribeTopics | ConsumerSubscribeTopic): Promise<void>;
  /** Resolves once the consumer has joined its group, or has crashed. */
  run(config?: ConsumerRunConfig): Promise<void>;
  /** Waits for the running callbacks, and leaves the group. */
  stop(): Promise<void>;
  pause(topics: Selection): void;
  resume(topics: Selection): void;
  paused(): TopicPartitions[];
  /** Takes effect once the partition is assigned. The offset -2 is its beginning. So is -1, except with `autoCommit` and
   * without `fromBeginning`, where it is the end. */
  seek(target: TopicPartitionOffset): void;
  /** Each offset is the next one to read. */
  commitOffsets(offsets: TopicPartitionOffsetAndMetadata[]): Promise<void>;
  describeGroup(): Promise<GroupDescription>;
}

/** `fromBeginning` applies to partitions without a valid committed offset. */
export type ConsumerSubscribeTopics = { topics: (RegExp | string)[]; fromBeginning?: boolean };
export type ConsumerSubscribeTopic = { topic: RegExp | string; fromBeginning?: boolean };

export type ConsumerRunConfig = {
  eachMessage?: EachMessageHandler;
  eachBatch?: EachBatchHandler;
  /** Whether a batch counts as processed when `eachBatch` returns. True by default. */
  eachBatchAutoResolve?: boolean;
  partitionsConsumedConcurrently?: number;
  /** Commits after each batch. True by default. */
  autoCommit?: boolean;
  /** Also commits within a batch, after this many milliseconds. */
  autoCommitInterval?: number | null;
  /** Also commits within a batch, after this many messages. */
  autoCommitThreshold?: number | null;
};

export type EachMessageHandler = (payload: EachMessagePayload) => Promise<void>;
export type EachBatchHandler = (payload: EachBatchPayload) => Promise<void>;

interface PartitionControl {
  /** Lets the background heartbeats run. Rejects once a rebalance waits for this callback. */
  heartbeat(): Promise<void>;
  /** Pauses this partition, and returns the function that resumes it. */
  pause(): () => void;
}

export interface EachMessagePayload extends TopicPartition, PartitionControl {
  message: KafkaMessage;
}

export interface EachBatchPayload extends PartitionControl {
  batch: Batch;
  /** False once the consumer is stopping. */
  isRunning(): boolean;
  /** True after a seek, and once another member has the partition. */
  isStale(): boolean;
  /** Marks the messages up to and including this one as processed. */
  resolveOffset(offset: string): void;
  uncommittedOffsets(): Offsets;
  /** Commits the given offsets, or else the resolved ones if `autoCommitInterval` or `autoCommitThreshold` is reached. */
  commitOffsetsIfNecessary(offsets?: Offsets): Promise<void>;
}

export type ConsumerEachMessagePayload = EachMessagePayload;
export type ConsumerEachBatchPayload = EachBatchPayload;

interface MessageFields {
  offset: string;
  timestamp: string;
  key: Buffer | null;
  value: Buffer | null;
  attributes: number;
}

export type RecordBatchEntry = MessageFields & { headers: IHeaders; size?: never };
/** The format before Kafka 0.11. It is never delivered, but programs build it in their tests. */
export type MessageSetEntry = MessageFields & { size: number; headers?: never };
export type KafkaMessage = RecordBatchEntry | MessageSetEntry;

export interface Batch extends TopicPartition {
  messages: KafkaMessage[];
  highWatermark: string;
  firstOffset(): string | null;
  lastOffset(): string;
  /** How many offsets follow the last message. */
  offsetLag(): string;
  /** How many offsets follow the first message. */
  offsetLagLow(): string;
  isEmpty(): boolean;
}

export type ConsumerGroupState = "Empty" | "PreparingRebalance" | "CompletingRebalance" | "Stable" | "Dead" | "Unknown";
export type GroupMember = { memberId: string; memberMetadata: Buffer };
export type GroupMemberAssignment = { memberId: string; memberAssignment: Buffer };
export type MemberDescription = GroupMember & GroupMemberAssignment & { clientId: string; clientHost: string };

export type GroupDescription = {
  groupId: string;
  state: ConsumerGroupState;
  protocolType: string;
  /** The name of the assigner. */
  protocol: string;
  members: MemberDescription[];
};

export type PartitionAssigner = (context: { groupId: string; cluster: Cluster; logger: Logger }) => Assigner;

export type Assigner = {
  name: string;
  version: number;
  /** What this member tells the group's leader. */
  protocol(subscription: { topics: string[] }): GroupState;
  /** Runs in the group's leader. */
  assign(group: { topics: string[]; members: GroupMember[] }): Promise<GroupMemberAssignment[]>;
};

export type GroupState = { name: string; metadata: Buffer };

/** The metadata that an assigner can use. It covers the subscribed topics, and those that the assigner adds. */
export type Cluster = {
  findTopicPartitionMetadata(topic: string): PartitionMetadata[];
  addTargetTopic(topic: string): Promise<void>;
  addMultipleTargetTopics(topics: string[]): Promise<void>;
  refreshMetadata(): Promise<void>;
  refreshMetadataIfNecessary(): Promise<void>;
};

/** The partitions of each topic. */
export type Assignment = Record<string, number[]>;
export type MemberMetadata = { topics: string[]; version: number; userData: Buffer };
export type MemberAssignment = { assignment: Assignment; version: number; userData: Buffer };

export interface ISerializer<T> {
  encode(value: T): Buffer;
  decode(bytes: Buffer): T | null;
}
