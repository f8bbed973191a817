import { type Codec, type ConsumerRecord, OptionError } from "@ottla/client";
import type { Clock } from "@ottla/host";
import { encoded, tombstoneError, UnreadRecord } from "@ottla/client/internal";
import { sourceKeyCodec } from "../program/key-codecs.ts";
import { withEndlessLoopCheck } from "../program/loops.ts";
import { checkNoCollection } from "../program/instances.ts";
import type { Plan, Stage } from "../program/plan.ts";
import type { StreamRecord } from "../record.ts";
import type { DropReason, Step, StepContext, Stores, TopicUse, StepProcessor } from "../program/step.ts";
import type { GlobalValues } from "../program/global-values.ts";
import { DamagedStateError } from "../state/damage.ts";
import { type CurrentRecord, isImpossibleTime } from "../state/step-time.ts";
import { type CommittedEntries, Store, type StoreDefinition, type ValueSizes, type Write } from "../state/store.ts";
import { carriedSourceTime, withoutSourceTime, withSourceTime } from "./source-times.ts";
import { TaskTime } from "./task-time.ts";
import { boundOutput } from "./bound-output.ts";
import { ProcessError } from "../errors.ts";
import type { Outbox, Output } from "./outbox.ts";
import type { RecordSpans } from "./record-spans.ts";
import { StepCounts } from "./step-counts.ts";
import { type BoundCodecs, type TopicCodecs, withoutSchemaIds } from "../program/topic-codecs.ts";

export interface TaskOptions {
  readonly stage: Stage;
  readonly topicNames: Plan["topicNames"];
  readonly partition: number;
  readonly clock: Clock;
  /** The contents of the global tables. */
  readonly globals: GlobalValues;
  /** Without them, external topics are read and written with the plain `encode` and `decode` of their codecs. */
  readonly codecs?: Pick<TopicCodecs, "of">;
  /** Collects the output records until the next commit. */
  readonly outbox: Outbox;
  /** Whether the program goes on after a failed record. */
  readonly skipsFailed: boolean;
  /**
   * The internal topics that hold back stream time: a step that reads one advances to a time only when all tasks that write the topic have
   * reached that time. See `SharedTime`. None by default.
   */
  readonly heldTopics?: ReadonlySet<string>;
  /** Counts what each step does. */
  readonly counts?: StepCounts;
  /** Shared by the tasks of a process. */
  readonly valueSizes?: ValueSizes;
  /** Only with the option `opentelemetry`. */
  readonly spans?: RecordSpans | undefined;
  /** Returns the committed content of the store with this name. */
  committedEntries(store: string): CommittedEntries;
  onDropped(why: DropReason): void;
  /** Called when a record has set stream time far ahead of the clock. */
  onFutureTime?(streamMs: number): void;
  /** Called when a step has failed and its changes and output are undone.
   * @param record null if the step failed while it handled the advance of stream time, such as the end of a window
   * @returns false if the program has to stop */
  onFailed(error: ProcessError, record: ConsumerRecord | null): boolean;
}

/**
 * Stream time may be ahead of the clock by this much without a warning: clocks differ, and some records are about events later the same
 * day.
 */
const MAX_AHEAD_MS = 86_400_000;

/** A downstream step to which another step forwards its records. */
interface Target {
  readonly step: Step;
  /** The step's instance in this task, which processes records; not a thread. */
  readonly worker: StepProcessor;
  /** The index of the forwarding step among this step's inputs. */
  readonly input: number;
}

/**
 * Runs the steps of one stage (sub-topology) for one partition of its topics. Their output stays in the outbox, and their changes of the
 * state in the stores, until `Committer` commits both.
 */
