import type { ConsumerRecord } from "@ottla/client";
import { type Clock, nodeHost } from "@ottla/host";
import { encodeField, partitionOfKey } from "@ottla/protocol";
import { type Plan, planOf, type Program, type ProgramPart } from "../program/plan.ts";
import type { Windowed } from "../record.ts";
import type { Table } from "../dsl/table.ts";
import { Outbox, type Output } from "../task/outbox.ts";
import { Task } from "../task/task.ts";
import { GlobalValues } from "../program/global-values.ts";
import { MemoryState } from "../state/memory-state.ts";

export interface MovingTasksOptions {
  readonly partitions?: number;
  /** Whether records that fail are left out. */
  readonly skipsFailed?: boolean;
  /** Draws a whole number below a bound. By default each transaction has all that waits for its task, and none is lost. */
  readonly random?: (bound: number) => number;
  /**
   * Whether transactions are all or nothing, as by default. Otherwise the results of a lost one stay, and the first changes of each of its
   * stores.
   */
  readonly isAtomic?: boolean;
  readonly clock?: Clock;
}

interface Place {
  readonly stage: Plan["stages"][number];
  readonly partition: number;
}

/**
 * Runs a program without a cluster, with several partitions and failures. Each transaction of a task processes a random number of records.
 * Between transactions, tasks move to another process, where they continue with the committed state, and some transactions are lost because
 * their process dies.
 */
export class MovingTasks {
  readonly dropped: string[] = [];
  readonly #plan: Plan;
  readonly #partitions: number;
  readonly #skipsFailed: boolean;
  readonly #random: ((bound: number) => number) | null;
  readonly #isAtomic: boolean;
  readonly #clock: Clock;
  readonly #state = new MemoryState();
  readonly #outbox = new Outbox();
  readonly #places: readonly Place[];
  readonly #tasks = new Map<Place, Task>();
  /** What waits in each partition of each topic. */
  readonly #waiting = new Map<string, ConsumerRecord[]>();
  readonly #written = new Map<string, Output[]>();

  constructor(program: Program, options: MovingTasksOptions = {}) {
    const { partitions = 1, skipsFailed = false, random, isAtomic = true, clock = nodeHost().clock } = options;
    this.#clock = clock;
    this.#plan = planOf(program);
    this.#partitions = partitions;
    this.#skipsFailed = skipsFailed;
    this.#random = random ?? null;
    this.#isAtomic = isAtomic;
    this.#places = this.#plan.stages.flatMap((stage) => Array.from({ length: partitions }, (_, partition) => ({ stage, partition })));
  }

