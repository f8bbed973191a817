import { type Codec, json } from "@ottla/client";
import { stateCodec, windowKeyPrefix, windowedStoreCodec } from "../program/codecs.ts";
import { withNonFiniteNumbers } from "../program/numbers.ts";
import type { StreamRecord, Windowed } from "../record.ts";
import { Step, type StepContext } from "../program/step.ts";
import { checkedSync } from "../program/synchronous.ts";
import { copyOf } from "../state/copy.ts";
import { fromLatin1, toLatin1 } from "../state/latin1.ts";
import { type StepTime, streamTimeStore } from "../state/step-time.ts";
import type { Store, StoreDefinition } from "../state/store.ts";
import { type DeferredRecord, DeferredRecords } from "./deferred-record.ts";

/** The argument of the functions of `process`: a key with its state, and the methods to emit records and set alarms. */
export interface Moment<S, W, K> {
  readonly key: K;
  /** The time of the record, or the time for which the alarm was set. */
  readonly timestamp: number;
  /**
   * The stream time. If there were no records for a while, it may be long after `timestamp` when an alarm fires. An alarm that repeats
   * every minute can skip the missed minutes with `moment.wakeAt(moment.now + 60_000)`.
   */
  readonly now: number;
  /** The state of the key; null if there is none. Assign a value to store it, or null to delete it. */
  state: S | null;
  emit(value: W): void;
  /**
   * Sets an alarm: `wake` is called for this key once a later record of any key has arrived, and before the key's own later records are
   * processed.
   */
  wakeAt(timestamp: number): void;
}

/** The options of `Stream.process`. */
export interface OwnStepOptions<V, S, W, K> {
  /** The name of the step's state. */
  readonly name: string;
  /** The codec of the state. JSON by default. */
  readonly state?: Codec<S>;
  /** The codec of emitted values, for topics. JSON by default. */
  readonly codec?: Codec<W>;
  /** Called for each record. */
  each(value: V, moment: Moment<S, W, K>, record: StreamRecord<V, K>): void;
  /** Called at the times that `moment.wakeAt` has set. */
  wake?(moment: Moment<S, W, K>): void;
}

/** The stored state and alarms of one key. */
interface Entry<S> {
  readonly state: S | null;
  /** The times of its alarms, the earliest first. */
  readonly alarms: readonly number[];
  /** The timestamp of the key's latest deferred record, if it has one. No later record can collide with a deferred one. */
  readonly waitsUntil?: number;
}

/** The key, in the store of stream time, of the sequence number of the last deferred record. */
const LAST_SEQUENCE = "sequence";

/** The stored value of an alarm, which needs no data besides its store key. */
const ALARM = 1;

/** Work that waits for a stream time. */
type Scheduled = typeof ALARM | DeferredRecord;

/** Creates the step of `Stream.process`: runs the user's functions with state and alarms (stream-time timers) for each key.
 * @param values the codec of the input values */
export function processStep<V, S, W, K>(input: Step, keys: Codec<K>, values: Codec<V>, options: OwnStepOptions<V, S, W, K>): Step {
  const { name } = options;
  const state = withNonFiniteNumbers(options.state ?? stateCodec<S>());
  const entries: StoreDefinition<Entry<S>, K> = {
    name,
    meaning: "state of a step",
    naming: { example: 'process({ name: "…" })' },
    key: keys,
    value: entryCodec(state),
  };
  const schedule: StoreDefinition<Scheduled, Windowed<K>> = {
    name: `${name}-alarms`,
    meaning: "alarms",
    key: windowedStoreCodec(keys),
    value: json(),
  };
  const times = streamTimeStore(name);
  return new Step({
    kind: "process",
    inputs: [input],
    stores: [entries, schedule, times],
    time: options.wake === undefined ? "unused" : "holds results",
    open(context) {
      const time = context.openTime(times, () => worker.runDue(), {
        name,
        nextDueMs: () => worker.nextDueMs(),
        // An alarm may be set for any time.
        settledMs: (latestMs) => (options.wake === undefined ? latestMs : Infinity),
      });
      const worker: ProcessWorker<V, S, W, K> = new ProcessWorker(
        options,
        { keys, values, states: state },
        context,
        [context.store(entries), context.store(schedule)],
        time,
      );
      return worker;
    },
  });
}

