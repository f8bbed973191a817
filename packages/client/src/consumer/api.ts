import type { Transaction } from "../producer/api.ts";
import type { ReceivedRecord, RecordWithValue, ConsumerBatch, TopicPartition } from "../records.ts";
import type { Topic, WithoutTombstones } from "../topic/topic.ts";

/** A position in a partition. `timestamp` (ms) means the first record at or after that time, or the end if there is none. */
export type SeekTarget = number | "beginning" | "end" | { readonly offset: number } | { readonly timestamp: number };

/** A whole topic, including partitions that are added later, or one partition. */
export type Assignable =
  | string
  | Topic<unknown, unknown>
  | {
      readonly topic: string | Topic<unknown, unknown>;
      /** All partitions by default. */
      readonly partition?: number;
      /** The start position, which overrides the committed offset of the group. */
      readonly offset?: SeekTarget;
    };

/** The type of the records of an assignment. */
export type RecordOf<A> = A extends string
  ? ReceivedRecord
  : A extends Topic<infer V, infer K, never, never>
    ? A extends WithoutTombstones
      ? RecordWithValue<V, K>
      : ReceivedRecord<V, K>
    : A extends { readonly topic: infer T }
      ? RecordOf<T>
      : never;

/**
 * What happens to a record whose key or value its codec cannot decode, such as one that does not fit the schema. `stop`: reading fails with
 * a `RecordDecodeError`. `skip`: the record is logged as a warning and counts as processed. `deadLetterTopic`: it is copied there first.
 */
export type OnDecodeError = "stop" | "skip" | { readonly deadLetterTopic: string };

/** How `run` retries a callback that throws. */
export interface RetryOptions {
  /** The maximum number of times that the callback is called for a record. */
  readonly attempts: number;
  /**
   * The wait before the second attempt, which doubles for each further one. 1 000 ms by default. A function chooses the wait after each
   * failure, for example from a Retry-After header; it gets the number of the failed attempt, from 1, and what the callback threw.
   */
  readonly backoffMs?: number | ((attempt: number, error: unknown) => number);
  /** The longest wait, up to 20 days. By default a minute, or `backoffMs` if that is longer; with a function, 20 days. */
  readonly maxBackoffMs?: number;
}

/**
 * Lets records wait until they make a large batch. A batch is delivered early when the waiting records fill `prefetchBytes`, at the end of
 * `until: "end"` or `count`, before its partition goes to another member, and when the consumer closes or the run's signal aborts.
 */
export interface BatchOptions {
  /** The most records in a batch, all of one partition: 1 to 1 000 000. */
  readonly records: number;
  /** The longest time that a fetched record waits for more records: 0 to 3 600 000 ms. No transaction is open meanwhile. */
  readonly waitMs: number;
}

/** The second argument of the callback of `run`. Without `timeoutMs`, only a function that declares this parameter gets it. */
export interface Attempt {
  /** Aborts when `timeoutMs` has passed. */
  readonly signal: AbortSignal;
  /** The number of this attempt, from 1. It starts at 1 again when the record is delivered again, as after a restart. */
  readonly attempt: number;
}

/**
 * How `Consumer.run` processes records. If a callback fails, `run` rejects with its error, and the record is delivered again when consuming
 * resumes. Use `retry` or `deadLetterTopic` to go on after a failure.
 */
export type RunOptions<R> = {
  readonly signal?: AbortSignal;
  /** The maximum number of concurrent callbacks. 1 by default. Offsets are committed up to the first record that is not finished. */
  readonly concurrency?: number;
  /** Retries a callback that has failed. Records of other partitions, or with `order: "key"` of other keys, go on meanwhile, while up to 64
   * records wait. */
  readonly retry?: RetryOptions;
  /**
   * The time limit for one call of the callback; none by default. After it, the callback's signal aborts and the attempt fails with a
   * TimeoutError. A callback that ignores the signal is not waited for, so it may overlap with later ones.
   */
  readonly timeoutMs?: number;
} & (
  | {
      readonly eachRecord: (record: R, attempt: Attempt) => void | Promise<void>;
      /**
       * Which records are processed in order when `concurrency` is more than 1: the records of a partition (default), or only those with
       * the same key.
       */
      readonly order?: "partition" | "key";
      /**
       * The topic for records that failed `retry.attempts` times, or that their codec cannot decode. They count as processed once all
       * in-sync replicas of that topic have them. They keep key, value and headers, and get the headers `dead-letter.topic`, `.partition`,
       * `.offset`, `.timestamp`, `.group`, `.attempts` and `.error`.
       */
      readonly deadLetterTopic?: string;
    }
  | {
      readonly eachBatch: (batch: ConsumerBatch<R>, attempt: Attempt) => void | Promise<void>;
      /** By default a batch has the records that have arrived, without waiting for more. */
      readonly batch?: BatchOptions;
    }
);

/** How `Consumer.runExactlyOnce` processes records: give either `eachRecord` or `eachBatch`. */
export interface ExactlyOnceOptions<R> {
  readonly signal?: AbortSignal;
  /** The records that the callback sends with `tx` and the offset of the input record are committed atomically. The promises of
   * `tx.send` need not be awaited, which is faster. */
  readonly eachRecord?: (record: R, tx: Transaction) => unknown;
  readonly eachBatch?: (batch: ConsumerBatch<R>, tx: Transaction) => unknown;
  /** Only with `eachBatch`. By default a batch has the records that have arrived, without waiting for more. */
  readonly batch?: BatchOptions;
  /**
   * The time limit for processing a record, or a batch with `eachBatch`. 30 000 ms by default. If this process crashes, its transaction may
   * stay open this long, and `read_committed` consumers of the output topics wait for it.
   */
  readonly transactionTimeoutMs?: number;
}

/** How many offsets a consumer has not processed yet. Transaction markers and compacted records have offsets too. */
export interface ConsumerLag {
  readonly total: number;
  readonly partitions: readonly (TopicPartition & { readonly lag: number })[];
}

/** A partition in which a consumer makes no progress. */
export interface ConsumerStall extends TopicPartition {
  readonly stalledMs: number;
  /** What it waits for: the application's callback or loop, its turn, a broker, an open transaction, a codec, or the end of a rebalance. */
  readonly cause: "processing" | "turn" | "fetch" | "transaction" | "codec" | "rebalance";
  /** A sentence for people. */
  readonly reason: string;
}
