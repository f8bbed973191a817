import type { DeleteGroupsResult, SeekEntry } from "./admin.ts";
import { KafkaJSError, KafkaJSProtocolError } from "./errors.ts";

type Source = Error | string;
export type KafkaJSDeleteGroupsErrorGroups = { groupId: string; error: KafkaJSError; errorCode: number };
export type KafkaJSDeleteTopicRecordsErrorPartition = SeekEntry & { error: KafkaJSError };
export type KafkaJSDeleteTopicRecordsErrorTopic = { topic: string; partitions: KafkaJSDeleteTopicRecordsErrorPartition[] };

export class KafkaJSAggregateError extends Error {
  override name = "KafkaJSAggregateError";
  readonly errors: Source[];

  constructor(source: Source, errors: Source[]) {
    super(String(source));
    this.errors = errors;
  }
}

export class KafkaJSCreateTopicError extends KafkaJSProtocolError {
  override name = "KafkaJSCreateTopicError";
  readonly topic: string;

  constructor(source: Source, topic: string) {
    super(source);
    this.topic = topic;
  }
}

export class KafkaJSAlterPartitionReassignmentsError extends KafkaJSProtocolError {
  override name = "KafkaJSAlterPartitionReassignmentsError";
  declare readonly topic?: string;
  declare readonly partition?: number;

  constructor(source: Source, topic?: string, partition?: number) {
    super(source);
    Object.assign(this, { topic, partition });
  }
}

export class KafkaJSDeleteGroupsError extends KafkaJSError {
  override name = "KafkaJSDeleteGroupsError";
  /** Only those that were not deleted. */
  declare readonly groups: DeleteGroupsResult[];

  constructor(source: Source, groups: KafkaJSDeleteGroupsErrorGroups[] = []) {
    super(source);
    Object.assign(this, { groups });
  }
}

export class KafkaJSDeleteTopicRecordsError extends KafkaJSError {
  override name = "KafkaJSDeleteTopicRecordsError";
  readonly partitions: KafkaJSDeleteTopicRecordsErrorPartition[];

  constructor({ topic, partitions }: KafkaJSDeleteTopicRecordsErrorTopic) {
    const reasons = partitions.map(({ partition, error }) => `partition ${partition}: ${error.detail ?? error.message}`).join("; ");
    super(`Cannot delete records of topic "${topic}": ${reasons}`, { retriable: partitions.every(({ error }) => error.retriable) });
    this.partitions = partitions;
  }
}
