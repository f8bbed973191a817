import { Fifo, type Logger, onAbort } from "@ottla/runtime";
import type { RecordBudget } from "../deliver/delivery-tracker.ts";
import type { Cursor, Partition } from "../partitions/partition.ts";
import type { PartitionSource } from "../partitions/partition-source.ts";
import { MAX_DECODED_BYTES } from "../deliver/ready-partitions.ts";
import type { RunSettings } from "./settings.ts";
import { tasksOf, type Task } from "./task.ts";

/**
 * The minimum lookahead with `order: "key"`. The lookahead is how many tasks a partition may have from its first unfinished one on. It must
 * be large, so that a slow record does not hold up the records with other keys.
 */
const MIN_KEY_LOOKAHEAD = 100;
/** A task takes several times the memory of its record, so the rest of a large batch waits in its cursor. */
const MAX_RECORD_TASKS = 500;
/** So many tasks may pause without taking a slot. Each keeps decoded records in memory, and in an outage uses up its attempts. */
const MAX_PAUSING = 64;

/** Tasks that run one after the other: those of one partition, or of one key. */
interface Lane {
  readonly key: string;
  readonly waiting: Fifo<Task>;
  running: boolean;
}

/** Lets other tasks run in place of one that waits for its next attempt.
 * @param wait resolves with whether that attempt is to be made */
export type Pause = (wait: Promise<boolean>) => Promise<boolean>;

export interface ParallelRunOptions {
  readonly source: PartitionSource;
  readonly logger: Logger;
  readonly settings: Pick<RunSettings, "each" | "order" | "concurrency" | "batch">;
  /** How many more records may be delivered (the option `count`). */
  readonly budget: RecordBudget;
  /** Any of these signals ends the run, once the tasks in progress are finished. */
  readonly signals: readonly AbortSignal[];
  /** @returns false if the task was left unfinished because the signal aborted or its partition went to another consumer */
  readonly process: (task: Task, signal: AbortSignal, pause: Pause) => Promise<boolean>;
}

/**
 * Implements `Consumer.run` with concurrency or retries. Each record or batch is a task, and tasks of different lanes run at the same time.
 * A partition counts as processed up to its first unfinished record.
 */
export class ParallelRun {
  readonly #options: ParallelRunOptions;
  readonly #ending = new AbortController();
  readonly #lanes = new Map<string, Lane>();
  /** The lanes with a task that could run now; they take turns. */
  readonly #ready = new Set<Lane>();
  /** The tasks of each partition in the order of their offsets, from the first unfinished one on. */
  readonly #unfinished = new Map<Partition, Fifo<Task>>();
  /** Partitions with a task that was left unfinished. Their later records are left to the application's next `for await` loop or `run`. */
  readonly #givenUp = new Set<Partition>();
  /** The tasks that have started and not ended, and those of them that take a slot because they do not pause. */
  #running = 0;
  #busy = 0;
  /** The tasks whose pause is over, which get the next free slots. */
  readonly #resuming = new Fifo<() => void>();
  /** Set when a batch has ended early, so that there are records to take even after the last one. */
  #hasRewound = false;
  #failure: { readonly error: unknown } | null = null;
  #wake: () => void = () => {};

  constructor(options: ParallelRunOptions) {
    this.#options = options;
  }

