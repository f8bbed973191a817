import type { TopicPartitionOffset } from "@ottla/client";
import { delay } from "@ottla/host";
import { withStreamState } from "@ottla/protocol";
import type { StorePartitionWrites } from "../state/state.ts";
import type { SharedTime } from "./shared-time.ts";
import type { Delivery, Send } from "./delivery.ts";
import type { IdleTimeAdvancer } from "./idle-time.ts";
import type { Input } from "../task/input.ts";
import { type Changelog, committedPosition } from "../topics/layout.ts";
import type { BacklogWait } from "./old-records.ts";
import type { Outbox, Output } from "../task/outbox.ts";
import type { RunningTask } from "../task/running-task.ts";
import type { SavedOffsets } from "./saved-offsets.ts";
import type { Task } from "../task/task.ts";
import type { TopicCodecs } from "../program/topic-codecs.ts";
import type { ProcessParts } from "../task/process-parts.ts";
import { TransactionSize } from "./transaction-size.ts";

/**
 * How long to wait before checking again whether records have arrived for inputs that are behind: their buffer is empty, but more records
 * are to be fetched.
 */
const RECHECK_MS = 2;
/** How many calls to send output may be in flight. */
const MAX_SENDS_IN_FLIGHT = 16;
/**
 * No records are processed during a commit. So that slow commits do not take up most of the time, a transaction may go on processing
 * records for this many times as long as the last commit took, even beyond the commit interval.
 */
const WORK_PER_COMMIT = 16;
/** A transaction ends early once its state changes reach this size, because they stay in memory until its end and are then sent at once. */
const MAX_CHANGED_BYTES = 8 << 20;
/** The upper bound for the processing time that {@link WORK_PER_COMMIT} gives a transaction. */
const MAX_WORK_MS = 2_000;

export interface CommitterOptions extends Pick<ProcessParts, "clock" | "layout" | "state"> {
  /** The commit interval. */
  readonly commitMs: number;
  /** Sends and commits with the program's guarantee: exactly once (`isAtomic`) or at least once. */
  readonly delivery: Delivery;
  /** Gets a copy of each committed offset; null if the offsets of the group do not expire. */
  readonly savedOffsets: Pick<SavedOffsets, "topic" | "recordsOf"> | null;
  /** The output of the tasks that is not sent yet. */
  readonly outbox: Outbox;
  readonly codecs: Pick<TopicCodecs, "runInTransaction">;
  /** Advances the stream time of idle tasks at the pace of the clock. */
  readonly idle: IdleTimeAdvancer;
  /** While the program processes old records, makes the other inputs wait briefly for an input that has run empty. */
  readonly oldRecords: BacklogWait;
  /** Advances the stream time of tasks that read repartition topics to the time that the writers of these topics have published. */
  readonly time: Pick<SharedTime, "advance">;
  /** Moves an empty input past offsets without records, such as transaction markers. */
  skipOffsetGaps(input: Input): Promise<void>;
  /** Resumes reading partitions that were paused, if enough of their records were processed. */
  resumeReading(): void;
}

/** Changes of one store partition that were sent to its changelog. */
interface SentChanges {
  readonly change: Omit<StorePartitionWrites, "position">;
  readonly changelog: Changelog;
  /** The offset after the last change. */
  readonly end: Promise<number>;
}

type SendOutput = (topic: string, outputs: readonly Output[]) => Promise<unknown>;

interface InputOffset extends TopicPartitionOffset {
  readonly metadata: string;
  readonly input: Input;
}

/**
 * Runs the tasks of a streams program in transactions. Each transaction contains the output of the tasks, their state changes and their
 * input offsets.
 */
export class Committer {
  /** Whether the transaction in progress should end soon, because the group or the caller of `close` waits for it. */
  shouldCommitSoon = false;
  hasCommitted = false;
  /** The first fatal error. Once it is set, nothing more is committed, and the session ends with it. */
  failure: { readonly error: unknown } | null = null;
  readonly #options: CommitterOptions;
  /** The promises of the most recent sends of output, the oldest first. */
  readonly #sending: Promise<unknown>[] = [];
  /** For how long the next transaction processes records, if that is longer than the commit interval; see {@link WORK_PER_COMMIT}. */
  #workMs = 0;
  readonly #size = new TransactionSize();

  constructor(options: CommitterOptions) {
    this.#options = options;
  }

