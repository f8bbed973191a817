import type { Codec, ConsumerRecord } from "@ottla/client";
import type { Clock } from "@ottla/host";
import { tombstoneError } from "@ottla/client/internal";
import type { Store, StoreDefinition } from "../state/store.ts";
import type { StepTime } from "../state/step-time.ts";
import type { GlobalValues } from "./global-values.ts";
import type { GlobalTable } from "./global-table.ts";
import { type StreamRecord, withValue } from "../record.ts";
import type { Table } from "../dsl/table.ts";

/** A topic that a program reads or writes. */
export interface TopicUse {
  readonly name: string;
  readonly key: Codec<unknown>;
  readonly value: Codec<unknown>;
  readonly tombstones?: boolean;
  /** Whether the program creates the topic itself, to repartition records by key. Its full name begins with the program's id. */
  readonly isInternal: boolean;
  /** For an internal topic that repartitions a table: the name of the table's topic. */
  readonly copyOf?: string;
  /** Whether an internal topic is written in the transaction of the state, even with the guarantee `at-least-once`. */
  readonly isTransactional?: boolean;
}

/** Why a record was dropped. A `partly late` record is missing in some of its overlapping windows, and counts in the others. */
export type DropReason = "late" | "partly late" | "no key" | "no value" | "no time" | "failed";

/** Access to the stores of one task. */
export interface Stores {
  store<V, K>(definition: StoreDefinition<V, K>): Store<V, K>;
}

/**
 * How the results of a step depend on stream time. A step that `holds results` emits some only once its time has advanced, as a window with
 * `emit: "on-close"` does. For one that `rejects late records`, time decides only which records count.
 */
export type TimeUse = "unused" | "rejects late records" | "holds results";

export interface StepTimeOptions {
  /** The name of the step's state, for the status. */
  readonly name?: string;
  /** By how much a record's timestamp can be behind stream time without any effect on the results. */
  readonly graceMs?: number;
  /**
   * The earliest timestamp of a result that the step could emit from now on because time advances, such as the end of the first open
   * window. It must not depend on the records so far: one that is out of order may yet open that window.
   */
  pendingMs?(): number;
  /** Looks up the stream time at which the step emits the first result that it holds; Infinity if it holds none. */
  nextDueMs?(): Promise<number>;
  /**
   * Given the latest timestamp of any record so far, returns the stream time by which the step will have emitted all its results, for
   * example because the last window has closed. By default `latestMs`.
   */
  settledMs?(latestMs: number): number;
  /** Whether stream time waits for all topics that the task reads, and not only for those whose records reach the step. */
  readonly waitsForAll?: boolean;
}

/** The services that a task offers to a running step. A task runs a group of connected steps for one partition. */
export interface StepContext extends Stores {
  /** The partition number that the task reads of each of its topics. */
  readonly partition: number;
  /** The contents of the program's global tables. */
  readonly globals: GlobalValues;
  /** Real time, for example for timeouts. */
  readonly clock: Clock;
  /**
   * If true, the step must pass a user's function a copy of a stored value, because the function may modify its argument and the former
   * value is still needed: by later steps, or to undo a failed record.
   */
  readonly keepsFormer: boolean;
  /** Passes a record to the next steps, with the source time of the record that is being processed. */
  forward(record: StreamRecord): void;
  /** Passes a record to the next steps with another source time. */
  forwardAt(record: StreamRecord, sourceMs: number): void;
  /** Passes a table's record that has changed nothing to those of the next steps that have {@link StepProcessor.takeUnchanged}. */
  forwardUnchanged(record: StreamRecord): void;
  /** Writes a record to a topic.
   * @param partition by default the partition of the record's key */
  send(topic: TopicUse, record: StreamRecord, partition?: number): void;
  /** Counts a record that the step has dropped. */
  dropped(why: DropReason): void;
  /** Opens the stream time of this step: its event-time clock, which advances with the timestamps of records.
   * @param definition the store in which the stream time is kept
   * @param onAdvance called between records whenever the stream time has advanced */
  openTime(definition: StoreDefinition<number, string>, onAdvance: () => Promise<void>, options?: StepTimeOptions): StepTime;
  /** The stream times of other steps of the task. Available once all steps are open. */
  otherTimes(definitions: Iterable<StoreDefinition<number, string>>): readonly StepTime[];
  /** The record that the task is processing; null while results are emitted because time has advanced. */
  readonly source: ConsumerRecord | null;
  /**
   * Runs work that is not that of the current input record, for example to emit the result of a closed window. If a step fails, the state
   * changes and output of this run are undone. The record that is being processed, if any, is not affected.
   * @param record the record to report as failed, if the function processes a record that was stored earlier
   */
  attempt(run: () => void, record?: ConsumerRecord | null): void;
  /**
   * Continues to process the current record asynchronously: runs `then` with the result of `call`. The next commit waits until `then` has
   * run.
   * @returns a promise that resolves once `then` has run, or the record has failed
   */
  later<T>(call: Promise<T>, then: (result: T) => void): Promise<void>;
}