export class Task implements Stores {
  readonly stage: Stage;
  readonly partition: number;
  readonly time: TaskTime;
  readonly #options: TaskOptions;
  readonly #counts: StepCounts;
  readonly #stores = new Map<StoreDefinition, Store>();
  /** The steps that read each topic, by topic name. */
  readonly #sources = new Map<string, { readonly step: Step; readonly worker: StepProcessor }[]>();
  /** The external topics whose records are not simply passed to their codecs' `encode` and `decode`. */
  readonly #schemaTopics = new Map<TopicUse, SchemaTopic>();
  readonly #current: CurrentRecord = { sourceMs: 0, hasReachedTimedStep: false };
  /** Times up to this one are known not to be far ahead of the clock. */
  #plausibleUntilMs = 0;
  /** The current run of `#attempt`. */
  #currentAttempt: Attempt | null = null;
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
    const { stage, topicNames, heldTopics = new Set<string>() } = options;
    this.time = new TaskTime({ stage, topicNames, heldTopics, current: this.#current });
    for (const definition of this.stage.stores)
      this.#stores.set(definition, new Store(definition, options.committedEntries(definition.name), options.valueSizes));
    for (const topic of stage.steps.map(({ reads, writes }) => reads ?? writes)) {
      if (topic === null || topic.isInternal) continue;
      const [bound, keys] = [options.codecs?.of(topic), sourceKeyCodec(topic.key, stage.stores.length > 0)];
      if (bound !== undefined || keys !== topic.key) this.#schemaTopics.set(topic, { bound: bound ?? { key: null, value: null }, keys });
    }
    this.#open();
  }

  store<V, K>(definition: StoreDefinition<V, K>): Store<V, K> {
    return this.#stores.get(definition) as Store<V, K>;
  }

  /** Runs the steps for one record.
   * @throws ProcessError if it fails and the program has to stop */
  process(topic: string, record: ConsumerRecord): void {
    const { spans } = this.#options;
    if (spans === undefined) this.#process(topic, record);
    else spans.process(record, () => this.#process(topic, record));
  }

  #process(topic: string, record: ConsumerRecord): void {
    const sources = this.#sources.get(topic) ?? [];
    this.#attempt(sources[0]?.step ?? null, record, () => {
      // If the topic is also read as a global table, which may lag behind, the record is applied to that table first.
      this.#options.globals.applyEarly(topic, record);
      for (const { step, worker } of sources) this.#decodeAndProcess(step, worker, record);
    });
  }

  /** The time by which a record is ordered among the task's inputs: as the program defines it, and in an internal topic its source time. */
  timeOf(topic: string, record: ConsumerRecord): number {
    const ms = this.#statedTimeOf(topic, record);
    // Otherwise its partition would wait for as long as any other has records.
    return isImpossibleTime(ms) ? 0 : ms;
  }

  #statedTimeOf(topic: string, record: ConsumerRecord): number {
    for (const { step } of this.#sources.get(topic) ?? []) {
      if (step.reads?.isInternal === true) return carriedSourceTime(record);
      const ms = step.timeOf === null ? -1 : this.#eventTimeOf(step, record);
      if (ms >= 0) return ms;
    }
    return record.timestamp;
  }

  /** The source time that a source step has reached, or reaches with its next record. */
  nextSourceMs(source: Step, next: ConsumerRecord | null): number {
    const nextMs = next === null ? -1 : this.#eventTimeOf(source, next);
    return Math.max(this.time.sources.of(source), this.#isFarAhead(nextMs) ? 0 : nextMs);
  }

  /** Runs the work that has become due because stream time has advanced, such as emitting the results of closed windows.
   * @throws ProcessError */
  async runDueWork(): Promise<void> {
    await this.finishCalls();
    await this.time.runDueWork((streamMs) => {
      if (this.#isFarAhead(streamMs)) this.#options.onFutureTime?.(streamMs);
      return this.finishCalls();
    });
  }

  /** Waits for the calls of asynchronous steps.
   * @throws ProcessError */
  async finishCalls(): Promise<void> {
    while (this.#calls.size > 0) await Promise.all(this.#calls);
    if (this.#failure !== null) throw this.#failure.error;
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
    // Steps are opened from upstream to downstream. So a step gets its list of targets while the list is empty, and its downstream steps
    // are added later.
    const targets = new Map<Step, Target[]>(this.stage.steps.map((step) => [step, []]));
    for (const step of this.stage.steps) {
      const opened = step.open(this.#contextFor(step, targets.get(step) ?? []));
      const convertingLoops = this.stage.convertingLoops.get(step);
      // Converting loops lead from a topic back to the same topic through steps that only convert records. A record might circle there
      // forever.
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
    const forward = (record: StreamRecord): void => {
      count.records++;
      for (const target of targets)
        try {
          target.worker.take(record, target.input);
        } catch (error) {
          this.#failedStep ??= target.step;
          throw error;
        }
    };
    return {
      get source() {
        return currentRecord();
      },
      partition: this.partition,
      clock: this.#options.clock,
      globals: this.#options.globals,
      // Whether the step must leave a stored value intact when it computes the new one. The former value is needed to undo a failed record
      // that is skipped. A downstream step may need it too, unless that step writes to a topic, which gets only the new value.
      keepsFormer: this.#options.skipsFailed || this.stage.steps.some((next) => next.writes === null && next.inputs.includes(step)),
      forward,
      forwardAt: (record, sourceMs) => {
        const currentMs = this.#current.sourceMs;
        // The steps after one that holds results wait for it. After any other, they may have advanced to the time of the current record.
        this.#current.sourceMs = step.time === "holds results" ? sourceMs : Math.max(sourceMs, currentMs);
        try {
          forward(record);
        } finally {
          this.#current.sourceMs = currentMs;
        }
      },
      forwardUnchanged(record) {
        for (const { worker } of targets) worker.takeUnchanged?.(record);
      },
      send: (topic, record, partition) => {
        // Only a sink counts what it sends. A window step sends its late records, but counts only the results that it forwards.
        if (targets.length === 0) count.records++;
        this.#send(topic, record, partition);
      },
      store: (definition) => this.store(definition),
      dropped: (why) => this.#drop(step, why),
      openTime: (definition, onAdvance, options = {}) => this.time.open(step, [definition, this.store(definition)], onAdvance, options),
      otherTimes: (definitions) => Array.from(definitions, (definition) => this.time.find(definition)).filter((time) => time !== undefined),
      attempt: (run, record = null) =>
        this.#currentAttempt === null ? this.#attempt(step, record, run) : this.#attemptWithin(this.#currentAttempt, step, record, run),
      later: (call, then) => this.#later(step, call, then),
    };
  }

  #decodeAndProcess(step: Step, worker: StepProcessor, record: ConsumerRecord): void {
    const { reads, timeOf } = step;
    if (reads === null) return;
    if (reads.tombstones === false && isTombstone(record)) throw tombstoneError(reads.name);
    const decoded = this.#decode(reads, record);
    const timestamp = timeOf === null || isTombstone(record) ? record.timestamp : Math.floor(timeOf(decoded));
    if (!(timestamp >= 0)) return this.#drop(step, "no time");
    const { sources } = this.time;
    const previousSourceMs = sources.of(step);
    const sourceMs = reads.isInternal ? carriedSourceTime(record) : Math.max(timestamp, previousSourceMs);
    // The time of a tombstone is not from the user's function, and may be on another scale.
    const isLatest = sourceMs > previousSourceMs && !isImpossibleTime(sourceMs) && (timeOf === null || decoded.value !== null);
    // A time far in the future counts only if the program keeps the record, so that a filter can protect the windows after it from bad
    // timestamps.
    const isDoubtful = isLatest && this.#isFarAhead(sourceMs);
    if (isLatest && !isDoubtful) sources.advance(step, sourceMs);
    this.#current.sourceMs = timeOf !== null && decoded.value === null ? previousSourceMs : sourceMs;
    this.#current.hasReachedTimedStep = false;
    const headers = this.#options.spans?.inject(record, decoded.headers) ?? decoded.headers;
    worker.take({ key: decoded.key, value: decoded.value, timestamp, headers }, 0);
    if (isDoubtful && this.#current.hasReachedTimedStep) sources.advance(step, sourceMs);
  }

  /** The time of a record as a source step defines it; -1 if it has no valid one. */
  #eventTimeOf({ reads, timeOf }: Step, record: ConsumerRecord): number {
    if (timeOf === null || reads === null) return record.timestamp;
    if (isTombstone(record)) return -1;
    try {
      const ms = Math.floor(timeOf(this.#decode(reads, record)));
      return ms >= 0 ? ms : -1;
    } catch {
      return -1; // the record will fail in the same way when it is processed
    }
  }

  #isFarAhead(ms: number): boolean {
    if (ms > this.#plausibleUntilMs) this.#plausibleUntilMs = this.#options.clock.wallMs() + MAX_AHEAD_MS;
    return ms > this.#plausibleUntilMs;
  }

  /** Decodes a record. The latest result is kept, because {@link timeOf} needs the record before {@link process} does. */
  #decode(topic: TopicUse, record: ConsumerRecord): StreamRecord {
    if (this.#decoded !== null && this.#decodedFrom === record && this.#decodedAs === topic) return this.#decoded;
    const schemaTopic = this.#schemaTopics.size === 0 ? undefined : this.#schemaTopics.get(topic);
    const decoded = schemaTopic === undefined ? decodePlain(topic, record) : decodeBound(topic, schemaTopic, record);
    this.#decodedFrom = record;
    this.#decodedAs = topic;
    this.#decoded = decoded;
    return decoded;
  }

  #send(topic: TopicUse, record: StreamRecord, partition?: number): void {
    const { key, value, timestamp } = record;
    const schemaTopic = this.#schemaTopics.size === 0 ? undefined : this.#schemaTopics.get(topic);
    if (schemaTopic !== undefined) {
      const { outbox } = this.#options;
      const output = boundOutput(topic, schemaTopic.bound, record);
      return typeof output === "function" ? outbox.addUnfinished({ topic: topic.name, timestamp }, output) : outbox.add(output);
    }
    const name = this.#nameOf(topic);
    const isTimed = topic.isInternal && this.stage.timing.timedOutputs.includes(name);
    if (isTimed) this.#current.hasReachedTimedStep = true;
    const sourceMs = isTimed ? this.#current.sourceMs : 0;
    const writer = topic.isInternal && this.stage.sortedTopics.has(name) ? this.partition : null;
    const headers = topic.isInternal ? withSourceTime(record.headers, timestamp, sourceMs, writer) : record.headers;
    const output: { -readonly [Name in keyof Output]: Output[Name] } = {
      topic: name,
      isInternal: topic.isInternal,
      isTransactional: topic.isTransactional,
      key: key === null ? null : encoded(topic.key, key),
      value: value === null ? null : encoded(topic.value, value),
      timestamp,
    };
    if (!topic.isInternal && typeof output.value === "string" && output.value.includes("{}")) checkNoCollection(value, name);
    // A spread would take four times as long as this literal.
    if (headers.length > 0) output.headers = headers.map((header) => [header.key, header.value] as const);
    if (partition !== undefined) output.partition = partition;
    this.#options.outbox.add(output);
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
  #attempt(first: Step | null, record: ConsumerRecord | null, run: () => void, sourceMs = 0): void {
    for (const store of this.#stores.values()) store.setSavepoint();
    const { outbox } = this.#options;
    const lengthBefore = outbox.length;
    const attempt = { record, outer: null, isUndone: false };
    this.#currentAttempt = attempt;
    this.#failedStep = null;
    this.#current.sourceMs = sourceMs;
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

  /** Like `#attempt`, for a run within another one, which continues if this one fails. */
  #attemptWithin(outer: Attempt, first: Step, record: ConsumerRecord | null, run: () => void): void {
    const { outbox, skipsFailed } = this.#options;
    if (!skipsFailed) return run();
    const savepoints = Array.from(this.#stores.values(), (store) => ({ store, count: store.undoableCount }));
    const lengthBefore = outbox.length;
    const attempt = { record, outer, isUndone: false };
    this.#currentAttempt = attempt;
    try {
      run();
    } catch (cause) {
      attempt.isUndone = true;
      for (const { store, count } of savepoints) store.rollBack(count);
      outbox.truncate(lengthBefore);
      this.#fail(this.#failedStep ?? first, cause, record);
      this.#failedStep = null;
    } finally {
      this.#currentAttempt = outer;
    }
  }

  /**
   * Resumes processing of the current record with `then` once an asynchronous call has resolved, unless the run that made the call was
   * undone. An error that stops the program is kept for {@link finishCalls} to throw.
   */
  #later<T>(step: Step, call: Promise<T>, then: (result: T) => void): Promise<void> {
    const caller = this.#currentAttempt;
    const record = caller?.record ?? null;
    const { sourceMs } = this.#current;
    this.#current.hasReachedTimedStep = true;
    const done = call
      .then(
        (result) => {
          if (!isUndone(caller)) this.#attempt(step, record, () => then(result), sourceMs);
        },
        (cause: unknown) => {
          if (!isUndone(caller)) this.#fail(step, cause, record);
        },
      )
      .catch((error: unknown) => void (this.#failure ??= { error }))
      .finally(() => this.#calls.delete(done));
    this.#calls.add(done);
    if (record !== null) this.#options.spans?.extendUntil(record, done);
    return done;
  }

  #fail(step: Step | null, cause: unknown, record: ConsumerRecord | null): void {
    if (record !== null) this.#options.spans?.fail(record, cause);
    if (cause instanceof DamagedStateError) throw cause; // not the fault of the record: it is processed again after the state is restored
    // A codec that is set up wrongly would fail every record.
    if (cause instanceof OptionError && (cause.option === "schema" || cause.option === "schemaRegistry")) throw cause;
    const error = new ProcessError(record, cause);
    if (!this.#options.onFailed(error, record))
      throw new ProcessError(record, cause, ". To continue past such failures, run the program with the option onError");
    if (step !== null) this.#counts.drop(step, "failed");
    this.#options.onDropped("failed");
  }
}

interface SchemaTopic {
  readonly bound: BoundCodecs;
  /** Reads the keys, if they have no bound codec. */
  readonly keys: Codec<unknown>;
}

function decodePlain(topic: TopicUse, record: ConsumerRecord): StreamRecord {
  // An `UnreadRecord` decodes its key and value straight from the bytes of its batch.
  const isUnread = record instanceof UnreadRecord;
  return {
    key: isUnread ? record.decodeKey(topic.key) : record.key && topic.key.decode(record.key),
    value: isUnread ? record.decodeValue(topic.value) : record.value && topic.value.decode(record.value),
    timestamp: record.timestamp,
    headers: topic.isInternal ? withoutSourceTime(record.headers) : record.headers,
  };
}

function decodeBound(topic: TopicUse, { bound, keys }: SchemaTopic, { key, value, timestamp, headers }: ConsumerRecord): StreamRecord {
  return {
    key: key && (bound.key === null ? keys.decode(key) : bound.key.decode(key, headers)),
    value: value && (bound.value === null ? topic.value.decode(value) : bound.value.decode(value, headers)),
    timestamp,
    headers: withoutSchemaIds(headers, bound),
  };
}

/** One run of steps, whose changes and output are undone if it fails. */
interface Attempt {
  readonly record: ConsumerRecord | null;
  /** The run that this one is a part of. */
  readonly outer: Attempt | null;
  isUndone: boolean;
}

function isUndone(attempt: Attempt | null): boolean {
  return attempt !== null && (attempt.isUndone || isUndone(attempt.outer));
}

function isTombstone(record: ConsumerRecord): boolean {
  return record instanceof UnreadRecord ? record.isTombstone : record.value === null;
}
