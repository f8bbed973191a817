import { isThenable, onAbort } from "@ottla/runtime";
import type { ClientContext } from "../../client-context.ts";
import { ClosedError, OptionError } from "../../errors.ts";
import type { ConsumerBatch } from "../../records.ts";
import { withProcessSpans } from "../run/process-spans.ts";
import type { Delivered } from "../../telemetry/telemetry.ts";
import type { BatchOptions, ExactlyOnceOptions, OnDecodeError, RunOptions } from "../api.ts";
import { BadRecords } from "./bad-records.ts";
import type { Commits } from "../offsets/commits.ts";
import type { ConsumerParts, DatabaseRunOptions } from "../database.ts";
import { DeliveryTracker, type RecordBudget } from "./delivery-tracker.ts";
import { LoopIterator } from "./loop-iterator.ts";
import type { Partition } from "../partitions/partition.ts";
import type { PartitionSource } from "../partitions/partition-source.ts";
import { attemptFunction, TaskRetrier } from "../run/attempts.ts";
import { CallingTask } from "../run/calling-task.ts";
import { DeadLetterWriter } from "../run/dead-letters.ts";
import { ExactlyOnceRun } from "../run/exactly-once.ts";
import { ParallelRun } from "../run/parallel-run.ts";
import { batchSetting, exactlyOnceSettings, runSettings, type RunSettings } from "../run/settings.ts";

export interface ReaderOptions {
  readonly client: ClientContext;
  readonly group: string | null;
  /** Decides which partitions the consumer reads: those that the program names, or those that its group assigns. */
  readonly source: PartitionSource;
  /** The maximum number of records to deliver. */
  readonly count: number;
  readonly commitsManually: boolean;
  readonly onDecodeError: OnDecodeError | null;
  /** Aborts when the consumer closes. */
  readonly closing: AbortSignal;
  /** The signal of the caller, which closes the consumer too. */
  readonly signal: AbortSignal | undefined;
  /** Called before a loop or `run` begins. It may close the consumer. */
  readonly beforeBegin: () => void;
  /** Called when a loop or `run` begins and ends. */
  readonly onActiveChange: (isActive: boolean) => void;
  /** Called by `runExactlyOnce` once every former process with the same transactional id is fenced. */
  readonly onFenced: (transactionalId: string) => void;
  /** Does the final commit of a closed consumer. Called once the last record is processed. */
  readonly finishClose: () => Promise<void>;
  /** Called when reading has ended without an error. The loop or run waits for it. Never rejects. */
  readonly afterEnd: () => Promise<void>;
}

/** Reads until the end, or until the signal aborts. */
type Run = (signal: AbortSignal | undefined) => Promise<void>;

/** Implements the ways to read from a consumer: `for await` loops, `run` and `runExactlyOnce`. Only one of them may be active at a time. */
export class Reader<R> {
  readonly #options: ReaderOptions;
  /** How many of the `count` records may still be delivered. */
  readonly #budget: RecordBudget;
  readonly #delivery: DeliveryTracker;
  readonly #badRecords: BadRecords | null;
  #reading = false;
  #parallel: { readonly run: ParallelRun; readonly caller: CallingTask | null; readonly isConcurrent: boolean } | null = null;
  #running: Promise<void> = Promise.resolve();

  constructor(options: ReaderOptions) {
    this.#options = options;
    this.#budget = { left: options.count };
    const { client, onDecodeError, group, source, closing } = options;
    if (typeof onDecodeError === "object") source.partitions.useDeadLetterTopic(onDecodeError?.deadLetterTopic);
    this.#badRecords = onDecodeError === null ? null : new BadRecords(client, onDecodeError, group);
    this.#delivery = new DeliveryTracker(source, this.#budget, this.#badRecords, closing);
  }

  /** Whether a loop or {@link run} is active. */
  get isActive(): boolean {
    return this.#reading;
  }

  /** Whether `count` records have been delivered. */
  get hasReachedCount(): boolean {
    return this.#budget.left <= 0;
  }