/** The running instance of a step in one task. */
export interface StepProcessor {
  /** Processes one record.
   * @param input which of the step's inputs the record comes from */
  take(record: StreamRecord, input: number): void;
  /** Gets the deletions of keys that the input table does not have, which other steps never see. */
  takeUnchanged?(record: StreamRecord): void;
}

export interface StepOptions {
  /** The kind of the step in one word, such as `filter`. */
  readonly kind: string;
  readonly inputs?: readonly Step[];
  /** The inputs whose records the step turns into output, as opposed to tables in which it only looks up values. All by default. */
  readonly recordInputs?: readonly Step[];
  /**
   * The record inputs whose partitions advance the time of later steps even if their records give no output. The others only hold that
   * time back while they have unread records. All by default.
   */
  readonly leadingInputs?: readonly Step[];
  /** `unused` by default. */
  readonly time?: TimeUse;
  /** The topic that a source reads; missing for other steps. */
  readonly reads?: TopicUse;
  /** Extracts the event time of a record of the topic `reads`. By default the record's timestamp is used. */
  readonly timeOf?: ((record: StreamRecord) => number) | undefined;
  /** Whether the existing records of the topic `reads` are processed before the task's other inputs, regardless of timestamps. */
  readonly isReadFirst?: boolean;
  /** The topic that a sink writes; missing for other steps. */
  readonly writes?: TopicUse;
  readonly stores?: readonly StoreDefinition[];
  /** The global table in which the step looks up values. */
  readonly looksIn?: GlobalTable<unknown, unknown>;
  /** For a join with a table: an internal topic in which the records of the first input can wait; see {@link Step.insertQueue}. */
  readonly queue?: TopicUse;
  /** The step that writes the internal topic that this step reads. */
  readonly after?: Step;
  /**
   * What the step does to a record, for detecting records that loop through topics forever. Only stateless steps with exactly one output
   * for each record have this function.
   */
  readonly convert?: ((record: StreamRecord) => StreamRecord) | undefined;
  /** Creates the running instance of the step for one task. */
  open(context: StepContext): StepProcessor;
}

/** The {@link StepOptions.convert} of steps that pass records on. */
export const unchanged = (record: StreamRecord): StreamRecord => record;

let stepCount = 0;

/**
 * One step of a stream processing program, like a processor node of a Kafka Streams topology. It links to the steps that it reads from, and
 * to those that write its output to topics.
 */
export class Step {
  /** A serial number. A step has a higher one than its inputs. */
  order = stepCount++;
  readonly kind: string;
  inputs: readonly Step[];
  recordInputs: readonly Step[];
  leadingInputs: readonly Step[];
  readonly time: TimeUse;
  readonly reads: TopicUse | null;
  readonly isReadFirst: boolean;
  readonly timeOf: ((record: StreamRecord) => number) | null;
  readonly writes: TopicUse | null;
  readonly stores: readonly StoreDefinition[];
  readonly looksIn: GlobalTable<unknown, unknown> | null;
  readonly convert: ((record: StreamRecord) => StreamRecord) | null;
  readonly open: (context: StepContext) => StepProcessor;
  /** The sink steps that write this step's records to topics. */
  readonly outputs: Step[] = [];
  /** The step at the other end of the internal topic that this step writes or reads; null for other steps. */
  topicPeer: Step | null = null;
  /** The table whose changes this step emits; null for streams. */
  table: Table<unknown, unknown> | null = null;
  /** The topic that {@link insertQueue} uses; null if the step has none, or uses it already. */
  queue: TopicUse | null;