  /** Adds a record to the topic that a stream or table reads. */
  send(to: ProgramPart, key: unknown, value: unknown, timestamp = 0): void {
    const topic = to.internals.step.reads!;
    this.#arrive(topic.name, {
      key: key === null ? null : topic.key.encode(key),
      value: value === null ? null : topic.value.encode(value),
      timestamp,
    });
  }

  /** Works until no record waits. */
  async settle(): Promise<void> {
    for (;;) {
      const places = this.#places.filter((place) => this.#inputsOf(place).length > 0);
      const place = places[this.#random?.(places.length) ?? 0];
      if (place === undefined) return;
      await this.#transaction(place);
    }
  }

  /** All keys of a table with their values, of which each can be asked for too. Of windows, those that begin between the two times. */
  async all<V, K>({ internals }: Table<V, K>, fromMs = 0, toMs = Infinity): Promise<[key: K, value: V][]> {
    const found: [K, V][] = [];
    for (const place of this.#places.filter(({ stage }) => stage.steps.includes(internals.step))) {
      const task = this.#taskOf(place);
      for await (const [key, value] of internals.scan(task, fromMs, toMs)) {
        const { key: own, start } = key as Windowed<unknown>;
        const asked = internals.windowsOf?.(task, own, start, start).map((window) => window.value) ?? [internals.lookup(task).get(key)];
        if (JSON.stringify(asked) !== JSON.stringify([value]))
          throw new Error(`asked for ${JSON.stringify(key)}: ${JSON.stringify(asked)}`);
        found.push([key, value]);
      }
    }
    return found;
  }

  /** How many entries a store has in all partitions. */
  async entryCount(store: string): Promise<number> {
    let count = 0;
    for (let partition = 0; partition < this.#partitions; partition++)
      for await (const _ of this.#state.committedEntries({ store, partition }).scan(null, null)) count++;
    return count;
  }

  /** What was written to a topic, in order, as JSON. */
  written(topic: string): [key: string, value: unknown][] {
    return (this.#written.get(topic) ?? []).map(({ key, value }) => [String(key), value === null ? null : JSON.parse(String(value))]);
  }

  async #transaction(place: Place): Promise<void> {
    const task = this.#taskOf(place);
    const taken: (readonly [input: ConsumerRecord[], record: ConsumerRecord])[] = [];
    const most = this.#random === null ? Infinity : 1 + this.#random(8);
    while (taken.length < most) {
      const inputs = this.#inputsOf(place);
      const input = inputs[this.#random?.(inputs.length) ?? 0];
      const record = input?.shift();
      if (input === undefined || record === undefined) break;
      taken.push([input, record]);
      task.process(record.topic, record);
    }
    await task.finishCalls();
    await task.runDueWork();
    const outputs = this.#outbox.take();
    const { partition } = place;
    const position = { changelog: "", offset: 0, writtenMs: 0 };
    const changes = task.changes().map((changed) => ({ ...changed, partition, position }));
    if (this.#random?.(5) === 0) {
      for (const [input, record] of taken.toReversed()) input.unshift(record);
      this.#tasks.delete(place);
      if (this.#isAtomic) return;
      for (const { writes, ...part } of changes)
        await this.#state.write([{ ...part, writes: writes.slice(0, this.#random(writes.length + 1)) }]);
      return this.#deliver(outputs);
    }
    await this.#state.write(changes);
    task.onCommitted();
    this.#deliver(outputs);
    if (this.#random?.(5) === 0) this.#tasks.delete(place);
  }

  #deliver(outputs: readonly Output[]): void {
    for (const output of outputs) {
      const { topic, isInternal, key, value, timestamp, partition } = output;
      if (isInternal) this.#arrive(topic, { key: encodeField(key), value: encodeField(value), timestamp }, partition);
      else this.#written.set(topic, [...(this.#written.get(topic) ?? []), output]);
    }
  }

  #arrive(topic: string, record: Pick<ConsumerRecord, "key" | "value" | "timestamp">, chosen?: number): void {
    const partition = chosen ?? (record.key === null ? 0 : partitionOfKey(record.key, this.#partitions));
    const id = `${topic}-${partition}`;
    const waiting = this.#waiting.get(id) ?? [];
    waiting.push({ ...record, headers: [], topic, partition, offset: 0, leaderEpoch: 0 });
    this.#waiting.set(id, waiting);
  }

  #inputsOf({ stage, partition }: Place): ConsumerRecord[][] {
    return [...stage.sourceSteps.keys()].flatMap((topic) => {
      const waiting = this.#waiting.get(`${topic}-${partition}`) ?? [];
      return waiting.length === 0 ? [] : [waiting];
    });
  }

  #taskOf(place: Place): Task {
    const known = this.#tasks.get(place);
    if (known !== undefined) return known;
    const { stage, partition } = place;
    const task = new Task({
      ...{
        stage,
        partition,
        topicNames: this.#plan.topicNames,
        clock: this.#clock,
        globals: new GlobalValues(),
        outbox: this.#outbox,
      },
      skipsFailed: this.#skipsFailed,
      committedEntries: (store) => this.#state.committedEntries({ store, partition }),
      onDropped: (why) => void this.dropped.push(why),
      onFailed: () => this.#skipsFailed,
    });
    this.#tasks.set(place, task);
    return task;
  }
}
