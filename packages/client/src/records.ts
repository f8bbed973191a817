export interface RecordHeader {
  readonly key: string;
  readonly value: Uint8Array | null;
}

export interface ConsumerRecord<V = Uint8Array, K = Uint8Array> {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  /** Milliseconds since the Unix epoch. */
  readonly timestamp: number;
  readonly key: K | null;
  /** null for a tombstone. */
  readonly value: V | null;
  /** The headers in their original order; keys may repeat. */
  readonly headers: readonly RecordHeader[];
  /** The epoch of the leader that appended the record. */
  readonly leaderEpoch: number;
}

/**
 * A record as consumers deliver it. If the topic is assigned by its name, key and value are Buffers, whose `toString()` gives their text.
 */
export interface ReceivedRecord<V = Buffer, K = Buffer> extends ConsumerRecord<V, K> {
  readonly headers: readonly { readonly key: string; readonly value: Buffer | null }[];
  /** The value of the last header with this name; undefined if there is none. */
  header(name: string): Buffer | null | undefined;
}

/** A record of a topic that is declared with `tombstones: false`. */
export interface RecordWithValue<V, K> extends ReceivedRecord<V, K> {
  readonly value: V;
}

/** Consecutive records of one partition. */
export interface ConsumerBatch<R> {
  readonly topic: string;
  readonly partition: number;
  readonly records: readonly R[];
  /** The end of the partition when the broker answered: the offset after the last record that this consumer may read.
   * The lag is `highWatermark - 1` minus the offset of the batch's last record. */
  readonly highWatermark: number;
}

export interface TopicPartition {
  readonly topic: string;
  readonly partition: number;
}

export interface TopicPartitionOffset extends TopicPartition {
  readonly offset: number;
  /** Text to store with a committed offset. `Admin.fetchGroupOffsets` returns it. Empty by default. */
  readonly metadata?: string;
}

/** The position of an acknowledged record in the log. */
export interface RecordMetadata {
  readonly topic: string;
  readonly partition: number;
  /**
   * -1 if it is unknown: with `acks: 0`, or if the record was sent again and the broker no longer remembers the offset of the first
   * attempt.
   */
  readonly offset: number;
  /** The timestamp of the record, or the append time if the topic uses that (`message.timestamp.type`). */
  readonly timestamp: number;
}