  constructor(options: StepOptions) {
    const { kind, inputs = [], reads, timeOf, isReadFirst = false, writes, stores = [], looksIn, after, convert, open } = options;
    this.kind = kind;
    this.inputs = inputs;
    this.recordInputs = options.recordInputs ?? inputs;
    this.leadingInputs = options.leadingInputs ?? this.recordInputs;
    this.time = options.time ?? "unused";
    this.reads = reads ?? null;
    this.timeOf = timeOf ?? null;
    this.isReadFirst = isReadFirst;
    this.writes = writes ?? null;
    this.stores = stores;
    this.looksIn = looksIn ?? null;
    this.convert = convert ?? null;
    this.open = open;
    this.queue = options.queue ?? null;
    if (writes !== undefined) for (const input of inputs) input.outputs.push(this);
    if (after === undefined) return;
    this.topicPeer = after;
    after.topicPeer = this;
  }

  /**
   * Passes the records of the first input through {@link queue}, each in its own partition. A join needs that if its table can only be
   * computed after those records have been read, which only the whole program shows.
   */
  insertQueue(): void {
    const [input, ...tables] = this.inputs as [Step, ...Step[]];
    const topic = this.queue as TopicUse;
    const writer = new Step({
      kind: "to",
      inputs: [input],
      writes: topic,
      convert: unchanged,
      open: ({ send, partition }) => ({ take: (record) => send(topic, record, partition) }),
    });
    const reader = new Step({ kind: "from", reads: topic, after: writer, convert: unchanged, open: ({ forward }) => ({ take: forward }) });
    [writer.order, reader.order] = [this.order - 0.5, this.order - 0.25];
    // As an input, the original stream stays in this step's stage, so that the queue has as many partitions as the stream.
    this.inputs = [reader, ...tables, input];
    this.recordInputs = this.leadingInputs = [reader];
    this.queue = null;
  }
}

/** Writes the records of a step to a topic. Calling it again for the same topic has no effect, unless the topic is internal.
 * @param valueOf converts the record's value before it is written */
export function writeTo(input: Step, writes: TopicUse, valueOf?: (value: unknown) => unknown): Step {
  const existing = input.outputs.find((output) => output.writes?.name === writes.name && !writes.isInternal);
  if (existing !== undefined) return existing;
  return new Step({
    kind: "to",
    inputs: [input],
    writes,
    convert: unchanged,
    open: ({ send }) => ({
      take(record) {
        const written = valueOf === undefined ? record : withValue(record, valueOf(record.value));
        if (written.value === null && writes.tombstones === false) throw tombstoneError(writes.name);
        send(writes, written);
      },
    }),
  });
}

/** The topics whose records reach a step without going through another topic. */
export function upstreamTopics(step: Step): ReadonlySet<string> {
  return new Set(upstreamSources(step).flatMap(({ reads }) => (reads === null ? [] : [reads.name])));
}

/** The steps that read the topics from which records reach a step without going through another topic. */
function upstreamSources(step: Step): readonly Step[] {
  const found = new Set([step]);
  for (const { inputs } of found) for (const input of inputs) found.add(input);
  return [...found].filter(({ reads }) => reads !== null);
}

/**
 * The names of the stores from which the output of `step` is derived: its own, or else those of the nearest stateful step on each path
 * upstream. A path continues through an internal topic, from the step that reads it to the step that writes it.
 */
export function upstreamStores(step: Step): readonly string[] {
  const found = new Set([step]);
  for (const { inputs, reads, topicPeer, stores } of found) {
    if (stores.length > 0) continue;
    for (const input of inputs) found.add(input);
    if (reads !== null && topicPeer !== null) found.add(topicPeer);
  }
  return [...found].flatMap(({ stores }) => stores.map(({ name }) => name));
}
