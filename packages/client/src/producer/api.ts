import type { RecordMetadata, TopicPartitionOffset } from "../records.ts";
import type { HeadersInput } from "../topic/headers.ts";
import type { TopicAccepting } from "../topic/topic.ts";
import type { OffsetTransaction } from "./transactions/coordinator.ts";

/**
 * A record for `Producer.send`. With a plain topic name, keys and values are text or bytes. The record and its buffers may be reused as
 * soon as `send` or `sendAll` has returned its promise.
 */
export interface OutgoingRecord<V = string | Uint8Array, K = string | Uint8Array> {
  /** null writes a tombstone: on a compacted topic it deletes the key. */
  readonly value: V | null;
  /** Records of one key go to one partition, in order. */
  readonly key?: K | null;
  readonly headers?: HeadersInput;
  /** Overrides the partition that the key would give. */
  readonly partition?: number;
  /**
   * When share groups deliver the record, as a Date or in milliseconds since the Unix epoch. At once by default. Other consumers get it at
   * once in any case. A time beyond a `retention.ms` that is set fails with INVALID_TIMESTAMP. Stored as the header `ottla-deliver-at`.
   */
  readonly deliverAt?: number | Date;
  /** Milliseconds since the Unix epoch; now by default; -1 for a record without a timestamp, to copy one exactly. */
  readonly timestamp?: number;
}

/** A record for a typed topic. If the topic is declared with `tombstones: false`, its value must not be null. */
export type OutgoingRecordFor<V, K, Tombstones extends boolean> = OutgoingRecord<V, K> &
  // Only null is ruled out here: TypeScript cannot match an object literal against the intersection of a union type with itself.
  // oxlint-disable-next-line typescript/no-generated-empty-object-type
  (Tombstones extends false ? { readonly value: NonNullable<unknown> } : unknown);

export interface PartitionerInput {
  readonly topic: string;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  /** The number of partitions of the topic. */
  readonly partitions: number;
}

/** Returns a partition in [0, partitions), or null to leave the choice to the default. */
export type Partitioner = (input: PartitionerInput) => number | null;

export interface SendOptions {
  /** Ends the wait for room in the buffer. A record that is already buffered is sent anyway. */
  readonly signal?: AbortSignal;
  /** If true, `sendAll` saves time by returning the same placeholder for every record, instead of its {@link RecordMetadata}.
   * @internal */
  readonly ignoresMetadata?: boolean;
  /** If true, the call waits however much waits already, because the caller has its own limit for unacknowledged records.
   * @internal */
  readonly alwaysWaits?: boolean;
  /** @internal */
  readonly overrides?: BatchOverrides;
}

/** What the batches of one call use in place of the producer's settings. */
export interface BatchOverrides {
  readonly compression: NonNullable<ProducerOptions["compression"]>;
  /** How long the leader waits for its followers. */
  readonly ackTimeoutMs: number;
}

export interface ProducerOptions {
  /**
   * When a record counts as sent. `all` (default): enough replicas have stored it, flushed if the topic's flush policy says so. 1: the
   * leader has it. 0: at once, without an answer, except for a batch that is not known to fit the topic's `max.message.bytes`.
   */
  readonly acks?: "all" | 1 | 0;
  /**
   * How long a batch waits for more records; 0 sends the records of one turn of the event loop together. By default a batch waits only
   * while the producer has a request in flight, and at most 5 ms. In either case, while another batch of its partition is in flight, a
   * batch accepts more records until that one is acknowledged or it is full.
   */
  readonly lingerMs?: number;
  /** The largest size of a batch. 1 000 000 by default, just below the default of `max.message.bytes`. If a topic has a lower limit, that
   * applies. */
  readonly batchBytes?: number;
  /** `none` by default. `lz4`, `snappy` and `zstd` may need an optional package; the error names it. */
  readonly compression?: "none" | "gzip" | "snappy" | "lz4" | "zstd";
  /**
   * The limit for the bytes of all unacknowledged records. While they exceed it, `send` waits. Once a send has waited for two seconds, the
   * waiting sends may grow by as much again, and further ones reject. 32 MiB by default.
   */
  readonly maxBufferedBytes?: number;
  /** The longest time from `send` to its outcome, retries included. 120 000 ms by default. */
  readonly deliveryTimeoutMs?: number;
  /**
   * Writes each record exactly once and in order, even if it is sent again. True by default with `acks: "all"`, impossible with other
   * `acks`.
   */
  readonly idempotent?: boolean;
  readonly partitioner?: Partitioner;
  /**
   * Makes a producer for transactions, see `Producer.transaction`. The id is a name that stays the same when the program restarts: the new
   * process fences the former one and aborts the transaction that it left open. Each running program needs its own.
   */
  readonly transactionalId?: string;
  /**
   * The cluster aborts a transaction that is open for longer than this, because its program may have died. 60 000 ms by default; the
   * cluster's limit is `transaction.max.timeout.ms`.
   */
  readonly transactionTimeoutMs?: number;
}

