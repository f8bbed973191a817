import type { RecordDecodeError } from "@ottla/client";
import {
  backoffAfter,
  type ConsumerParts,
  deadLetterHeaders,
  DeliveryTracker,
  isUnrecoverable,
  type Partition,
  type RawRecord,
} from "@ottla/client/internal";
import { assert, DELIVER_AT, limits, ProtocolError } from "@ottla/protocol";
import { deadline, delay, forwardAbort, onAbort } from "@ottla/runtime";
import { SqlError } from "../errors.ts";
import { isMisconfiguration, Outage } from "../outage.ts";
import { Sender } from "../outbox/sender.ts";
import type { Executor } from "../sql/executor.ts";
import { describe, isSchemaError } from "../sql/failures.ts";
import { positionAfter } from "./history.ts";
import { Positions } from "./positions.ts";
import type { Batch, RunSettings } from "./settings.ts";
import { type Outcome, transact, type Work } from "./transaction.ts";

/**
 * The interval at which the consumer "aligns": it reads the offsets that are stored in the database, and seeks each partition that is at a
 * different offset (see positions.ts). That is how an idle consumer notices that the database was restored.
 */
const ALIGN_EVERY_MS = 5_000;
/** With `eachRecord`, no further record is added to a transaction after this time, so that the transaction holds its locks briefly. */
const MAX_FILL_MS = 100;

/** Implements `Consumer.runExactlyOnce` with a database. Each database transaction has records of only one partition. */
export class DatabaseRun<Tx> {
  readonly #sql: Executor<Tx>;
  readonly #parts: ConsumerParts;
  readonly #settings: RunSettings<Tx>;
  readonly #positions: Positions<Tx>;
  readonly #delivery: DeliveryTracker;
  readonly #deadLetters: Sender<Tx>;
  readonly #outage: Outage;
  readonly #ending = new AbortController();
  /**
   * For each partition, the maximum number of records in its next transaction. It is halved after each failure, until the record at fault
   * is alone in a transaction.
   */
  readonly #limits = new WeakMap<Partition, number>();
  #decodeError: RecordDecodeError | null = null;
  #hasReachedDatabase = false;

  constructor(sql: Executor<Tx>, parts: ConsumerParts, settings: RunSettings<Tx>) {
    const { client, source, budget, closing, group } = parts;
    this.#sql = sql;
    this.#parts = parts;
    this.#settings = settings;
    this.#positions = new Positions(sql, parts, settings.timeoutMs);
    this.#delivery = new DeliveryTracker(source, budget, { handle: async (_, error) => void (this.#decodeError = error) }, closing);
    this.#deadLetters = new Sender(client, sql, Infinity);
    this.#outage = new Outage(client.cluster, `group "${group}" cannot write to the database`);
  }

