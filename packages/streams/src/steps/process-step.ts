import { type Codec, json } from "@ottla/client";
import { stateCodec, windowKeyPrefix, windowedStoreCodec } from "../program/codecs.ts";
import { withNonFiniteNumbers } from "../program/numbers.ts";
import type { StreamRecord, Windowed } from "../program/record.ts";
import { Step, type StepContext } from "../program/step.ts";
import { checkedSync } from "../program/synchronous.ts";
import { copyOf } from "../state/copy.ts";
import { fromLatin1, toLatin1 } from "../state/latin1.ts";
import { type StepTime, streamTimeStore } from "../state/step-time.ts";
import type { Store, StoreDefinition } from "../state/store.ts";

/** The argument of the functions of `process`: a key with its state, and the methods to emit records and set alarms. */
export interface Moment<S, W, K> {
  readonly key: K;
  /** The time of the record, or the time for which the alarm was set. */
  readonly timestamp: number;
  /** The stream time. If there were no records for a while, it may be long after `timestamp` when an alarm fires. An alarm that repeats every minute can skip
   * the missed minutes with `moment.wakeAt(moment.now + 60_000)`. */
  readonly now: number;
  /** The state of the key; null if there is none. Assign a value to store it, or null to delete it. */
  state: S | null;
  emit(value: W): void;
  /** Sets an alarm: `wake` is called for this key once a later record of any key has arrived, and before the key's own later records are processed. */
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
  /** The timestamp of the key's latest {@link DeferredRecord}, if it has one. */
  readonly waitsUntil?: number;
}

/** A record that waits until stream time reaches its timestamp, because an earlier alarm of its key must fire first. Stream time is held back while other
 * processes may still write earlier records to this step's input, and so the alarm cannot fire yet. */
interface DeferredRecord {
  /** The encoded value, as latin1 text. */
  readonly value: string;
  readonly headers?: readonly (readonly [key: string, value: string | null])[];
  /** The topic from which the record was read; with `offset`, it identifies the record in errors. */
  readonly topic?: string;
  readonly offset?: number;
}

/** The stored value of an alarm, which needs no data besides its store key. */
const ALARM = 1;

/** Work that waits for a stream time. */
type Scheduled = typeof ALARM | DeferredRecord;

/** Creates the step of `Stream.process`: runs the user's functions with state and alarms (stream-time timers) for each key.
 * @param values the codec of the input values */