interface ProcessCodecs<V, S, K> {
  readonly keys: Codec<K>;
  readonly values: Codec<V>;
  readonly states: Codec<S>;
}

interface CallTimes extends Pick<Moment<unknown, unknown, unknown>, "timestamp" | "now"> {
  /** The source time of the records that the call emits. */
  readonly sourceMs: number;
}

class ProcessWorker<V, S, W, K> {
  readonly #options: OwnStepOptions<V, S, W, K>;
  readonly #context: StepContext;
  readonly #entries: Store<Entry<S>, K>;
  /**
   * Alarms and deferred records of all keys, ordered by time. The store keys reuse the type of a window's key: `start` is the time, and
   * `end` is 0 for an alarm, or a positive sequence number for a deferred record.
   */
  readonly #schedule: Store<Scheduled, Windowed<K>>;
  readonly #time: StepTime;
  readonly #codecs: ProcessCodecs<V, S, K>;
  readonly #deferred: DeferredRecords<V, K>;

  constructor(
    options: OwnStepOptions<V, S, W, K>,
    codecs: ProcessCodecs<V, S, K>,
    context: StepContext,
    [entries, schedule]: readonly [Store<Entry<S>, K>, Store<Scheduled, Windowed<K>>],
    time: StepTime,
  ) {
    this.#options = options;
    this.#context = context;
    this.#entries = entries;
    this.#schedule = schedule;
    this.#time = time;
    this.#codecs = codecs;
    this.#deferred = new DeferredRecords(context, codecs.keys, codecs.values);
  }