  async run(stop: AbortSignal | undefined): Promise<void> {
    using _stop = stop && forwardAbort(stop, this.#ending);
    using _closing = forwardAbort(this.#parts.closing, this.#ending);
    try {
      await this.#align();
      while (!this.#ending.signal.aborted) {
        const end = await this.#readUntilAlignmentIsDue();
        // If reading has ended or failed, the run ends only if all partitions were already at the database's offsets. Otherwise the
        // consumer was reading at the group's offsets, and the end or the error may not occur at the database's, so it reads again.
        if ((await this.#align()) || end === null) continue;
        if ("error" in end) throw end.error;
        return;
      }
    } finally {
      this.#delivery.undo();
      this.#delivery.release();
    }
  }

  /**
   * Moves the partitions to the offsets in the database, with retries.
   * @returns whether any partition was not known to be at the database's offset
   */
  async #align(): Promise<boolean> {
    const { signal } = this.#ending;
    while (!signal.aborted) {
      try {
        const wasDue = await this.#positions.align(signal);
        this.#hasReachedDatabase = true;
        return wasDue;
      } catch (error) {
        if (signal.aborted) break;
        if (error instanceof ProtocolError && !error.retriable) throw error;
        await this.#backOff(error);
      }
    }
    return false;
  }

  /** @returns null if it is time to align again; `{}` if the consumer has no more records to read; `{ error }` if reading has failed */
  async #readUntilAlignmentIsDue(): Promise<{ error?: unknown } | null> {
    const { client, source } = this.#parts;
    const delivery = this.#delivery;
    const { signal, cancel } = deadline(client.cluster.host.clock, ALIGN_EVERY_MS, "Reading", this.#ending.signal);
    onAbort(signal, () => source.partitions.wake());
    try {
      while (!signal.aborted) {
        const batch = delivery.nextBatch((partition) => this.#limitOf(partition));
        if (batch === undefined && !delivery.hasBadRecord) {
          const hasMore = await delivery.waitForRecords(signal).catch((error: unknown) => ({ error }));
          if (hasMore === true || signal.aborted) continue;
          return hasMore || {};
        }
        const outcome = await (batch === undefined ? this.#processUndecodable() : this.#process(batch));
        if (outcome.kind === "committed") delivery.markProcessed();
        else delivery.undo();
        if (outcome.kind === "unaligned") break;
        // Yield to the event loop. With an embedded database such as SQLite, none of the awaits above does so, and heartbeats would stop.
        await new Promise<void>((resolve) => client.cluster.host.clock.soon(resolve));
      }
      return null;
    } finally {
      cancel();
    }
  }

  async #process(batch: Batch): Promise<Outcome> {
    const { partition, generation, records, index } = this.#delivery.inProgress;
    const raw = records.slice(index - batch.records.length, index);
    const { each, retry, deadLetterTopic } = this.#settings;
    const { host, logger } = this.#parts.client.cluster;
    const { signal } = this.#ending;
    // Only an `eachBatch` callback may call `redeliver`, so the batch is closed before an `eachRecord` callback runs.
    if (each === "record") partition.openBatch.end();
    for (let attempt = 1; ; attempt++) {
      const outcome = await this.#transact(raw.length, (tx) => this.#apply(tx, batch, partition, raw));
      if (outcome.kind === "committed" && each === "record" && partition.generation === generation)
        this.#delivery.truncateBatch(raw.findLastIndex(({ offset }) => offset < outcome.nextOffset) + 1);
      if (outcome.kind !== "rejected" || raw.length > 1 || signal.aborted || partition.openBatch.redeliverFrom !== null) return outcome;
      const { error } = outcome;
      if (attempt >= retry.attempts || isUnrecoverable(error)) {
        if (deadLetterTopic === null || isSchemaError(error)) throw error;
        return await this.#giveUp(deadLetterTopic, error, attempt);
      }
      const fields = { topic: batch.topic, partition: batch.partition, offset: raw[0]?.offset, error: describe(error) };
      logger.warn(fields, `processing failed; attempt ${attempt + 1} of ${retry.attempts} follows`);
      const wait = new AbortController();
      using _ending = forwardAbort(signal, wait);
      using _revoked = forwardAbort(partition.revokedSignal, wait);
      await delay(host.clock, backoffAfter(retry, attempt, error, logger), wait.signal).catch(() => {});
      if (wait.signal.aborted) return outcome;
    }
  }

  /**
   * Runs the callback for the records. This method may still be running after its transaction has timed out, so it must not change the
   * fields of this class.
   */
  async #apply(tx: Tx, batch: Batch, partition: Partition, raw: readonly RawRecord[]): ReturnType<Work<Tx>> {
    const { each, callback } = this.#settings;
    const { client } = this.#parts;
    const { clock } = client.cluster.host;
    let until = 0;
    if (each === "batch") {
      await callback(batch, tx);
      until = partition.openBatch.redeliverFrom ?? Infinity;
    } else {
      const untilMs = clock.monotonicMs() + MAX_FILL_MS;
      for (const record of batch.records) {
        await callback(record, tx);
        until = record.offset + 1;
        if (partition.stopped || clock.monotonicMs() >= untilMs) break;
      }
    }
    const last = raw.findLast(({ offset }) => offset < until);
    return last === undefined ? null : positionAfter(client, partition, last);
  }

  async #processUndecodable(): Promise<Outcome> {
    const isDelivered = await this.#delivery.handleBadRecord(undefined);
    if (!isDelivered || this.#positions.of(this.#delivery.inProgress.partition) === undefined) return { kind: "unaligned" };
    const policy = this.#settings.onDecodeError;
    if (policy === "stop") throw this.#decodeError;
    return await this.#giveUp(policy === "skip" ? null : policy.deadLetterTopic, this.#decodeError, 0);
  }

  /** Moves past the record in progress without processing it, and sends it to the dead-letter topic if there is one. */
  async #giveUp(deadLetterTopic: string | null, error: unknown, attempts: number): Promise<Outcome> {
    const { client, group } = this.#parts;
    const { partition, records, index } = this.#delivery.inProgress;
    const record = records[index - 1];
    assert(record !== undefined, "a record is in progress");
    // A record that comes from the dead-letter topic is not sent there again, because this consumer would read it and fail on it forever.
    if (deadLetterTopic === record.topic) throw error;
    const added = deadLetterHeaders(record, group, attempts, describe(error));
    const own = record.headers.filter(({ key }) => key !== DELIVER_AT).slice(0, limits.recordHeaders - added.length);
    const letter = { key: record.key, value: record.value, headers: [...own.map(({ key, value }) => [key, value] as const), ...added] };
    const outcome = await this.#transact(1, async (tx) => {
      // The relay creates the topic and writes the dead letter, so this consumer's user needs no permission for the topic.
      if (deadLetterTopic !== null) await this.#deadLetters.send(tx, deadLetterTopic, [letter]);
      return positionAfter(client, partition, record);
    });
    if (outcome.kind === "rejected") throw outcome.error;
    const fate = deadLetterTopic === null ? "is skipped" : `goes to "${deadLetterTopic}"`;
    if (outcome.kind === "committed")
      client.cluster.logger.warn(
        { group, attempts },
        `the record of ${partition.label} at offset ${record.offset} ${fate}: ${describe(error)}`,
      );
    return outcome;
  }