export function processStep<V, S, W, K>(input: Step, keys: Codec<K>, values: Codec<V>, options: OwnStepOptions<V, S, W, K>): Step {
  const { name } = options;
  const state = withNonFiniteNumbers(options.state ?? stateCodec<S>());
  const entries: StoreDefinition<Entry<S>, K> = { name, meaning: "state of a step", key: keys, value: entryCodec(state) };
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
    open(context) {
      // The callback runs when stream time has advanced.
      const time = context.openTime(times, () => worker.runDue());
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

class ProcessWorker<V, S, W, K> {
  readonly #options: OwnStepOptions<V, S, W, K>;
  readonly #context: StepContext;
  readonly #entries: Store<Entry<S>, K>;
  /** Alarms and deferred records of all keys, ordered by time. The store keys reuse the type of a window's key: `start` is the time, and `end` is 0 for an
   * alarm, or a positive sequence number for a deferred record. */
  readonly #schedule: Store<Scheduled, Windowed<K>>;
  readonly #time: StepTime;
  readonly #codecs: ProcessCodecs<V, S, K>;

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
  }

  /** Processes one input record, after the due alarms of its key, or defers it. */
  take(record: StreamRecord<V, K>): void {
    const { key, value, timestamp, headers } = record;
    if (key === null || value === null) return this.#context.dropped(key === null ? "no key" : "no value");
    this.#time.observe(timestamp);
    this.#fireAlarms(key, Math.min(timestamp, this.#time.now));
    // A record is ahead of stream time only while stream time is held back; see `DeferredRecord`.
    if (timestamp > this.#time.now && this.#mustDefer(key, timestamp)) return this.#defer(record, key);
    this.#call(key, timestamp, headers, (moment) => this.#options.each(value, moment, record));
  }

  /** Runs the alarms and deferred records that are due, in the order of time. */
  async runDue(): Promise<void> {
    for (;;) {
      // The user's functions may set alarms that are already due, so the scan repeats until it finds nothing.
      const due: [Windowed<K>, Scheduled][] = [];
      // Store keys begin with their time, so this range has everything up to and including the stream time.
      for await (const each of this.#schedule.scan(null, windowKeyPrefix(this.#time.now + 1))) due.push(each);
      if (due.length === 0) return;
      due.sort(([one], [other]) => one.start - other.start || one.end - other.end);
      for (const [at, item] of due) {
        this.#schedule.set(at, null);
        // `attempt` undoes the state changes and the output of its function if a step fails.
        if (item === ALARM) this.#context.attempt(() => this.#fireAlarms(at.key, at.start));
        else this.#processDeferred(at, item);
      }
    }
  }

  /** Whether a record has to wait for an earlier alarm or another deferred record of its key. */
  #mustDefer(key: K, timestamp: number): boolean {
    const { alarms: [next = Infinity] = [], waitsUntil = 0 } = this.#entries.get(key) ?? {};
    return next <= timestamp || waitsUntil > this.#time.now;
  }

  #defer({ value, timestamp, headers }: StreamRecord<V, K>, key: K): void {
    const { source } = this.#context;
    const entry = this.#entries.get(key) ?? { state: null, alarms: [] };
    this.#entries.set(key, { ...entry, waitsUntil: Math.max(timestamp, entry.waitsUntil ?? 0) });
    // `end` is a sequence number that keeps apart records with the same key and time. It starts from the offset, so that they stay in order.
    let end = 1 + (source?.offset ?? 0);
    while (this.#schedule.get({ key, start: timestamp, end }) !== null) end++;
    this.#schedule.set(
      { key, start: timestamp, end },
      {
        value: toLatin1(this.#codecs.values.encode(value)),
        ...(headers.length > 0 && { headers: headers.map((header) => [header.key, header.value && toLatin1(header.value)] as const) }),
        ...(source !== null && { topic: source.topic, offset: source.offset }),
      },
    );
  }

  #processDeferred({ key, start: timestamp }: Windowed<K>, deferred: DeferredRecord): void {
    const { topic, offset = 0 } = deferred;
    const headers = (deferred.headers ?? []).map(([name, value]) => ({ key: name, value: value === null ? null : fromLatin1(value) }));
    const bytes = fromLatin1(deferred.value);
    const origin = { topic: topic ?? "", partition: this.#context.partition, offset, leaderEpoch: 0 };
    const source = topic === undefined ? null : { ...origin, timestamp, key: this.#codecs.keys.encode(key), value: bytes, headers };
    this.#context.attempt(() => {
      const value = this.#codecs.values.decode(bytes);
      this.#fireAlarms(key, timestamp);
      this.#call(key, timestamp, headers, (moment) => this.#options.each(value, moment, { key, value, timestamp, headers }));
    }, source);
  }

  /** Runs the alarms of a key that were set for `until` or earlier. */
  #fireAlarms(key: K, until: number): void {
    for (;;) {
      const entry = this.#entries.get(key);
      const [next, ...later] = entry?.alarms ?? [];
      if (entry === null || next === undefined || next > until) return;
      this.#entries.set(key, { ...entry, alarms: later });
      this.#call(key, next, [], (moment) => this.#options.wake?.(moment));
    }
  }

  /** Calls one of the user's functions and stores the state that it leaves. */
  #call(key: K, timestamp: number, headers: StreamRecord["headers"], run: (moment: Moment<S, W, K>) => unknown): void {
    const { state, alarms, waitsUntil = 0 } = this.#entries.get(key) ?? { state: null, alarms: [] };
    const alarmTimes = new Set(alarms);
    const moment: Moment<S, W, K> = {
      key,
      timestamp,
      now: Math.max(timestamp, this.#time.now),
      // The user's function may modify the state in place. It gets a copy if the former value must be kept, for example to undo a failed record.
      state: state !== null && this.#context.keepsFormer ? copyOf(state, this.#codecs.states) : state,
      emit: (value) => this.#context.forward({ key, value, timestamp, headers }),
      wakeAt: (at) => {
        const start = Math.max(0, Math.floor(at));
        alarmTimes.add(start);
        this.#schedule.set({ key, start, end: 0 }, ALARM);
      },
    };
    // Throws if the user's function returns a promise.
    checkedSync(run(moment), `process "${this.#options.name}"`);
    const after = { state: moment.state, alarms: [...alarmTimes].sort((one, other) => one - other) };
    const hasDeferredRecords = waitsUntil > this.#time.now;
    if (hasDeferredRecords) this.#entries.set(key, { ...after, waitsUntil });
    else if (after.state === null && after.alarms.length === 0) {
      const wasStored = state !== null || alarms.length > 0 || waitsUntil > 0;
      if (wasStored) this.#entries.set(key, null);
    } else this.#entries.set(key, after);
  }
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
