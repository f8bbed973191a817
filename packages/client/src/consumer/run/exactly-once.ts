import { backoffMs, delay, isThenable, messageOf, onAbort } from "@ottla/runtime";
import { assert, type ErrorName, ProtocolError } from "@ottla/protocol";
import type { ClientContext } from "../../client-context.ts";
import { ConsumeError, TransactionError } from "../../errors.ts";
import type { Transaction } from "../../producer/api.ts";
import { Producer } from "../../producer/producer.ts";
import { OpenTransaction } from "../../producer/transactions/open-transaction.ts";
import type { ConsumerBatch } from "../../records.ts";
import type { Commits } from "../offsets/commits.ts";
import type { DeliveryTracker } from "../deliver/delivery-tracker.ts";
import type { Partition } from "../partitions/partition.ts";
import type { PartitionSource } from "../partitions/partition-source.ts";
import type { ExactlyOnceSettings } from "./settings.ts";
import { TransactionRecords } from "./transaction-records.ts";

/**
 * No further record is added to a transaction after this time, so that consumers see its results soon, and slow callbacks do not exceed the
 * timeout.
 */
const MAX_FILL_MS = 100;
/**
 * The run fails after this many transactions in a row that ran out of time, because the callback is then too slow for a single record or
 * batch.
 */
const MAX_TIMEOUTS = 3;
const RETRY = { firstMs: 100, maxMs: 1_000 };

export interface ExactlyOnceRunOptions {
  readonly client: ClientContext;
  readonly settings: ExactlyOnceSettings;
  /** Provides the partitions that the consumer reads. */
  readonly source: PartitionSource;
  /** Hands out the fetched batches. After `undo`, the current batch is delivered again. */
  readonly delivery: DeliveryTracker;
  readonly commits: Commits;
  /** A name that no other running consumer has. */
  readonly transactionalId: string;
  /** Called before the first records, once every former process with this id is fenced. */
  readonly onFenced: (transactionalId: string) => void;
  /** Any of these signals ends the run, once the transaction in progress is finished. */
  readonly signals: readonly AbortSignal[];
}

/**
 * Implements `Consumer.runExactlyOnce`. Each transaction contains the records that the callback sends and the offsets of the input records.
 */
export class ExactlyOnceRun {
  readonly #options: ExactlyOnceRunOptions;
  readonly #ending = new AbortController();
  readonly #producer: Producer;
  readonly #records: TransactionRecords;
  /** Failed attempts since the last processed batch. They lengthen the backoff. */
  #failures = 0;
  /** How many of these failures were transaction timeouts. */
  #timeouts = 0;

  constructor(options: ExactlyOnceRunOptions) {
    this.#options = options;
    const { client, transactionalId, settings } = options;
    this.#records = new TransactionRecords(settings.each, settings.transactionTimeoutMs);
    // No linger: a callback that awaits its sends would otherwise be delayed each time.
    this.#producer = new Producer(client, { transactionalId, transactionTimeoutMs: settings.transactionTimeoutMs, lingerMs: 0 }, () => {});
  }

