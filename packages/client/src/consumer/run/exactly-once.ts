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
  /** Hands out the fetched batches. After `undo`, those in progress are delivered again. */
  readonly delivery: DeliveryTracker;
  readonly commits: Commits;
  /** A name that no other running consumer has. */
  readonly transactionalId: string;
  /** Called before the first records, once every former process with this id is fenced. */
  readonly onFenced: (transactionalId: string) => void;
  /** Any of these signals ends the run, once the transaction in progress is finished. */
  readonly signals: readonly AbortSignal[];
}

/** One partition's batch in a transaction. */
interface Part {
  readonly partition: Partition;
  /** The generation of a partition changes with each seek, and when the consumer revokes the partition. */
  readonly generation: number;
  /** null for a record that cannot be decoded: only its offset is committed. */
  readonly batch: ConsumerBatch<unknown> | null;
  /** Whether the callback has thrown for this batch. */
  hasThrown: boolean;
}

/**
 * Implements `Consumer.runExactlyOnce`. Each transaction contains the records that the callback sends and the offsets of the input records,
 * which are one batch of each partition that is ready.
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
    const { client, signals, source, delivery, commits, onFenced, transactionalId } = this.#options;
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
        const batch = delivery.nextBatch(() => this.#batchLimit);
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

  get #batchLimit(): number {
    return Math.min(this.#records.batchLimit, this.#options.settings.batch?.records ?? Number.POSITIVE_INFINITY);
  }

  #partInProgress(batch: Part["batch"]): Part {
    const { partition, generation } = this.#options.delivery.inProgress;
    return { partition, generation, batch, hasThrown: false };
  }

  /** Runs a transaction that begins with the batch in progress.
   * @throws an error that ends the run */
  async #process(batch: Part["batch"]): Promise<void> {
    const parts = [this.#partInProgress(batch)];
    try {
      await this.#transact(parts);
    } catch (error) {
      await this.#resolveUnknownOutcomes();
      // After a seek, or once the group has given a partition to another consumer, its batch is obsolete: ignore the error.
      const thrower = parts.find(({ hasThrown }) => hasThrown);
      if (thrower === undefined ? parts.some(isObsolete) : isObsolete(thrower)) return;
      const isShared = parts.length > 1;
      if (isShared && isCausedByRecord(error)) await this.#commitSeparately(parts.filter((part) => part !== thrower));
      // A batch may fail again and again, so the other partitions go first. Timeouts end the run only if they come in a row.
      if (!isShared && !hasRunOutOfTime(error)) this.#options.delivery.release();
      await this.#backOffOrThrow(error, isShared);
    }
  }

  /**
   * Repeats each batch of a failed transaction in a transaction of its own, before the run ends with the error. Otherwise a record that
   * always fails would undo the work of the other partitions in every run.
   */
  async #commitSeparately(parts: readonly Part[]): Promise<void> {
    for (const { partition } of parts) {
      if (this.#ending.signal.aborted) return;
      const batch = await this.#options.delivery.batchOf(partition, this.#batchLimit);
      try {
        if (batch !== undefined) await this.#transact([this.#partInProgress(batch)]);
      } catch (error) {
        // The run ends with the first error, and the next run resolves an unknown outcome.
        if (!isCausedByRecord(error)) return;
      }
    }
  }

  /** @param parts has the batch in progress, and gets those that join it */
  async #transact(parts: Part[]): Promise<void> {
    const { client, delivery, commits } = this.#options;
    const { clock } = client.cluster.host;
    const startedMs = clock.monotonicMs();
    try {
      await commits.runTransaction(() => this.#producer.transaction((tx) => this.#fillTransaction(tx, parts)));
    } catch (error) {
      delivery.undo();
      if (recordsIn(parts) > 0 && hasRunOutOfTime(error)) this.#records.onTimedOut(recordsIn(parts));
      throw error;
    }
    delivery.markProcessed();
    this.#records.onCommitted(recordsIn(parts), clock.monotonicMs() - startedMs);
    this.#failures = 0;
    this.#timeouts = 0;
  }

  async #fillTransaction(tx: Transaction, parts: Part[]): Promise<void> {
    assert(tx instanceof OpenTransaction, "a transaction is not from this client");
    const { client, settings, delivery, commits } = this.#options;
    const { clock } = client.cluster.host;
    const untilMs = clock.monotonicMs() + MAX_FILL_MS;
    let room = this.#records.limit;
    // The loop also visits the parts that it adds.
    for (const part of parts) {
      if (part.batch === null) break;
      try {
        await this.#runCallback(tx, part, part.batch, untilMs);
      } catch (error) {
        // A callback that awaits a send also gets the error of an earlier send, which may be that of another partition's batch.
        part.hasThrown = tx.failure === null || tx.failure.error !== error;
        throw error;
      }
      room -= part.batch.records.length;
      if (room <= 0 || clock.monotonicMs() >= untilMs || tx.failure !== null || this.#ending.signal.aborted) break;
      // A batch that has waited to be filled is not cut to fit.
      const batch = await delivery.addBatch(settings.batch === null ? room : this.#batchLimit);
      if (batch === undefined) break;
      // The results of this batch are in the transaction, so `redeliver` must now refuse its records.
      part.partition.openBatch.end();
      parts.push(this.#partInProgress(batch));
    }
    // Add the offsets after the processed records to the transaction.
    await tx.commitOffsets({
      commitWithin: (transaction) => {
        const obsolete = parts.find(isObsolete)?.partition;
        const offsets = parts.map(({ partition }) => ({ partition, offset: partition.position }));
        if (obsolete === undefined) return commits.storeInTransaction(transaction, offsets).then(() => true);
        const why = `Cannot commit ${obsolete.label}: the consumer does not read it any more, or a seek has moved it to another offset`;
        throw new ConsumeError("UNKNOWN_MEMBER_ID", obsolete.topic.name, obsolete.partition, why);
      },
    });
  }

  async #runCallback(tx: OpenTransaction, part: Part, batch: ConsumerBatch<unknown>, untilMs: number): Promise<void> {
    const { client, settings, delivery } = this.#options;
    const { clock } = client.cluster.host;
    const { partition } = part;
    if (settings.each === "batch") return void (await settings.callback(batch, tx));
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
    if (!isObsolete(part)) delivery.truncateBatch(count);
  }

  /** Where it is unknown whether the last transaction was committed, even one of an earlier run, continues at the group's offsets. */
  async #resolveUnknownOutcomes(): Promise<void> {
    if (this.#unresolved.length > 0) await this.#retryUntilDone(() => this.#resumeAtCommitted());
  }

  /** A partition leaves this list with a seek, and when the consumer no longer reads it. */
  get #unresolved(): Partition[] {
    return this.#options.source.partitions.all.filter(({ offsets }) => offsets.transaction?.isOpen === false);
  }

  async #resumeAtCommitted(): Promise<void> {
    const { commits, source } = this.#options;
    const { signal } = this.#ending;
    const unresolved = this.#unresolved.map((partition) => ({ partition, generation: partition.generation }));
    const partitions = unresolved.map(({ partition }) => partition);
    // Before the producer runs this empty transaction it settles the unconfirmed one, after which the committed offsets cannot change any
    // more. A retriable error is thrown, so that the caller tries again. After any other error, still move to the committed offsets.
    await this.#producer
      .transaction(() => {})
      .catch((error: unknown) => {
        if (!isPermanent(error)) throw error;
      });
    await commits.refreshCommitted(partitions, { signal });
    // Throws while an open transaction has pending offsets for one of the partitions.
    commits.requireStable(partitions);
    const movable = unresolved.filter((each) => !isObsolete(each) && each.partition.committed >= 0);
    await source.partitions.seek(movable.map(({ partition }) => ({ partition, target: partition.committed })));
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
   * @param isShared whether the transaction had several batches. Its timeout does not count, because each batch alone may be fast enough
   * @throws the error if no retry can help */
  async #backOffOrThrow(failure: unknown, isShared = false): Promise<void> {
    const { client, transactionalId } = this.#options;
    const ranOutOfTime = hasRunOutOfTime(failure);
    // A transaction timeout is not a retriable error, but the next attempt may be faster. So it ends the run only after `MAX_TIMEOUTS` of
    // them.
    if (isPermanent(failure) && (!ranOutOfTime || (!isShared && ++this.#timeouts >= MAX_TIMEOUTS))) throw failure;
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

function isObsolete({ partition, generation }: Pick<Part, "partition" | "generation">): boolean {
  return partition.generation !== generation;
}

function recordsIn(parts: readonly Part[]): number {
  return parts.reduce((sum, { batch }) => sum + (batch?.records.length ?? 0), 0);
}

/** Whether the error ends the run although a transaction with other records could succeed. */
function isCausedByRecord(error: unknown): boolean {
  return isPermanent(error) && !(error instanceof TransactionError);
}

function hasRunOutOfTime(error: unknown): boolean {
  return error instanceof TransactionError && error.error === "TRANSACTION_ABORTABLE";
}

/** Whether running the transaction again cannot help. */
function isPermanent(error: unknown): boolean {
  return !(error instanceof ProtocolError) || !(error.retriable || membershipErrors.has(error.error));
}