/** The part of a transactional producer that a consumer needs to renew its offsets in transactions.
 * @internal */
export interface TransactionRunner {
  /** The transaction whose callback is running. */
  readonly open: OffsetTarget | null;
  readonly isClosed: boolean;
  /** Whether the producer has learned that another instance with its transactional id has fenced it. */
  readonly isFenced: boolean;
  /** Like `Producer.transaction`. */
  run(callback: (transaction: OffsetTarget) => Promise<void>, signal: AbortSignal): Promise<void>;
}

/** @internal */
export interface OffsetTarget {
  // The published types leave out the internal members of `OffsetSource`, so this cannot refer to one.
  commitOffsets(source: { commitWithin(transaction: ProducerTransaction): Promise<boolean> }): Promise<void>;
}

/** An open transaction, with the producer that runs it.
 * @internal */
export interface ProducerTransaction extends OffsetTransaction {
  readonly producer: TransactionRunner;
}

/** The part of a consumer that {@link Transaction.commitOffsets} needs. */
export interface OffsetSource {
  commit(offsets?: readonly TopicPartitionOffset[]): Promise<void>;
  /** @internal
   * @returns whether there was anything to commit */
  commitWithin(transaction: ProducerTransaction, offsets?: readonly TopicPartitionOffset[]): Promise<boolean>;
}

/**
 * The argument of the callback of `Producer.transaction`. Its methods need not be awaited: the transaction is committed once all have
 * succeeded, and aborted if one fails.
 */
export interface Transaction {
  /** Like `Producer.send`. */
  send<V, K, T extends boolean = boolean>(
    topic: TopicAccepting<V, K, T>,
    record: OutgoingRecordFor<V, K, T>,
    options?: SendOptions,
  ): Promise<RecordMetadata>;
  send(topic: string, record: OutgoingRecord, options?: SendOptions): Promise<RecordMetadata>;
  /** Like `Producer.sendAll`. */
  sendAll<V, K, T extends boolean = boolean>(
    topic: TopicAccepting<V, K, T>,
    records: readonly OutgoingRecordFor<V, K, T>[],
    options?: SendOptions,
  ): Promise<RecordMetadata[]>;
  sendAll(topic: string, records: readonly OutgoingRecord[], options?: SendOptions): Promise<RecordMetadata[]>;
  /**
   * Commits offsets of the consumer's group as part of the transaction. The consumer needs `autoCommit: false`.
   * @param offsets the next offset to read in each partition. By default, the commit covers all records delivered so far, including the one
   *   being processed
   */
  commitOffsets(consumer: OffsetSource, offsets?: readonly TopicPartitionOffset[]): Promise<void>;
  /** @internal */
  commitOffsets(source: Pick<OffsetSource, "commitWithin">): Promise<void>;
}

export interface TransactionOptions {
  /**
   * Aborts the transaction, unless the transaction's callback has already returned. The signal also ends the wait for the previous
   * transaction.
   */
  readonly signal?: AbortSignal;
}
