import { type ConsumerRecord, encoded, UnreadRecord } from "@ottla/client";
import type { Clock } from "@ottla/host";
import { withEndlessLoopCheck } from "../program/loops.ts";
import type { Plan, Stage } from "../program/plan.ts";
import type { StreamRecord } from "../program/record.ts";
import {
  type DropReason,
  upstreamSources,
  type Step,
  type StepContext,
  type Stores,
  type TopicUse,
  type StepProcessor,
} from "../program/step.ts";
import type { GlobalValues } from "../state/global-values.ts";
import { DamagedStateError } from "../state/damage.ts";
import { StepTime } from "../state/step-time.ts";
import { type CommittedEntries, Store, type StoreDefinition, type Write } from "../state/store.ts";
import { ProcessError } from "./errors.ts";
import type { Outbox } from "./outbox.ts";
import { StepCounts } from "./step-counts.ts";

export interface TaskOptions {
  readonly stage: Stage;
  readonly topicNames: Plan["topicNames"];
  readonly partition: number;
  readonly clock: Clock;
  /** The contents of the global tables. */
  readonly globals: GlobalValues;
  /** Collects the output records until the next commit. */
  readonly outbox: Outbox;
  /** Whether the program goes on after a failed record. */
  readonly skipsFailed: boolean;
  /** The internal topics that hold back stream time: a step that reads one advances to a time only when all tasks that write the topic have reached that
   * time. See `SharedTime`. None by default. */
  readonly heldTopics?: ReadonlySet<string>;
  /** Counts what each step does. */
  readonly counts?: StepCounts;
  /** Returns the committed content of the store with this name. */
  committedEntries(store: string): CommittedEntries;
  onDropped(why: DropReason): void;
  /** Called when a record has set stream time far ahead of the clock. */
  onFutureTime?(timeMs: number): void;
  /** Called when a step has failed and its changes and output are undone.
   * @param record null if the step failed while it handled the advance of stream time, such as the end of a window
   * @returns false if the program has to stop */
  onFailed(error: ProcessError, record: ConsumerRecord | null): boolean;
}

/** Stream time may be ahead of the clock by this much without a warning: clocks differ, and some records are about events later the same day. */
const MAX_AHEAD_MS = 86_400_000;

/** A downstream step to which another step forwards its records. */
interface Target {
  readonly step: Step;
  /** The step's instance in this task, which processes records; not a thread. */
  readonly worker: StepProcessor;
  /** The index of the forwarding step among this step's inputs. */
  readonly input: number;
}

/** A step that has its own stream time, such as a window step. */
interface TimedStep {
  readonly time: StepTime;
  readonly onAdvance: () => Promise<void>;
  /** Returns the earliest time of a result that the step will emit later. */
  readonly pendingMs: () => number;
  /** The subset of {@link TaskOptions.heldTopics} that holds back this step's stream time. */
  readonly heldTopics: readonly string[];
}

/** Runs the steps of one stage (sub-topology) for one partition of its topics. Their output stays in the outbox, and their changes of the state in
 * the stores, until `Committer` commits both. */
export class Task implements Stores {
  readonly stage: Stage;
  readonly partition: number;
  readonly #options: TaskOptions;
  readonly #counts: StepCounts;
  readonly #stores = new Map<StoreDefinition, Store>();
  /** The steps that read each topic, by topic name. */
  readonly #sources = new Map<string, { readonly step: Step; readonly worker: StepProcessor }[]>();
  /** The steps that have their own stream time, by the store that keeps that time. */
  readonly #times = new Map<StoreDefinition<number, string>, TimedStep>();
  /** A watermark for each of {@link TaskOptions.heldTopics}: the time up to which the topic is complete, so that no earlier record will follow. */
  readonly #completeMs = new Map<string, number>();
  #ignoresHeldTopics = false;
  /** The current run of {@link #attempt}. */
  #currentAttempt: { readonly record: ConsumerRecord | null; isUndone: boolean } | null = null;
  /** The step that has thrown the error which ends the current run. */
  #failedStep: Step | null = null;
  /** Calls of asynchronous steps that have not finished. */
  readonly #calls = new Set<Promise<void>>();
  /** Caches the last decoded record: the raw record, the topic whose codecs were used, and the result. */
  #decodedFrom: ConsumerRecord | null = null;
  #decodedAs: TopicUse | null = null;
  #decoded: StreamRecord | null = null;
  /** The error of an asynchronous step after which the program has to stop. */
  #failure: { readonly error: unknown } | null = null;

