// Where a consumer hands its records to `@ottla/sql`.
import type { ClientContext } from "../client-context.ts";
import type { ConsumerBatch } from "../records.ts";
import type { BatchOptions, RetryOptions } from "./api.ts";
import type { Commits } from "./offsets/commits.ts";
import type { RecordBudget } from "./deliver/delivery-tracker.ts";
import type { PartitionSource } from "./partitions/partition-source.ts";
import type { ConsumerSettings } from "./settings.ts";

/** A `Database` of `@ottla/sql`. */
export interface OffsetDatabase<Tx> {
  transaction<T>(callback: (tx: Tx) => T | PromiseLike<T>): Promise<T>;
  /** @internal */
  consume<R>(consumer: ConsumerParts, options: DatabaseRunOptions<R, Tx>): Promise<void>;
}

/** How `Consumer.runExactlyOnce` writes to a database: give either `eachRecord` or `eachBatch`. */
export interface DatabaseRunOptions<R, Tx> {
  readonly database: OffsetDatabase<Tx>;
  /** Await or return every query. The callback runs again after a rollback. */
  readonly eachRecord?: (record: R, tx: Tx) => unknown;
  readonly eachBatch?: (batch: ConsumerBatch<R>, tx: Tx) => unknown;
  /** Only with `eachBatch`. By default a batch has up to 1 000 records that have arrived, without waiting for more. */
  readonly batch?: BatchOptions;
  /** For a record that fails in a transaction of its own; one attempt by default. Deadlocks and lost connections do not count. */
  readonly retry?: RetryOptions;
  /** As for `run`, but the record is sent through the database's outbox, whose relay must run. */
  readonly deadLetterTopic?: string;
  /** A transaction that takes longer is rolled back and repeated. 30 000 ms by default. */
  readonly transactionTimeoutMs?: number;
  readonly signal?: AbortSignal;
}

export interface ConsumerParts {
  readonly client: ClientContext;
  readonly group: string;
  readonly settings: Pick<ConsumerSettings, "autoCommit" | "offsetReset" | "onDecodeError">;
  readonly source: PartitionSource;
  readonly commits: Commits;
  readonly budget: RecordBudget;
  readonly closing: AbortSignal;
}