  /** Runs one transaction: processes records for the commit interval, or until none are left, and commits.
   * @param waitsForInputs whether processing pauses while an input is behind, because its unfetched records may have earlier timestamps
   * @returns the committed offsets
   * @throws ProcessError; errors of the cluster. The tasks then have uncommitted changes and cannot be used any more */
  async commit(tasks: readonly RunningTask[], waitsForInputs: boolean): Promise<readonly TopicPartitionOffset[]> {
    const { clock, delivery, state, savedOffsets } = this.#options;
    const logged: SentChanges[] = [];
    let offsets: readonly InputOffset[] = [];
    let workedUntilMs = 0;
    let sent = { changedBytes: 0, fromMs: 0 };
    await delivery.commit(async (send, sendChanges) => {
      const sendOutput: SendOutput = (topic, outputs) =>
        !delivery.isAtomic && outputs[0]?.isTransactional === true ? sendChanges(topic, outputs) : send(topic, outputs);
      const advanced = await this.#work(sendOutput, tasks, waitsForInputs);
      const fromMs = clock.monotonicMs();
      // With at-least-once delivery, wait until the output is acknowledged before sending the state changes. Those changes may mark the
      // result of a closed window as emitted, so if its send failed afterwards, the result would be lost.
      if (!delivery.isAtomic) await Promise.all(this.#sending);
      for (const { task } of tasks) logged.push(...this.#sendToChangelogs(sendChanges, task));
      // Only encoding the changes tells their size. Before that, a new store assumes 32 KiB for each value.
      sent = { changedBytes: changedBytesOf(tasks), fromMs };
      offsets = await this.#offsetsOf(tasks, advanced);
      if (this.failure !== null) throw this.failure.error;
      if (savedOffsets !== null && offsets.length > 0) sendChanges(savedOffsets.topic, savedOffsets.recordsOf(offsets)).catch(() => {}); // the commit reports the error
      workedUntilMs = clock.monotonicMs();
      return offsets.map(({ topic, partition, offset, metadata }) => ({ topic, partition, offset, metadata }));
    });
    this.#size.onCommitted({ ...sent, untilMs: clock.monotonicMs() });
    // The transaction is committed. Only now write its changes to the local stores, with the changelog offset that each store has reached.
    const writtenMs = clock.wallMs();
    await state.write(
      await Promise.all(
        logged.map(async ({ change, changelog, end }) => ({
          ...change,
          position: committedPosition(changelog, change.partition, await end, writtenMs),
        })),
      ),
    );
    for (const { task } of tasks) task.onCommitted(); // tells the task that its state changes are stored
    for (const task of tasks) task.committedCount = task.recordCount;
    for (const { input, offset } of offsets) input.committed = offset;
    this.hasCommitted = true;
    this.#workMs = Math.min(MAX_WORK_MS, WORK_PER_COMMIT * (clock.monotonicMs() - workedUntilMs));
    return offsets;
  }

  /** Processes records and sends the output.
   * @returns the tasks whose stream time has advanced */
  async #work(send: SendOutput, tasks: readonly RunningTask[], waitsForInputs: boolean): Promise<ReadonlySet<RunningTask>> {
    const { clock, commitMs } = this.#options;
    const untilMs = clock.monotonicMs() + Math.max(commitMs, this.#workMs);
    this.#size.begin();
    // `count` is 0, and the loop ends, after a round that has neither processed a record nor waited for an input that is behind.
    for (let count = 1; count > 0 && !this.shouldCommitSoon && clock.monotonicMs() < untilMs;) {
      const changedBytes = changedBytesOf(tasks);
      const sliceRecords = this.#size.sliceRecords(changedBytes);
      if (sliceRecords === 0 || changedBytes >= MAX_CHANGED_BYTES) break;
      this.#options.oldRecords.update(tasks);
      count = processInTimeOrder(tasks, sliceRecords, waitsForInputs);
      this.#size.onProcessed(count);
      for (const { task } of tasks) await task.finishCalls(); // waits for asynchronous steps
      await this.#send(send);
      this.#options.resumeReading(); // otherwise this loop could wait for records of a paused partition
      await new Promise<void>((resolve) => clock.soon(resolve));
      if (count === 0 && waitsForInputs) count = await this.#waitForInputsBehind(tasks);
    }
    const advancedIdleTasks = this.#options.idle.advance(tasks);
    this.#options.time.advance(tasks);
    const advanced = new Set(tasks.filter((task) => task.task.time.hasAdvanced || advancedIdleTasks.has(task)));
    for (const { task } of tasks) await task.runDueWork(); // such as emitting the results of windows that have closed
    await this.#send(send);
    return advanced;
  }

  /** Waits briefly for the records of inputs that are behind.
   * @returns how many inputs were behind */
  async #waitForInputsBehind(tasks: readonly RunningTask[]): Promise<number> {
    const behind = tasks.flatMap((task) => task.laggingInputs);
    for (const input of behind) await this.#options.skipOffsetGaps(input);
    if (tasks.some(({ isBehind }) => isBehind)) await delay(this.#options.clock, RECHECK_MS);
    return behind.length;
  }

  /**
   * The offsets to commit: those that have changed, and all offsets of the `advanced` tasks.
   * @param advanced the tasks whose stream time has advanced. Such a task can emit results without having read a record. Committing its
   * unchanged offsets makes the group reject the transaction if another process now owns the task's partitions
   */
  async #offsetsOf(tasks: readonly RunningTask[], advanced: ReadonlySet<RunningTask>): Promise<InputOffset[]> {
    const inputs = tasks.flatMap((running) => {
      // A sorted input can make progress while its position stays.
      const hasProcessed = running.recordCount > running.committedCount;
      const hasChanged = (input: Input): boolean => input.position !== input.committed || (hasProcessed && input.sortingMetadata !== null);
      return running.inputs.flatMap(({ input, name }) =>
        hasChanged(input) || advanced.has(running) ? { input, name, task: running.task } : [],
      );
    });
    for (const { input } of inputs) if (input.isEmpty) await this.#options.skipOffsetGaps(input);
    return inputs.map(({ input, name, task }) => {
      const owner = task.stage.stores.length > 0 ? "partition" : "application";
      const metadata = withStreamState(input.sortingMetadata ?? task.time.sources.metadataOf(name), this.#options.layout.state, owner);
      return { topic: input.topic, partition: input.partition, offset: input.position, metadata, input };
    });
  }

  /** Sends the output of the tasks. Waits if too many calls are in flight. */
  async #send(send: SendOutput): Promise<void> {
    const { outbox, codecs } = this.#options;
    if (outbox.hasUnfinished) await outbox.finish((step, topic) => codecs.runInTransaction(step, topic));
    // At-least-once output cannot be aborted, so first check that this process still owns its partitions. With exactly-once this does
    // nothing.
    if (outbox.length > 0) await this.#options.delivery.confirmMembership();
    if (this.failure !== null) throw this.failure.error;
    const [internal, external] = [new Map<string, Output[]>(), new Map<string, Output[]>()];
    for (const output of outbox.take()) {
      this.#size.onOutput(output);
      const byTopic = output.isInternal ? internal : external;
      const outputs = byTopic.get(output.topic);
      if (outputs === undefined) byTopic.set(output.topic, [output]);
      else outputs.push(output);
    }
    const sendAll = (byTopic: ReadonlyMap<string, Output[]>, isInternal: boolean): Promise<unknown>[] =>
      Array.from(byTopic, ([topic, records]) => send(this.#options.layout.fullName({ topic, isInternal }), records));
    const sent = Promise.all([...sendAll(internal, true), ...sendAll(external, false)]).then(() => {}); // drops the results, to free their memory
    sent.catch(() => {}); // the commit reports the error
    this.#sending.push(sent);
    if (this.#sending.length > MAX_SENDS_IN_FLIGHT) await this.#sending.shift();
  }

  /** Sends the changes of a task's state to the changelogs. */
  #sendToChangelogs(sendChanges: Send, task: Task): SentChanges[] {
    const { partition } = task;
    return task.changes().flatMap(({ store, writes }) => {
      const changelog = this.#options.layout.changelogs.get(store);
      if (changelog === undefined) return [];
      const sent = sendChanges(
        changelog.name,
        writes.map(({ key, value }) => ({ key, value, partition })),
      );
      const end = sent.then((sentRecords) => {
        const from = sentRecords[0]?.offset ?? -1;
        const until = (sentRecords.at(-1)?.offset ?? -1) + 1;
        // The offset of a record that was sent twice may be unknown.
        if (from >= 0) changelog.ends?.note(partition, { from, until: Math.max(from, until) });
        return until;
      });
      end.catch(() => {}); // the commit reports the error
      return [{ change: { store, partition, writes }, changelog, end }];
    });
  }
}

function changedBytesOf(tasks: readonly RunningTask[]): number {
  return tasks.reduce((sum, { task }) => sum + task.changedBytes, 0);
}

/**
 * Processes up to `maxRecords` records of all tasks in timestamp order. Partitions are fetched at different speeds. Without this order, the
 * steps after a repartition topic would have to keep the windows of the fast partitions open until the slow ones have caught up.
 * @returns how many records it has processed
 */
function processInTimeOrder(tasks: readonly RunningTask[], maxRecords: number, waitsForInputs: boolean): number {
  if (waitsForInputs && tasks.some(({ isBehind }) => isBehind)) return 0;
  const queue: QueuedTask[] = [];
  // A task with `isAhead` is paused, because it is too far ahead of the slowest task of the program.
  for (const task of tasks) if (!task.isAhead) enqueue(queue, { task, nextMs: task.nextMs });
  let count = 0;
  while (count < maxRecords) {
    const first = queue.shift();
    if (first === undefined) break;
    const { task } = first;
    // The task with the earliest record runs until its next record is later than that of the next task in the queue.
    count += task.processRecords(maxRecords - count, queue[0]?.nextMs ?? Infinity);
    if (waitsForInputs && task.isBehind) break;
    first.nextMs = task.nextMs;
    enqueue(queue, first);
  }
  return count;
}

interface QueuedTask {
  readonly task: RunningTask;
  /** The timestamp of the task's next record; Infinity if it has none. */
  nextMs: number;
}

/** Inserts a task into the queue, which is sorted by the time of each task's next record. A task without a next record is skipped. */
function enqueue(queue: QueuedTask[], queued: QueuedTask): void {
  if (queued.nextMs === Infinity) return;
  let at = queue.length;
  for (let before = queue[at - 1]; before !== undefined && before.nextMs > queued.nextMs; before = queue[at - 1]) queue[at--] = before;
  queue[at] = queued;
}