  /** Settles when the last {@link run} and its callback have ended. */
  get runEnded(): Promise<void> {
    return this.#running;
  }

  /** The partition of the record in progress, if the group has meanwhile taken that partition from this consumer; else null. */
  get lostPartition(): Partition | null {
    return this.#delivery.lostPartition;
  }

  /** Whether a {@link run} may process a record while others are unfinished, so that a commit may leave out the caller's record. */
  get isConcurrent(): boolean {
    return this.#parallel?.isConcurrent === true;
  }

  /** What a commit without offsets stores; -1 while the offset at which reading starts is unknown. */
  offsetToCommit(partition: Partition): number {
    const parallel = this.#parallel;
    return parallel === null ? partition.position : parallel.run.offsetToCommit(partition, parallel.caller?.current);
  }

  records(): AsyncIterator<R> {
    return this.#iterator(() => this.#delivery.nextRecord());
  }

  batches(): AsyncIterator<ConsumerBatch<R>> {
    return this.#iterator(() => this.#delivery.nextBatch());
  }

  async run(options: RunOptions<R>): Promise<void> {
    const settings = runSettings(options);
    this.#options.source.partitions.useDeadLetterTopic(settings.deadLetterTopic);
    // Only ParallelRun implements retries and dead letters, so they need it even with a concurrency of 1.
    const isSequential = settings.concurrency === 1 && settings.retry.attempts === 1 && settings.deadLetterTopic === null;
    await this.#run(settings.batch, options.signal, (signal) =>
      isSequential ? this.#runSequentially(settings, signal) : this.#runInParallel(settings, signal),
    );
  }

  /** @param commits the commits of the consumer's group
   * @param name a name that no other running consumer of the group has */
  async runExactlyOnce(options: ExactlyOnceOptions<R>, commits: Commits, name: string): Promise<void> {
    const { client, source, group, closing, onFenced } = this.#options;
    const untraced = exactlyOnceSettings(options);
    const settings = client.telemetry === null ? untraced : withProcessSpans(untraced, client.telemetry, group);
    const transactionalId = `${group}-${name}`;
    const delivery = this.#delivery;
    const run = { client, settings, source, delivery, commits, transactionalId, onFenced };
    await this.#run(settings.batch, options.signal, (signal) =>
      new ExactlyOnceRun({ ...run, signals: signal === undefined ? [closing] : [closing, signal] }).run(),
    );
  }

  async runIntoDatabase<Tx>(options: DatabaseRunOptions<R, Tx>, commits: Commits, settings: ConsumerParts["settings"]): Promise<void> {
    const { client, source, closing } = this.#options;
    if (typeof options.database?.consume !== "function")
      throw new OptionError("database", "Cannot use this database: pass the result of an adapter of @ottla/sql, such as fromPg(pool)");
    source.partitions.useDeadLetterTopic(options.deadLetterTopic);
    const parts = { client, group: commits.group, settings, source, commits, budget: this.#budget, closing };
    await this.#run(batchSetting(options), options.signal, (signal) =>
      options.database.consume(parts, signal === undefined ? options : { ...options, signal }),
    );
  }

  async #run(batch: BatchOptions | null, signal: AbortSignal | undefined, run: Run): Promise<void> {
    this.#begin();
    this.#running = this.#runAndCleanUp(() => (batch === null ? run(signal) : this.#runWithFullBatches(batch, signal, run)));
    await this.#running;
    await this.#options.afterEnd();
  }

  /** When the caller's signal aborts, the run first gets the records that wait for their batch to fill. */
  async #runWithFullBatches(batch: BatchOptions, signal: AbortSignal | undefined, run: Run): Promise<void> {
    const { partitions } = this.#options.source;
    const ending = new AbortController();
    const end = (): void => ending.abort(signal?.reason);
    const endAfterDelivery = (): void => {
      if (!partitions.deliverEarly(partitions.all, end)) end();
    };
    const stopListening = signal === undefined ? null : onAbort(signal, endAfterDelivery);
    if (signal?.aborted === true) end();
    partitions.startFilling(batch, this.#budget);
    try {
      await run(ending.signal);
    } finally {
      stopListening?.();
      partitions.stopFilling();
    }
  }

  async #runAndCleanUp(run: () => Promise<void>): Promise<void> {
    const { client, closing, finishClose } = this.#options;
    try {
      // A sequential run awaits its callbacks itself, so they need not be tracked one by one.
      await client.callbacks.track(run());
    } finally {
      this.#end();
      if (closing.aborted) await finishClose();
    }
  }

  async #runSequentially(settings: RunSettings, signal: AbortSignal | undefined): Promise<void> {
    const { client, group, closing, source } = this.#options;
    const attempt = attemptFunction(client, settings, group);
    const maxRecords = (): number => settings.batch?.records ?? Number.POSITIVE_INFINITY;
    const take = settings.each === "record" ? () => this.#delivery.nextRecord() : () => this.#delivery.nextBatch(maxRecords);
    // When the signal aborts, interrupt the wait for records, so that the loop ends.
    const stopListening = signal === undefined ? null : onAbort(signal, () => source.partitions.wake());
    try {
      while (signal?.aborted !== true && !closing.aborted) {
        const next = take();
        if (next === undefined) {
          if (!(await this.#delivery.waitForRecords(signal))) return;
          continue;
        }
        try {
          const pending = attempt(next, 1);
          if (isThenable(pending)) await pending;
        } catch (error) {
          // The record or batch will be delivered again.
          this.#delivery.undo();
          throw error;
        }
        this.#delivery.markProcessed();
      }
    } finally {
      stopListening?.();
    }
  }

  async #runInParallel(settings: RunSettings, signal: AbortSignal | undefined): Promise<void> {
    const { client, group, closing, source } = this.#options;
    const deadLetters = settings.deadLetterTopic === null ? null : new DeadLetterWriter(client, settings.deadLetterTopic, group);
    const caller = this.#options.commitsManually && settings.concurrency === 1 ? new CallingTask() : null;
    // Runs the callback with retries, and passes records that keep failing to the dead-letter topic, if there is one.
    const attempts = new TaskRetrier(client, settings, group, deadLetters, this.#badRecords, caller);
    const run = new ParallelRun({
      source,
      logger: client.cluster.logger,
      settings,
      budget: this.#budget,
      signals: signal === undefined ? [closing] : [closing, signal],
      process: (task, runEnding, pause) => client.callbacks.track(attempts.process(task, runEnding, pause)),
    });
    this.#parallel = { run, caller, isConcurrent: settings.concurrency > 1 || settings.order === "key" };
    try {
      await run.run();
    } finally {
      this.#parallel = null;
      await deadLetters?.close();
    }
  }

  #iterator<T>(next: () => Delivered | undefined): AsyncIterator<T> {
    const { client, group, closing, finishClose, afterEnd, source } = this.#options;
    const { telemetry } = client;
    this.#begin();
    const take =
      telemetry === null
        ? next
        : () => {
            const delivered = next();
            if (delivered !== undefined) telemetry.countDelivery(delivered, group);
            return delivered;
          };
    const wake = (): void => source.partitions.wake();
    return new LoopIterator({ delivery: this.#delivery, take, closing, finishClose, afterEnd, wake, onEnd: () => this.#end() });
  }

  #begin(): void {
    const { closing, signal, beforeBegin } = this.#options;
    beforeBegin();
    // Reading from a closed consumer is an error, unless the caller's signal has closed it. In that case the loop or run just ends at once.
    if (closing.aborted && signal?.aborted !== true) throw new ClosedError("read", "this consumer");
    if (this.#reading) throw new ClosedError("read", "this consumer", "already being read by another loop or run");
    this.#reading = true;
    this.#options.onActiveChange(true);
  }

  #end(): void {
    // Keeps the undelivered records for the next loop or run.
    this.#delivery.release();
    void this.#badRecords?.closeProducer();
    this.#reading = false;
    this.#options.onActiveChange(false);
  }
}
