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
import { describe, isConflict, isSchemaError } from "../sql/failures.ts";
import { Contention } from "./contention.ts";
import { positionAfter } from "./history.ts";
import type { Position } from "./offset-rows.ts";
import { Positions } from "./positions.ts";
import type { Batch, RunSettings } from "./settings.ts";
import { type Outcome, type Reached, transact, type Work } from "./transaction.ts";

/**
 * The interval at which the consumer "aligns": it reads the offsets that are stored in the database, and seeks each partition that is at a
 * different offset (see positions.ts). That is how an idle consumer notices that the database was restored.
 */
const ALIGN_EVERY_MS = 5_000;
/** No further record or batch is added to a transaction after this time, so that the transaction holds its locks briefly. */
const MAX_FILL_MS = 100;
/** Each partition costs two statements, and lengthens the condition of two more. */
const MAX_PARTITIONS = 100;

/** One partition's batch in a transaction. */
interface Part {
  readonly partition: Partition;
  readonly generation: number;
  readonly batch: Batch;
  readonly raw: readonly RawRecord[];
}

/**
 * Implements `Consumer.runExactlyOnce` with a database. With `eachRecord`, a database transaction has one batch of each partition that is
 * ready. With `eachBatch`, it has a single batch.
 */
export class DatabaseRun<Tx> {
  readonly #sql: Executor<Tx>;
  readonly #parts: ConsumerParts;
  readonly #settings: RunSettings<Tx>;
  readonly #positions: Positions<Tx>;
  readonly #delivery: DeliveryTracker;
  readonly #deadLetters: Sender<Tx>;
  readonly #outage: Outage;
  readonly #contention: Contention;
  readonly #ending = new AbortController();
  /**
   * For each partition, the maximum number of records in its next transaction. It is halved after each failure, until the record at fault
   * is alone in a transaction.
   */
  readonly #limits = new WeakMap<Partition, number>();
  /** The rows of all its partitions are locked before a transaction calls the callback, so this follows how many the callback gets to. */
  #maxPartitions = MAX_PARTITIONS;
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
    this.#contention = new Contention(client.cluster.host.clock);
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
        const batch = delivery.nextBatch((partition) => Math.min(this.#limitOf(partition), this.#contention.limit));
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

  #partInProgress(batch: Batch): Part {
    const { partition, generation, records, index } = this.#delivery.inProgress;
    // Only an `eachBatch` callback may call `redeliver`, so the batch is closed before an `eachRecord` callback runs.
    if (this.#settings.each === "record") partition.openBatch.end();
    return { partition, generation, batch, raw: records.slice(index - batch.records.length, index) };
  }

  /** Adds the batches of the other partitions that are ready. */
  async #gather(first: Part): Promise<Part[]> {
    const { each, maxRecords } = this.#settings;
    // An `eachBatch` callback may rely on a transaction of its own: it may fill a temporary table, or sort its rows to avoid deadlocks.
    if (each === "batch") return [first];
    // A partition stays alone while the record at fault is being searched in it.
    const mayShare = (partition: Partition): boolean =>
      this.#positions.of(partition) !== undefined && this.#limitOf(partition) === maxRecords;
    const parts = [first];
    let room = mayShare(first.partition) ? Math.min(maxRecords, this.#contention.limit) - first.raw.length : 0;
    while (room > 0 && parts.length < this.#maxPartitions) {
      const batch = await this.#delivery.addBatch(room, mayShare);
      if (batch === undefined) break;
      parts.push(this.#partInProgress(batch));
      room -= batch.records.length;
    }
    return parts;
  }

  /** Has the records delivered again that a committed transaction did not get to. */
  #keepReached(parts: readonly Part[], positions: Reached): void {
    const reached = positions.size;
    const last = parts[reached - 1];
    assert(last !== undefined, "the callback gets the first batch");
    this.#maxPartitions = reached < parts.length ? reached : Math.min(2 * this.#maxPartitions, MAX_PARTITIONS);
    this.#delivery.keepBatches(reached);
    const nextOffset = positions.get(last.partition)?.nextOffset ?? -1;
    if (this.#settings.each === "record" && last.partition.generation === last.generation)
      this.#delivery.truncateBatch(last.raw.findLastIndex(({ offset }) => offset < nextOffset) + 1);
  }

  async #process(batch: Batch): Promise<Outcome> {
    const first = this.#partInProgress(batch);
    const { partition, raw } = first;
    const parts = await this.#gather(first);
    const { retry, deadLetterTopic } = this.#settings;
    const { host, logger } = this.#parts.client.cluster;
    const { signal } = this.#ending;
    const isSingleRecord = parts.length === 1 && raw.length === 1;
    for (let attempt = 1; ; attempt++) {
      const outcome = await this.#transact(parts, (tx) => this.#apply(tx, parts));
      if (outcome.kind === "committed") this.#keepReached(parts, outcome.positions);
      if (outcome.kind !== "rejected" || !isSingleRecord || signal.aborted || partition.openBatch.redeliverFrom !== null) return outcome;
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
  async #apply(tx: Tx, parts: readonly Part[]): Promise<Reached> {
    const { client } = this.#parts;
    const { clock } = client.cluster.host;
    const untilMs = clock.monotonicMs() + MAX_FILL_MS;
    const positions = new Map<Partition, Position | null>();
    for (const [at, part] of parts.entries()) {
      const { partition, raw } = part;
      const until = await this.#runCallback(tx, part, untilMs);
      const last = raw.findLast(({ offset }) => offset < until);
      positions.set(partition, last === undefined ? null : positionAfter(client, partition, last));
      const next = parts[at + 1];
      if (next === undefined || last !== raw.at(-1) || clock.monotonicMs() >= untilMs || this.#ending.signal.aborted) break;
      if (next.partition.stopped || next.partition.generation !== next.generation) break;
    }
    return positions;
  }

  /** @returns the offset before which the records of the batch are processed */
  async #runCallback(tx: Tx, { partition, batch }: Part, untilMs: number): Promise<number> {
    const { each, callback } = this.#settings;
    const { clock } = this.#parts.client.cluster.host;
    if (each === "batch") {
      await callback(batch, tx);
      return partition.openBatch.redeliverFrom ?? Infinity;
    }
    for (const record of batch.records) {
      await callback(record, tx);
      if (partition.stopped || clock.monotonicMs() >= untilMs) return record.offset + 1;
    }
    return Infinity;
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
    const outcome = await this.#transact([{ partition, raw: [record] }], async (tx) => {
      // The relay creates the topic and writes the dead letter, so this consumer's user needs no permission for the topic.
      if (deadLetterTopic !== null) await this.#deadLetters.send(tx, deadLetterTopic, [letter]);
      return new Map([[partition, positionAfter(client, partition, record)]]);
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
   * Runs the work in a transaction for the batches in progress. A failure of the database gives the outcome `unaligned`, which makes the
   * consumer read the stored offset again. Only that offset can tell whether the transaction was committed.
   */
  async #transact(parts: readonly Pick<Part, "partition" | "raw">[], work: Work<Tx>): Promise<Outcome> {
    const expected = parts.flatMap(({ partition }) => {
      const aligned = this.#positions.of(partition);
      return aligned === undefined ? [] : { partition, aligned, nextOffset: aligned.nextOffset, limit: this.#limitOf(partition) };
    });
    if (expected.length < parts.length) return { kind: "unaligned" };
    // Batches that fail together are tried one by one before any of them is halved.
    const [first] = parts;
    if (first !== undefined && parts.length === 1) this.#limits.set(first.partition, Math.ceil(first.raw.length / 2));
    const startedMs = this.#parts.client.cluster.host.clock.monotonicMs();
    try {
      const outcome = await transact(this.#sql, this.#parts, { expected, timeoutMs: this.#settings.timeoutMs }, work);
      this.#outage.end();
      if (outcome.kind === "committed") {
        const { positions } = outcome;
        await this.#positions.advance(
          expected.map((each) => ({ ...each, nextOffset: positions.get(each.partition)?.nextOffset ?? each.nextOffset })),
        );
        for (const { partition, limit } of expected) this.#limits.set(partition, Math.min(2 * limit, this.#settings.maxRecords));
      }
      return outcome;
    } catch (error) {
      const recordCount = parts.reduce((sum, { raw }) => sum + raw.length, 0);
      if (isConflict(error)) this.#contention.onConflict(recordCount, startedMs);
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