  /**
   * Runs the work in a transaction for the partition in progress. A failure of the database gives the outcome `unaligned`, which makes the
   * consumer read the stored offset again. Only that offset can tell whether the transaction was committed.
   */
  async #transact(recordCount: number, work: Work<Tx>): Promise<Outcome> {
    const { partition } = this.#delivery.inProgress;
    const aligned = this.#positions.of(partition);
    if (aligned === undefined) return { kind: "unaligned" };
    const limit = this.#limitOf(partition);
    this.#limits.set(partition, Math.ceil(recordCount / 2));
    try {
      const expected = { partition, nextOffset: aligned.nextOffset, timeoutMs: this.#settings.timeoutMs };
      const outcome = await transact(this.#sql, this.#parts, expected, work);
      this.#outage.end();
      if (outcome.kind === "committed") {
        await this.#positions.advance(partition, aligned, outcome.nextOffset);
        this.#limits.set(partition, Math.min(2 * limit, this.#settings.maxRecords));
      }
      return outcome;
    } catch (error) {
      await this.#backOff(error);
      return { kind: "unaligned" };
    }
  }

  #limitOf(partition: Partition): number {
    return this.#limits.get(partition) ?? this.#settings.maxRecords;
  }

  /** @throws the error if it needs an operator */
  async #backOff(error: unknown): Promise<void> {
    if (error instanceof SqlError || (!this.#hasReachedDatabase && isMisconfiguration(error))) throw error;
    await this.#outage.backOff(error, this.#ending.signal);
  }
}
