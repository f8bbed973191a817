import type { TopicPartition } from "../../records.ts";
import type { CallOptions } from "../call-options.ts";

export interface NewTopic {
  readonly name: string;
  /** By default `num.partitions` of the cluster. */
  readonly partitions?: number;
  /** By default `default.replication.factor` of the cluster. */
  readonly replicationFactor?: number;
  /** The node ids that hold partition 0, 1, …, as an alternative to `partitions` and `replicationFactor`. */
  readonly assignments?: readonly (readonly number[])[];
  /** Topic settings under Kafka's names, such as `{ "retention.ms": "-1" }`. */
  readonly configs?: Readonly<Record<string, string>>;
}

export interface CreateOptions extends CallOptions {
  /** Only checks whether the topics could be created. */
  readonly validateOnly?: boolean;
  /**
   * Succeeds if the topic already exists. The topic stays unchanged, even if the call names other partitions or settings, and the result
   * describes it.
   */
  readonly ifNotExists?: boolean;
}

export interface CreatedTopic {
  readonly name: string;
  /** The topic id in Kafka's base64url form. */
  readonly id: string;
  readonly partitions: number;
  readonly replicationFactor: number;
  /** Whether the topic existed before: see {@link CreateOptions.ifNotExists}. */
  readonly existed: boolean;
}

export interface TopicDescription {
  readonly name: string;
  readonly id: string;
  readonly partitions: readonly PartitionDescription[];
}

export interface PartitionDescription {
  readonly partition: number;
  /** The node id of the leader; -1 if there is none. */
  readonly leader: number;
  readonly leaderEpoch: number;
  readonly replicas: readonly number[];
  readonly inSyncReplicas: readonly number[];
  /** Replicas on brokers that are fenced or offline. */
  readonly offlineReplicas: readonly number[];
  /** Replicas that are not in sync but certainly hold every acknowledged record. They may lead if no replica in sync can (KIP-966). */
  readonly eligibleReplicas: readonly number[];
  /** Replicas that a reassignment is adding, and that are not complete yet. */
  readonly adding: readonly number[];
  /** Replicas that a reassignment will remove once the added ones are in sync. */
  readonly removing: readonly number[];
  /** How many replicas must be in sync for writes with `acks: "all"`. */
  readonly minInSync: number;
}

export interface OffsetQuery extends TopicPartition {
  /**
   * `max`: the record with the highest timestamp; a number: the first record at or after that time (ms). For tiered topics,
   * `earliest-local`: the first offset on the leader's disk; `latest-tiered`: the last one in the object store.
   */
  readonly at: "earliest" | "latest" | "max" | "earliest-local" | "latest-tiered" | number;
}

export interface ListedOffset extends TopicPartition {
  /** -1 if there is no such record. */
  readonly offset: number;
  /** The timestamp of the record; -1 for `earliest` and `latest`. */
  readonly timestamp: number;
  readonly leaderEpoch: number;
}

export interface DeleteRecordsBefore extends TopicPartition {
  /** The first offset to keep; `end` deletes all records. */
  readonly before: number | "end";
  /** The `id` that the topic had when it was described. The call is refused if the topic has been created again since then. */
  readonly ifTopicId?: string;
}

export interface DeletedRecords extends TopicPartition {
  readonly logStartOffset: number;
}