  /** Resolves at the end of the records, or after a signal has aborted.
   * @throws the error of a callback, or a non-retriable error of the cluster; ProtocolError when no broker answers at the start */
  async run(): Promise<void> {
    const { client, signals, source, delivery, commits, onFenced, transactionalId, settings } = this.#options;
    const { signal } = this.#ending;
    const end = (): void => {
      this.#ending.abort();
      source.partitions.wake();
    };
    const stopListening = signals.map((signal) => onAbort(signal, end));
    if (signals.some(({ aborted }) => aborted)) end();
    const { transactionRunner } = this.#producer;
    assert(transactionRunner !== null, "the producer of runExactlyOnce has no transactional id");
    commits.renewal.useProducer(transactionRunner, { mayOutlast: false });
    try {
      // Only the start has a timeout: later the run waits for brokers without limit.
      await client.cluster.connect({ signal }).catch((error: unknown) => {
        if (!signal.aborted) throw error;
      });
      // A former process with this id may have left a transaction open, whose offsets are still pending. An empty transaction fences that
      // process and aborts its transaction.
      await this.#retryUntilDone(() => this.#producer.transaction(() => {}));
      if (!signal.aborted) onFenced(transactionalId);
      await this.#resolveUnknownOutcomes();
      while (!signal.aborted) {
        const batch = delivery.nextBatch(() => Math.min(this.#records.limit, settings.batch?.records ?? Number.POSITIVE_INFINITY));
        if (batch !== undefined) await this.#process(batch);
        else if (delivery.hasBadRecord) {
          if (await delivery.handleBadRecord(signal)) await this.#process(null);
        } else if (!(await delivery.waitForRecords(signal))) return;
      }
    } finally {
      for (const stop of stopListening) stop();
      // A short job may end while its first renewal still needs the producer.
      await commits.renewal.finish();
      await this.#producer.close();
    }
  }

  /** @param batch null for a record that cannot be decoded: only its offset is committed */
  async #process(batch: ConsumerBatch<unknown> | null): Promise<void> {
    const { client, delivery, commits } = this.#options;
    const { clock } = client.cluster.host;
    const startedMs = clock.monotonicMs();
    // The generation of a partition changes with each seek, and when the consumer revokes the partition.
    const { partition, generation } = delivery.inProgress;
    try {
      await commits.runTransaction(() => this.#producer.transaction((tx) => this.#fillTransaction(tx, batch, partition, generation)));
      delivery.markProcessed();
      if (batch !== null) this.#records.onCommitted(batch.records.length, clock.monotonicMs() - startedMs);
      this.#failures = 0;
      this.#timeouts = 0;
    } catch (error) {
      delivery.undo();
      if (batch !== null && hasRunOutOfTime(error)) this.#records.onTimedOut(batch.records.length);
      // After a seek, or once the group has given the partition to another consumer, the batch is obsolete: ignore the error and do not
      // retry.
      if (partition.generation !== generation) return;
      await this.#resolveUnknownOutcomes();
      await this.#backOffOrThrow(error);
    }
  }

  async #fillTransaction(tx: Transaction, batch: ConsumerBatch<unknown> | null, partition: Partition, generation: number): Promise<void> {
    assert(tx instanceof OpenTransaction, "a transaction is not from this client");
    const { client, settings, delivery, commits } = this.#options;
    const { clock } = client.cluster.host;
    if (batch !== null && settings.each === "batch") await settings.callback(batch, tx);
    else if (batch !== null) {
      const untilMs = clock.monotonicMs() + MAX_FILL_MS;
      let count = 0;
      // The callback gets single records.
      partition.openBatch.end();
      for (const record of batch.records) {
        const pending = settings.callback(record, tx);
        // Await the callback, unless it just returns the promise of its last `tx` call (`tx.lastOperation`). The commit waits for all `tx`
        // calls anyway.
        if (isThenable(pending) && tx.lastOperation !== pending) await pending;
        count++;
        if (partition.stopped || clock.monotonicMs() >= untilMs) break;
      }
      // Records that the loop did not reach are delivered again, and `partition.position` moves back to the first of them.
      if (partition.generation === generation) delivery.truncateBatch(count);
    }
    // Add the offset after the processed records to the transaction.
    await tx.commitOffsets({
      commitWithin: (transaction) => {
        if (partition.generation === generation)
          return commits.storeInTransaction(transaction, [{ partition, offset: partition.position }]).then(() => true);
        const why = `Cannot commit ${partition.label}: the consumer does not read it any more, or a seek has moved it to another offset`;
        throw new ConsumeError("UNKNOWN_MEMBER_ID", partition.topic.name, partition.partition, why);
      },
    });
  }

  /** Where it is unknown whether the last transaction was committed, even one of an earlier run, continues at the group's offset. */
  async #resolveUnknownOutcomes(): Promise<void> {
    for (const partition of this.#options.source.partitions.all) {
      const { offsets, generation } = partition;
      if (offsets.transaction?.isOpen === false) await this.#retryUntilDone(() => this.#resumeAtCommitted(partition, generation));
    }
  }

  async #resumeAtCommitted(partition: Partition, generation: number): Promise<void> {
    const { commits, source } = this.#options;
    const { signal } = this.#ending;
    // Before the producer runs this empty transaction it settles the unconfirmed one, after which the committed offset cannot change any
    // more. A retriable error is thrown, so that the caller tries again. After any other error, still move to the committed offset.
    await this.#producer
      .transaction(() => {})
      .catch((error: unknown) => {
        if (!isPermanent(error)) throw error;
      });
    await commits.refreshCommitted([partition], { signal });
    // Throws while an open transaction has pending offsets for the partition.
    commits.requireStable([partition]);
    if (partition.generation === generation && partition.committed >= 0)
      await source.partitions.seek([{ partition, target: partition.committed }]);
  }

  /** Retries `run` until it succeeds or this exactly-once run ends. */
  async #retryUntilDone(run: () => Promise<void>): Promise<void> {
    while (!this.#ending.signal.aborted) {
      try {
        return await run();
      } catch (error) {
        if (!this.#ending.signal.aborted) await this.#backOffOrThrow(error);
      }
    }
  }

  /** Waits before the next attempt.
   * @throws the error if no retry can help */
  async #backOffOrThrow(failure: unknown): Promise<void> {
    const { client, transactionalId } = this.#options;
    const ranOutOfTime = hasRunOutOfTime(failure);
    // A transaction timeout is not a retriable error, but the next attempt may be faster. So it ends the run only after `MAX_TIMEOUTS` of
    // them.
    if (isPermanent(failure) && (!ranOutOfTime || ++this.#timeouts >= MAX_TIMEOUTS)) throw failure;
    // A transaction timeout is logged as an error, because the callback runs again and repeats its side effects outside the transaction.
    const level = ranOutOfTime ? "error" : "warn";
    client.cluster.logger[level](
      { transactionalId, error: messageOf(failure) },
      "a transaction has failed; its records are processed again",
    );
    const { clock, random } = client.cluster.host;
    await delay(clock, backoffMs(random, ++this.#failures, RETRY), this.#ending.signal).catch(() => {});
  }
}

/** Errors that the next heartbeat resolves: the group has taken the partition, or has given its members a new generation. */
const membershipErrors: ReadonlySet<ErrorName> = new Set<ErrorName>([
  "UNKNOWN_MEMBER_ID",
  "FENCED_MEMBER_EPOCH",
  "STALE_MEMBER_EPOCH",
  "ILLEGAL_GENERATION",
  "REBALANCE_IN_PROGRESS",
]);

function hasRunOutOfTime(error: unknown): boolean {
  return error instanceof TransactionError && error.error === "TRANSACTION_ABORTABLE";
}

/** Whether running the transaction again cannot help. */
function isPermanent(error: unknown): boolean {
  return !(error instanceof ProtocolError) || !(error.retriable || membershipErrors.has(error.error));
}
