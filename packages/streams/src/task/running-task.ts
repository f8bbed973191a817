import type { ConsumerRecord } from "@ottla/client";
import type { InputOrder } from "../program/input-order.ts";
import type { Input } from "./input.ts";
import type { Task } from "./task.ts";

export interface TaskInput {
  readonly input: Input;
  /** The topic's name. For an internal topic, the prefix with the program's id is left out. */
  readonly name: string;
  /** Whether its records are processed before those of the task's other inputs, whatever their timestamps. */
  readonly isReadFirst: boolean;
  /** Whether the topic is one that the program created to repartition records. */
  readonly isInternal: boolean;
}

/** A task with the buffers of its input partitions. Feeds the task their records in timestamp order. */
export class RunningTask {
  readonly task: Task;
  readonly inputs: readonly TaskInput[];
  /** How many records the task has processed. */
  recordCount = 0;
  /** How many of them are committed. */
  committedCount = 0;
  /** Whether the task is paused, because it is too far ahead of the slowest task of the program. */
  isAhead = false;
  readonly #heads: readonly Head[];

  constructor(task: Task, inputs: readonly TaskInput[]) {
    this.task = task;
    this.inputs = inputs;
    // Of records with the same time, that of the first input is processed first. So tables are sorted before the inputs that look them up.
    this.#heads = inputs
      .map((input) => new Head(task, input))
      .sort((one, other) => one.order.tableTopics.length - other.order.tableTopics.length);
  }

  /** The inputs whose next record waits until `TableWaits` admits it. */
  get waitingInputs(): readonly TaskInput[] {
    return this.#heads.flatMap((head) => (head.isWaiting ? head.from : []));
  }

  /** The inputs that are behind: their buffer is empty, but more records are expected; see {@link Input.isBehind}. */
  get laggingInputs(): readonly Input[] {
    return this.inputs.flatMap(({ input }) => (input.isBehind ? [input] : []));
  }

  get isBehind(): boolean {
    return this.inputs.some(({ input }) => input.isBehind);
  }

  /**
   * The time of the record that {@link processRecords} would process next. Infinity if there is none, or if an earlier one may still
   * arrive; -Infinity if its input is read first.
   */
  get nextMs(): number {
    return this.#next()?.ms ?? Infinity;
  }

  /**
   * The earliest time among the next records of the inputs, even while the task waits for an input that is behind; Infinity if there is no
   * such record. Inputs that are read first do not count.
   */
  get earliestBufferedMs(): number {
    return Math.min(...this.#heads.map((head) => (head.from.isReadFirst || head.from.input.isEmpty ? Infinity : head.ms)));
  }

  /** Whether the task has processed nothing since it had this {@link recordCount}, and has no records ready or still to fetch. */
  isIdleSince({ recordCount }: { readonly recordCount: number }): boolean {
    return this.nextMs === Infinity && !this.isBehind && this.waitingInputs.length === 0 && this.recordCount === recordCount;
  }

  /** Processes up to `maxRecords` records with times up to `untilMs`, the earliest first.
   * @returns how many it has processed
   * @throws ProcessError */
  processRecords(maxRecords: number, untilMs: number): number {
    let count = 0;
    for (; count < maxRecords; count++) {
      const next = this.#next();
      if (next === undefined || next.ms > untilMs) break;
      next.process();
    }
    this.recordCount += count;
    return count;
  }

  /**
   * Chooses the input with the next record to process. A task with several inputs waits while one of them is behind, because that input's
   * next record may be the earliest.
   */
  #next(): Head | undefined {
    const heads = this.#heads;
    for (const head of heads) {
      const { input, isReadFirst } = head.from;
      if (heads.length > 1 && input.isBehind) return undefined;
      if (isReadFirst && !input.isEmpty && head.order.wait === null && head.order.tableTopics.length === 0) return head;
    }
    const next = earliestOf(heads);
    if (next === undefined || !next.isWaiting) return next;
    // The wait may be for other inputs of this task, and would never end if they stood still too.
    const unblocking = heads.flatMap((head) => {
      const { from, order } = head;
      if (!order.isUpstream || from.input.isEmpty) return [];
      return earliestOf(heads.filter((other) => other === head || order.follows.includes(other.from.name))) ?? [];
    });
    return earliestOf(unblocking.filter(({ isWaiting }) => !isWaiting));
  }
}

function earliestOf(heads: readonly Head[]): Head | undefined {
  let next: Head | undefined;
  for (const head of heads) if (!head.from.input.isEmpty && (next === undefined || head.ms < next.ms)) next = head;
  return next;
}

/** The next record of one input, and its event time. */
class Head {
  readonly from: TaskInput;
  readonly order: InputOrder;
  readonly #task: Task;
  /** Caches the time of the next record, so that it is extracted only once. */
  #cachedRecord: ConsumerRecord | null = null;
  #cachedMs = -Infinity;

  constructor(task: Task, from: TaskInput) {
    this.#task = task;
    this.from = from;
    this.order = task.stage.inputOrders.get(from.name) as InputOrder;
  }

  get isWaiting(): boolean {
    const { input } = this.from;
    return this.order.wait !== null && (input.peek()?.offset ?? -1) >= input.admittedUntil;
  }

  /**
   * The time of the next record; -Infinity if there is none. An input that is read first always has -Infinity, so that no time limit holds
   * it back.
   */
  get ms(): number {
    return this.from.isReadFirst || this.from.input.isEmpty ? -Infinity : this.#nextMs();
  }

  process(): void {
    const { input, name } = this.from;
    const record = input.peek();
    if (record === null) return;
    this.#task.process(name, record);
    input.shift();
  }

  #nextMs(): number {
    const { input, name } = this.from;
    const record = input.peek();
    if (record !== null && record !== this.#cachedRecord) {
      this.#cachedRecord = record;
      this.#cachedMs = this.#task.timeOf(name, record);
    }
    return this.#cachedMs;
  }
}