  constructor(options: TaskOptions) {
    this.#options = options;
    this.#counts = options.counts ?? new StepCounts();
    this.stage = options.stage;
    this.partition = options.partition;
    for (const topic of options.heldTopics ?? []) if (this.stage.sourceSteps.has(topic)) this.#completeMs.set(topic, 0);
    for (const definition of this.stage.stores)
      this.#stores.set(definition, new Store(definition, options.committedEntries(definition.name)));
    this.#open();
  }

  store<V, K>(definition: StoreDefinition<V, K>): Store<V, K> {
    return this.#stores.get(definition) as Store<V, K>;
  }

  /** Runs the steps for one record.
   * @throws ProcessError if it fails and the program has to stop */
  process(topic: string, record: ConsumerRecord): void {
    const sources = this.#sources.get(topic) ?? [];
    this.#attempt(sources[0]?.step ?? null, record, () => {
      // If the topic is also read as a global table, which may lag behind, the record is applied to that table first.
      this.#options.globals.applyEarly(topic, record);
      for (const { step, worker } of sources) this.#decodeAndProcess(step, worker, record);
    });
  }

  /** The time of a record, as the program defines it. */
  timeOf(topic: string, record: ConsumerRecord): number {
    for (const { step } of this.#sources.get(topic) ?? []) {
      if (step.timeOf === null || step.reads === null || isTombstone(record)) continue;
      try {
        const ms = step.timeOf(this.#decode(step.reads, record));
        if (ms >= 0) return ms; // a negative time or NaN is invalid: the record will be dropped when it is processed
      } catch {
        break; // the record will fail in the same way when it is processed
      }
    }
    return record.timestamp;
  }

  /** Runs the work that has become due because stream time has advanced, such as emitting the results of closed windows.
   * @throws ProcessError */
  async runDueWork(): Promise<void> {
    for (let isOver = false; !isOver;) {
      isOver = true;
      for (const { time, onAdvance } of this.#times.values()) {
        if (!time.storeIfAdvanced()) continue;
        if (time.now > this.#options.clock.wallMs() + MAX_AHEAD_MS) this.#options.onFutureTime?.(time.now);
        await onAdvance();
        isOver = false; // the step's output may have advanced the stream time of other steps
      }
    }
    await this.finishCalls();
  }

  /** Waits for the calls of asynchronous steps.
   * @throws ProcessError */
  async finishCalls(): Promise<void> {
    while (this.#calls.size > 0) await Promise.all(this.#calls);
    if (this.#failure !== null) throw this.#failure.error;
  }

  /** Advances the stream time of all steps to `now` without a record. */
  advanceTo(now: number): void {
    for (const { time } of this.#times.values()) time.observe(now);
  }

  /** Advances the stream time of all steps by `ms`, except for steps that have seen no record yet. */
  advanceBy(ms: number): void {
    for (const { time } of this.#times.values()) if (time.now > 0) time.observe(time.now + ms);
  }

  /** If `isOn`, stream time follows the latest record at once, instead of waiting for the tasks that write {@link TaskOptions.heldTopics}. */
  setIgnoresHeldTopics(isOn: boolean): void {
    if (isOn === this.#ignoresHeldTopics) return;
    this.#ignoresHeldTopics = isOn;
    for (const timed of this.#times.values()) this.#limitStreamTime(timed);
  }

  /** The time up to which a topic is complete; Infinity if the topic is not in {@link TaskOptions.heldTopics}. */
  completeUntilMs(topic: string): number {
    return this.#completeMs.get(topic) ?? Infinity;
  }

  /** Called when one of {@link TaskOptions.heldTopics} is known to be complete up to the time `ms`.
   * @param isDone whether the tasks that write the topic have nothing more to write at present. Stream time then advances at least to the latest record */
  markCompleteUntil(topic: string, ms: number, isDone = false): void {
    const readers = [...this.#times.values()].filter(({ heldTopics }) => heldTopics.includes(topic));
    const untilMs = isDone ? Math.max(ms, ...readers.map(({ time }) => time.latest)) : ms;
    if (untilMs <= this.completeUntilMs(topic)) return;
    this.#completeMs.set(topic, untilMs);
    for (const timed of readers) this.#limitStreamTime(timed);
  }

  /** Whether the stream time of any step is held back: the step has seen later records, but other processes may still write earlier ones. */
  get waitsForOthers(): boolean {
    for (const { time } of this.#times.values()) if (time.latest > time.now) return true;
    return false;
  }

  /** Whether stream time has advanced, so that {@link runDueWork} may have something to do. */
  get hasTimeAdvanced(): boolean {
    for (const { time } of this.#times.values()) if (time.hasAdvanced) return true;
    return false;
  }

  /** The earliest time of a result that a step will emit later, such as that of an open window; Infinity if there is none. */
  get pendingMs(): number {
    return Math.min(...Array.from(this.#times.values(), ({ time, pendingMs }) => (time.isSettled ? Infinity : pendingMs())));
  }

  /** The uncommitted changes of the stores. */
  changes(): { readonly store: string; readonly writes: readonly Write[] }[] {
    return [...this.#stores]
      .filter(([, store]) => store.changedCount > 0)
      .map(([{ name }, store]) => ({ store: name, writes: store.changes() }));
  }

  /** The approximate size of {@link changes}. */
  get changedBytes(): number {
    let bytes = 0;
    for (const store of this.#stores.values()) bytes += store.changedBytes;
    return bytes;
  }

  /** Called once the changes are committed and part of the committed entries. */
  onCommitted(): void {
    for (const store of this.#stores.values()) store.onCommitted();
  }

  #open(): void {
    // Steps are opened from upstream to downstream. So a step gets its list of targets while the list is empty, and its downstream steps are added later.
    const targets = new Map<Step, Target[]>(this.stage.steps.map((step) => [step, []]));
    for (const step of this.stage.steps) {
      const opened = step.open(this.#contextFor(step, targets.get(step) ?? []));
      const convertingLoops = this.stage.convertingLoops.get(step);
      // Converting loops lead from a topic back to the same topic through steps that only convert records. A record might circle there forever.
      const worker = convertingLoops === undefined ? opened : withEndlessLoopCheck(convertingLoops, opened);
      for (const [input, from] of step.inputs.entries()) targets.get(from)?.push({ step, worker, input });
      for (const [topic, readers] of this.stage.sourceSteps)
        if (readers.includes(step)) {
          const others = this.#sources.get(topic) ?? [];
          // If a topic is read as a stream and as a table, the table comes first, so that a join finds the record's own value in it.
          this.#sources.set(topic, step.table === null ? [...others, { step, worker }] : [{ step, worker }, ...others]);
        }
    }
  }

  #contextFor(step: Step, targets: readonly Target[]): StepContext {
    const currentRecord = (): ConsumerRecord | null => this.#currentAttempt?.record ?? null;
    const count = this.#counts.of(step);
    return {
      get source() {
        return currentRecord();
      },
      partition: this.partition,
      clock: this.#options.clock,
      globals: this.#options.globals,
      // Whether the step must leave a stored value intact when it computes the new one. The former value is needed to undo a failed record that is skipped.
      // A downstream step may need it too, unless that step writes to a topic, which gets only the new value.
      keepsFormer: this.#options.skipsFailed || this.stage.steps.some((next) => next.writes === null && next.inputs.includes(step)),
      forward: (record) => {
        count.records++;
        for (const target of targets)
          try {
            target.worker.take(record, target.input);
          } catch (error) {
            this.#failedStep ??= target.step;
            throw error;
          }
      },
      send: (topic, record, partition) => {
        // Only a sink counts what it sends. A window step sends its late records, but counts only the results that it forwards.
        if (targets.length === 0) count.records++;
        this.#send(topic, record, partition);
      },
      store: (definition) => this.store(definition),
      dropped: (why) => this.#drop(step, why),
      // Gives the step its own stream time, which is kept in the store `definition`.
      openTime: (definition, onAdvance, { pendingMs = () => Infinity, settledMs, waitsForAll = false } = {}) => {
        // The step's time depends on the topics whose records reach it, or, with `waitsForAll`, on all topics of the stage.
        const topics = (waitsForAll ? this.stage.steps : upstreamSources(step)).map(({ reads }) =>
          reads === null ? "" : this.#nameOf(reads),
        );
        const heldTopics = topics.filter((topic) => this.#completeMs.has(topic));
        // If all of them are held topics, the time can advance without records, as their writers advance. That never applies with `waitsForAll`: `topics`
        // then has "" for each step that reads no topic.
        const readsOnlyHeldTopics = heldTopics.length === topics.length;
        const time = new StepTime(this.store(definition), settledMs, readsOnlyHeldTopics);
        const timed = { time, onAdvance, pendingMs, heldTopics };
        this.#limitStreamTime(timed);
        this.#times.set(definition, timed);
        return time;
      },
      otherTimes: (definitions) =>
        Array.from(definitions, (definition) => this.#times.get(definition)?.time).filter((time) => time !== undefined),
      attempt: (run, record = null) => this.#attempt(step, record, run),
      later: (call, then) => this.#later(step, call, then),
    };
  }

  #decodeAndProcess(step: Step, worker: StepProcessor, record: ConsumerRecord): void {
    const { reads, timeOf } = step;
    if (reads === null) return;
    const decoded = this.#decode(reads, record);
    const timestamp = timeOf === null || isTombstone(record) ? record.timestamp : Math.floor(timeOf(decoded));
    if (timestamp >= 0) worker.take({ key: decoded.key, value: decoded.value, timestamp, headers: decoded.headers }, 0);
    else this.#drop(step, "no time");
  }

  /** Decodes a record. The latest result is kept, because {@link timeOf} needs the record before {@link process} does. */
  #decode(topic: TopicUse, record: ConsumerRecord): StreamRecord {
    if (this.#decoded !== null && this.#decodedFrom === record && this.#decodedAs === topic) return this.#decoded;
    const { timestamp, headers } = record;
    // An `UnreadRecord` decodes its key and value straight from the bytes of its batch.
    const isUnread = record instanceof UnreadRecord;
    const decoded = {
      key: isUnread ? record.decodeKey(topic.key) : record.key && topic.key.decode(record.key),
      value: isUnread ? record.decodeValue(topic.value) : record.value && topic.value.decode(record.value),
      timestamp,
      headers,
    };
    this.#decodedFrom = record;
    this.#decodedAs = topic;
    this.#decoded = decoded;
    return decoded;
  }

  #send(topic: TopicUse, { key, value, timestamp, headers }: StreamRecord, partition?: number): void {
    const output = {
      topic: this.#nameOf(topic),
      isInternal: topic.isInternal,
      key: key === null ? null : encoded(topic.key, key),
      value: value === null ? null : encoded(topic.value, value),
      timestamp,
    };
    if (headers.length === 0 && partition === undefined) return this.#options.outbox.add(output);
    const headerPairs = headers.map((header) => [header.key, header.value] as const);
    this.#options.outbox.add(
      partition === undefined ? { ...output, headers: headerPairs } : { ...output, headers: headerPairs, partition },
    );
  }

  /** Limits the stream time of a step to the time up to which all its held topics are complete. */
  #limitStreamTime({ time, heldTopics }: TimedStep): void {
    time.holdAt(this.#ignoresHeldTopics ? Infinity : Math.min(...heldTopics.map((topic) => this.completeUntilMs(topic))));
  }

  #nameOf(topic: TopicUse): string {
    return this.#options.topicNames.get(topic) ?? topic.name;
  }

  #drop(step: Step, why: DropReason): void {
    this.#counts.drop(step, why);
    this.#options.onDropped(why);
  }

  /** Runs steps, for a record or because stream time has advanced. If one of them fails, all changes and output of this run are undone.
   * @param first the step that runs first */
  #attempt(first: Step | null, record: ConsumerRecord | null, run: () => void): void {
    for (const store of this.#stores.values()) store.setSavepoint();
    const { outbox } = this.#options;
    const lengthBefore = outbox.length;
    const attempt = { record, isUndone: false };
    this.#currentAttempt = attempt;
    this.#failedStep = null;
    try {
      run();
    } catch (cause) {
      attempt.isUndone = true;
      for (const store of this.#stores.values()) store.rollBack();
      outbox.truncate(lengthBefore);
      this.#fail(this.#failedStep ?? first, cause, record);
    } finally {
      this.#currentAttempt = null;
    }
  }

  /** Resumes processing of the current record with `then` once an asynchronous call has resolved, unless the run that made the call was undone. An error
   * that stops the program is kept for {@link finishCalls} to throw. */
  #later<T>(step: Step, call: Promise<T>, then: (result: T) => void): Promise<void> {
    const caller = this.#currentAttempt;
    const record = caller?.record ?? null;
    const done = call
      .then(
        (result) => {
          if (caller?.isUndone !== true) this.#attempt(step, record, () => then(result));
        },
        (cause: unknown) => {
          if (caller?.isUndone !== true) this.#fail(step, cause, record);
        },
      )
      .catch((error: unknown) => void (this.#failure ??= { error }))
      .finally(() => this.#calls.delete(done));
    this.#calls.add(done);
    return done;
  }

  #fail(step: Step | null, cause: unknown, record: ConsumerRecord | null): void {
    if (cause instanceof DamagedStateError) throw cause; // not the fault of the record: it is processed again after the state is restored
    const error = new ProcessError(record, cause);
    if (!this.#options.onFailed(error, record))
      throw new ProcessError(record, cause, ". To continue past such failures, run the program with the option onError");
    if (step !== null) this.#counts.drop(step, "failed");
    this.#options.onDropped("failed");
  }
}

function isTombstone(record: ConsumerRecord): boolean {
  return record instanceof UnreadRecord ? record.isTombstone : record.value === null;
}