  /**
   * Processes a record, or defers it while it is ahead of stream time: a slower writer may yet send an earlier record of its key, which
   * sets an alarm that must fire first.
   */
  take(record: StreamRecord<V, K>): void {
    const { key, value, timestamp } = record;
    if (key === null || value === null) return this.#context.dropped(key === null ? "no key" : "no value");
    const arrivalMs = this.#time.receive(timestamp);
    if (arrivalMs > this.#time.streamMs && this.#options.wake !== undefined) this.#defer(record, key, arrivalMs);
    else this.#process(record, key, arrivalMs);
  }

  /** Runs the alarms and deferred records that are due, in the order of time. */
  async runDue(): Promise<void> {
    const { streamMs } = this.#time;
    for (;;) {
      // The user's functions may set alarms that are already due, so the scan repeats until it finds nothing.
      const due: { readonly at: Windowed<K>; readonly item: Scheduled; readonly dueMs: number }[] = [];
      // Store keys begin with their time, so this range has everything up to and including the stream time.
      for await (const [at, item] of this.#schedule.scan(null, windowKeyPrefix(streamMs + 1)))
        if (dueMsOf(at, item) <= streamMs) due.push({ at, item, dueMs: dueMsOf(at, item) });
      if (due.length === 0) return;
      for (const { at, item, dueMs } of due.sort((one, other) => one.dueMs - other.dueMs || one.at.end - other.at.end)) {
        this.#schedule.set(at, null);
        if (item === ALARM) this.#context.attempt(() => this.#fireAlarms(at.key, dueMs));
        else this.#deferred.resume(at.key, at.start, item, (record) => this.#process(record, at.key, dueMs));
      }
    }
  }

  /** The stream time at which the first alarm or deferred record is due; Infinity if there is none. */
  async nextDueMs(): Promise<number> {
    if (this.#options.wake === undefined) return Infinity;
    for await (const [at, item] of this.#schedule.scan()) if (dueMsOf(at, item) > this.#time.streamMs) return dueMsOf(at, item);
    return Infinity;
  }

  #defer(record: StreamRecord<V, K>, key: K, arrivalMs: number): void {
    const { timestamp } = record;
    const { state, alarms, waitsUntil = 0 } = this.#entries.get(key) ?? { state: null, alarms: [] };
    this.#entries.set(key, { state, alarms, waitsUntil: Math.max(timestamp, waitsUntil) });
    // A state may hold deferred records that are numbered from their offsets. Records that follow those must get higher numbers.
    let end = 1 + Math.max(this.#context.source?.offset ?? 0, this.#time.doneUntil(LAST_SEQUENCE));
    while (timestamp <= waitsUntil && this.#schedule.get({ key, start: timestamp, end }) !== null) end++;
    this.#time.setDone(LAST_SEQUENCE, end);
    this.#schedule.set({ key, start: timestamp, end }, this.#deferred.toStored(record, arrivalMs));
  }

  /** Calls `each` for a record, after the alarms of its key that were due when it arrived, and before those that it sets for the past. */
  #process(record: StreamRecord<V, K>, key: K, arrivalMs: number): void {
    const { value, timestamp, headers } = record;
    this.#fireAlarms(key, arrivalMs);
    const times = { timestamp, now: arrivalMs, sourceMs: arrivalMs };
    const nextAlarmMs = this.#call(key, times, headers, (moment) => this.#options.each(value, moment, record));
    if (nextAlarmMs <= arrivalMs) this.#fireAlarms(key, arrivalMs, arrivalMs);
  }

  /** Runs the alarms of a key that were set for `until` or earlier.
   * @param sinceMs the time at which they were set, if that may be after their own time */
  #fireAlarms(key: K, until: number, sinceMs = 0): void {
    for (let sourceMs = sinceMs; ;) {
      const entry = this.#entries.get(key);
      const [next, ...later] = entry?.alarms ?? [];
      if (entry === null || next === undefined || next > until) return;
      this.#entries.set(key, { ...entry, alarms: later });
      sourceMs = Math.max(sourceMs, next);
      const times = { timestamp: next, now: Math.max(next, this.#time.streamMs), sourceMs };
      // An alarm that fails must stay removed. Otherwise it would fail again before each later record of its key, and take that record
      // along.
      this.#context.attempt(() => this.#call(key, times, [], (moment) => this.#options.wake?.(moment)));
    }
  }

  /** Calls one of the user's functions and stores the state that it leaves.
   * @returns the time of the key's next alarm; Infinity if it has none */
  #call(
    key: K,
    { timestamp, now, sourceMs }: CallTimes,
    headers: StreamRecord["headers"],
    run: (moment: Moment<S, W, K>) => unknown,
  ): number {
    const { state, alarms, waitsUntil = 0 } = this.#entries.get(key) ?? { state: null, alarms: [] };
    const alarmTimes = new Set(alarms);
    const moment: Moment<S, W, K> = {
      key,
      timestamp,
      now,
      // The user's function may modify the state in place. It gets a copy if the former value must be kept, for example to undo a failed
      // record.
      state: state !== null && this.#context.keepsFormer ? copyOf(state, this.#codecs.states) : state,
      emit: (value) => this.#emit({ key, value, timestamp, headers }, sourceMs),
      wakeAt: (at) => {
        const start = Math.max(0, Math.floor(at));
        alarmTimes.add(start);
        this.#schedule.set({ key, start, end: 0 }, ALARM);
      },
    };
    // Throws if the user's function returns a promise.
    checkedSync(run(moment), `process "${this.#options.name}"`);
    const after = { state: moment.state, alarms: [...alarmTimes].sort((one, other) => one - other) };
    const hasDeferredRecords = waitsUntil > this.#time.streamMs;
    if (hasDeferredRecords) this.#entries.set(key, { state: after.state, alarms: after.alarms, waitsUntil });
    else if (after.state === null && after.alarms.length === 0) {
      const wasStored = state !== null || alarms.length > 0 || waitsUntil > 0;
      if (wasStored) this.#entries.set(key, null);
    } else this.#entries.set(key, after);
    return after.alarms[0] ?? Infinity;
  }

  #emit(record: StreamRecord<W, K>, sourceMs: number): void {
    // Without alarms, the step's own time means nothing for the steps after it.
    if (this.#options.wake === undefined) this.#context.forward(record);
    else this.#context.forwardAt(record, sourceMs);
  }
}

function dueMsOf({ start }: Windowed<unknown>, item: Scheduled): number {
  return item === ALARM ? start : (item.sourceTime ?? start);
}

function entryCodec<S>(states: Codec<S>): Codec<Entry<S>> {
  const text = json<Entry<string>>();
  return {
    name: states.name,
    encode: ({ state, ...rest }) => text.encode({ state: state === null ? null : toLatin1(states.encode(state)), ...rest }),
    decode(bytes) {
      const { state, ...rest } = text.decode(bytes);
      return { state: state === null ? null : states.decode(fromLatin1(state)), ...rest };
    },
  };
}