  /** Resolves at the end of the records, or after a signal has aborted.
   * @throws the error of the first task that failed, after the others in progress have finished */
  async run(): Promise<void> {
    const { source, signals } = this.#options;
    const stopListening = signals.map((signal) => onAbort(signal, () => this.#end()));
    if (signals.some(({ aborted }) => aborted)) this.#end();
    source.partitions.onChange = () => this.#partitionsChanged();
    const hasMore = (): boolean => this.#hasRewound && !this.#ending.signal.aborted;
    do {
      this.#hasRewound = false;
      await this.#takeRecords().catch((error: unknown) => this.#fail(error));
      await this.#waitUntil(() => hasMore() || (this.#running === 0 && (this.#failure !== null || this.#lanes.size === 0)));
    } while (hasMore());
    source.partitions.onChange = () => {};
    for (const stop of stopListening) stop();
    this.#rewindUnfinished();
    if (this.#failure !== null) throw this.#failure.error;
  }

  /** The first unfinished offset of the partition, if the caller's task counts as finished. */
  offsetToCommit(partition: Partition, caller: Task | undefined): number {
    if (caller?.partition !== partition || caller.generation !== partition.generation) return partition.processed;
    let offset = partition.processed;
    for (const task of this.#unfinished.get(partition) ?? []) {
      if (task !== caller && !task.done) break;
      offset = Math.max(offset, task.nextOffset);
    }
    return partition.openBatch.redeliverFrom ?? offset;
  }

  async #takeRecords(): Promise<void> {
    const { source, settings, budget } = this.#options;
    // The records of a few partitions can fill all slots for minutes. A batch frees its slot when it ends.
    const tryEndTurn = (): boolean => settings.each === "record" && source.partitions.tryEndTurn();
    for (;;) {
      // Wait for a free slot. A free slot means that no queued task can run, so take more records.
      await this.#waitUntil(() => this.#busy < settings.concurrency || this.#ending.signal.aborted || tryEndTurn());
      if (this.#ending.signal.aborted || budget.left <= 0) return;
      const cursor = await source.next(this.#ending.signal);
      if (cursor === null) return;
      this.#take(cursor);
    }
  }

  /**
   * Turns fetched records of one partition into tasks. `cursor.index` is the first record not taken yet; the rest is given back to the
   * source for later.
   */
  #take(cursor: Cursor): void {
    const { source, settings, budget } = this.#options;
    const { partition, generation } = cursor;
    const unfinished = this.#unfinishedOf(partition, generation);
    // Records that were processed ahead of the first unfinished one are redelivered after a crash. The lookahead limits their number.
    const perTake = settings.each === "record" ? MAX_RECORD_TASKS : (settings.batch?.records ?? Number.POSITIVE_INFINITY);
    const maxRecords = settings.order === "key" ? this.#lookahead - unfinished.length : perTake;
    for (const task of tasksOf(cursor, settings, Math.min(budget.left, maxRecords))) {
      budget.left -= task.records.length;
      cursor.index += task.records.length;
      unfinished.push(task);
      const lane = this.#lanes.get(task.lane) ?? { key: task.lane, waiting: new Fifo<Task>(), running: false };
      this.#lanes.set(lane.key, lane);
      lane.waiting.push(task);
      if (!lane.running) this.#ready.add(lane);
    }
    // A partition that is held back delivers no more records until `#finished` has made room in its lookahead.
    partition.heldBack = unfinished.length >= this.#lookahead;
    source.partitions.giveBack(cursor);
    this.#startTasks();
  }

  /** Returns the unfinished tasks of the partition. Tasks of an older generation, that is from before a seek, are dropped. */
  #unfinishedOf(partition: Partition, generation: number): Fifo<Task> {
    const existing = this.#unfinished.get(partition);
    if (existing?.first?.generation === generation) return existing;
    if (existing !== undefined) this.#forget(partition, existing);
    const tasks = new Fifo<Task>();
    this.#unfinished.set(partition, tasks);
    return tasks;
  }

  /** No more records of a partition are taken while it has this many tasks in `#unfinished`. */
  get #lookahead(): number {
    const { order, concurrency } = this.#options.settings;
    return order === "key" ? Math.max(MIN_KEY_LOOKAHEAD, 10 * concurrency) : 1;
  }

  #startTasks(): void {
    for (const lane of this.#ready) {
      if (this.#busy >= this.#options.settings.concurrency) return;
      while (lane.waiting.first !== undefined && this.#isObsolete(lane.waiting.first)) lane.waiting.shift();
      const task = lane.waiting.first;
      if (task?.partition.paused) continue;
      this.#ready.delete(lane);
      if (task === undefined) this.#lanes.delete(lane.key);
      else void this.#process(lane, task);
    }
  }

  /** Whether a waiting task is dropped instead of started. */
  #isObsolete({ partition, generation, records }: Task): boolean {
    if (this.#failure !== null || generation !== partition.generation || this.#givenUp.has(partition)) return true;
    // When the run ends or the partition is revoked (`suspended`), drop the waiting tasks, but still run those before a record that has
    // started. Otherwise the committed offset would stay behind that record, and it would be redelivered. A paused partition cannot run
    // tasks, so it drops them all.
    const isEnding = this.#ending.signal.aborted || partition.suspended;
    return isEnding && (partition.paused || records[0].offset >= partition.position);
  }

  /** Called when partitions were resumed, or went to another consumer. */
  #partitionsChanged(): void {
    for (const [partition, tasks] of this.#unfinished) if (tasks.first?.generation !== partition.generation) this.#forget(partition, tasks);
    this.#startTasks();
    this.#wake();
  }

  async #process(lane: Lane, task: Task): Promise<void> {
    const { partition, nextOffset } = task;
    lane.waiting.shift();
    lane.running = true;
    this.#running++;
    this.#busy++;
    partition.processing.began();
    partition.onDelivered((task.records.at(-1) ?? task.records[0]).offset, nextOffset);
    this.#noteOvertaken(partition);
    try {
      if (await this.#options.process(task, this.#ending.signal, this.#pause)) this.#finished(task);
      else if (task.generation === partition.generation) this.#givenUp.add(partition);
    } catch (error) {
      this.#fail(error);
    }
    this.#noteOvertaken(partition);
    this.#running--;
    partition.openBatch.end();
    partition.processing.ended();
    lane.running = false;
    if (lane.waiting.length > 0) this.#ready.add(lane);
    else this.#lanes.delete(lane.key);
    this.#freeSlot();
  }

  readonly #pause: Pause = async (wait) => {
    if (this.#running - this.#busy >= MAX_PAUSING || this.#holdsLargeBatches) return await wait;
    this.#freeSlot();
    const goesOn = await wait;
    if (goesOn && this.#busy >= this.#options.settings.concurrency) await new Promise<void>((resolve) => this.#resuming.push(resolve));
    else this.#busy++;
    return goesOn;
  };

  /** With the option `batch`, `MAX_PAUSING` tasks could take gigabytes. */
  get #holdsLargeBatches(): boolean {
    if (this.#options.settings.batch === null) return false;
    return [...this.#unfinished.keys()].reduce((sum, { decodedBytes }) => sum + decodedBytes, 0) > MAX_DECODED_BYTES;
  }

  #freeSlot(): void {
    const resume = this.#busy > this.#options.settings.concurrency ? undefined : this.#resuming.shift();
    if (resume === undefined) this.#busy--;
    else resume();
    this.#startTasks();
    this.#wake();
  }

  /**
   * Sets `overtaken` if the partition's first unfinished task is not obsolete, and that task or a later one has started. While the flag is
   * set, a rebalance waits before it takes the partition away.
   */
  #noteOvertaken(partition: Partition): void {
    const first = this.#unfinished.get(partition)?.first;
    partition.processing.overtaken = first !== undefined && !this.#isObsolete(first) && first.records[0].offset < partition.position;
  }

  #finished(task: Task): void {
    const { partition, generation } = task;
    task.done = true;
    const unfinished = this.#unfinished.get(partition);
    if (unfinished === undefined || generation !== partition.generation) return;
    const { redeliverFrom } = partition.openBatch;
    if (redeliverFrom !== null) {
      this.#options.budget.left += task.records.filter(({ offset }) => offset >= redeliverFrom).length;
      this.#options.source.partitions.rewind(partition, redeliverFrom);
      this.#hasRewound = true;
      return void this.#forget(partition, unfinished);
    }
    for (let first = unfinished.first; first?.done; first = unfinished.first) {
      partition.onProcessed(first.nextOffset);
      unfinished.shift();
    }
    if (unfinished.length === 0) this.#unfinished.delete(partition);
    // Refill a held-back partition only once half of its lookahead is free, because each refill costs a turn of the event loop.
    if (!partition.heldBack || unfinished.length > this.#lookahead / 2) return;
    partition.heldBack = false;
    this.#options.source.partitions.markReady(partition);
  }

  /** Rewinds each partition to its first unprocessed record, so that the application's next loop or `run` gets it again. */
  #rewindUnfinished(): void {
    const { partitions } = this.#options.source;
    for (const [partition, tasks] of this.#unfinished) {
      const first = this.#forget(partition, tasks);
      partition.heldBack = false;
      partition.processing.overtaken = false;
      if (first !== undefined && first.generation === partition.generation && !partition.suspended)
        partitions.rewind(partition, first.records[0].offset);
    }
  }

  /** Drops the tasks of a partition, and returns their unprocessed records to the budget.
   * @returns the first task that was not done */
  #forget(partition: Partition, tasks: Fifo<Task>): Task | undefined {
    this.#unfinished.delete(partition);
    const open = [...tasks].filter(({ done }) => !done);
    this.#options.budget.left += open.reduce((count, { records }) => count + records.length, 0);
    const repeats = tasks.length - open.length;
    if (repeats > 0 && partition.paused && (partition.suspended || this.#ending.signal.aborted))
      this.#options.logger.error(
        { topic: partition.topic.name, partition: partition.partition, repeats },
        `${repeats} processed records of ${partition.label} will be delivered again, because an earlier one has not run: the partition was paused or slow when the consumer handed it over`,
      );
    return open[0];
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
    this.#end();
  }

  #end(): void {
    this.#ending.abort();
    this.#startTasks();
    this.#options.source.partitions.wake();
    this.#wake();
  }

  async #waitUntil(condition: () => boolean): Promise<void> {
    while (!condition()) await new Promise<void>((resolve) => (this.#wake = resolve));
  }
}
