import { type Codec, json } from "@ottla/client";
import type { SessionMerger, AggregationDefinition } from "../program/aggregation.ts";
import { windowKeyPrefix, windowedStoreCodec, windowedTopicCodec } from "../program/codecs.ts";
import { withNonFiniteNumbers } from "../program/numbers.ts";
import type { Change, StreamRecord, Windowed } from "../record.ts";
import { Step, type StepContext, type Stores, type StepProcessor } from "../program/step.ts";
import type { TableInternals } from "../program/table-internals.ts";
import type { SessionWindows } from "../program/windows.ts";
import { fromLatin1, toLatin1 } from "../state/latin1.ts";
import { type StepTime, streamTimeStore } from "../state/step-time.ts";
import type { Store, StoreDefinition } from "../state/store.ts";
import { LateBound } from "./late-bound.ts";
import { handleLate, addLateTopic } from "./late-records.ts";
import { OutOfOrderRecords } from "./out-of-order-records.ts";
import { createExpirySweeper } from "./sweeper.ts";

interface Session {
  readonly start: number;
  readonly end: number;
  /** The encoded result, as latin1 text. */
  readonly result: string;
}

type Bounds = Pick<Session, "start" | "end">;

export interface SessionTableOptions<A, V, K> extends AggregationDefinition<A, V, K>, SessionMerger<A> {
  readonly windows: SessionWindows;
  /** The codec of the records' values. */
  readonly inputValues: Codec<V>;
}

/**
 * A table with a result for each session of each key. A record within the gap of two sessions merges them. All sessions of a key are stored
 * in one value, so closed sessions are deleted to keep that value small.
 */
export function sessionTable<A, V, K>(options: SessionTableOptions<A, V, K>): TableInternals<A, Windowed<K>> {
  const { kind, name, input, keys, values, windows, late } = options;
  const { gapMs, onClose } = windows;
  const store: StoreDefinition<readonly Session[], K> = {
    name,
    // This description is stored, to detect a changed program. "Told" means that results are emitted.
    meaning: `${kind} in sessions with gaps of ${gapMs} ms${onClose ? ", told when they end" : ""}`,
    key: keys,
    value: json(),
  };
  // With `onClose`, a result is emitted only when its session closes. This index finds those sessions. Windowed keys are sorted by `start`,
  // so an index key has the session's end in its `start` field. The key's `end` (always 0) and the value (always 1) mean nothing.
  const ends: StoreDefinition<number, Windowed<K>> = {
    name: `${name}-ends`,
    meaning: "ends of sessions",
    key: windowedStoreCodec(keys),
    value: json(),
  };
  const times = streamTimeStore(name);
  const workerOptions = { ...options, values: withNonFiniteNumbers(values) };
  const resultOf = ({ result }: Session): A => workerOptions.values.decode(fromLatin1(result));

  const step = new Step({
    kind,
    inputs: [input],
    stores: onClose ? [store, ends, times] : [store, times],
    time: onClose ? "holds results" : "rejects late records",
    open(context) {
      // The step's stream time, which calls `expire` whenever it has advanced.
      const time = context.openTime(times, () => work.expire(), {
        name,
        graceMs: windows.graceMs,
        pendingMs: () => work.pendingMs,
        nextDueMs: () => work.nextDueMs(),
        // The stream time at which all results of records up to `latestMs` have been emitted.
        settledMs: (latestMs) => (onClose ? latestMs + gapMs + windows.graceMs + 1 : latestMs),
      });
      const work: SessionWorker<A, V, K> = new SessionWorker(
        workerOptions,
        context,
        context.store(store),
        onClose ? context.store(ends) : null,
        time,
        new OutOfOrderRecords(context, times, keys, options.inputValues),
        // Versions that stored no bound closed a session 1 ms earlier.
        new LateBound(context, times, time, { presentMs: gapMs + windows.graceMs, formerMs: gapMs + windows.formerGraceMs - 1 }),
      );
      return work;
    },
  });
  const lookup = (stores: Stores) => {
    const sessionsByKey = stores.store(store);
    return {
      get({ key, start, end }: Windowed<K>): A | null {
        const found = sessionsByKey.get(key)?.find((session) => session.start === start && session.end === end);
        return found === undefined ? null : resultOf(found);
      },
    };
  };
  if (late !== undefined) addLateTopic(step, late);
  return {
    name,
    step,
    keys: windowedStoreCodec(keys),
    topicKeys: windowedTopicCodec(keys),
    values,
    store: null,
    lookup,
    async *scan(stores, fromMs, toMs) {
      for await (const [key, sessions] of stores.store(store).scan())
        for (const session of sessions)
          if (session.start >= fromMs && session.start <= toMs)
            yield [{ key, start: session.start, end: session.end }, resultOf(session)] as const;
    },
    groupKeys: keys,
    windowsOf: (stores, key: K, fromMs, toMs) =>
      (stores.store(store).get(key) ?? [])
        .filter(({ start }) => start >= fromMs && start <= toMs)
        .sort((one, other) => one.start - other.start)
        .map((session) => ({ start: session.start, end: session.end, value: resultOf(session) })),
  };
}

class SessionWorker<A, V, K> implements StepProcessor {
  readonly #options: SessionTableOptions<A, V, K>;
  readonly #context: StepContext;
  readonly #sessions: Store<readonly Session[], K>;
  /**
   * The index `ends` (see above) of the sessions whose results are still to be emitted. Null without `onClose`, where every change is
   * emitted at once.
   */
  readonly #unemitted: Store<number, Windowed<K>> | null;
  readonly #time: StepTime;
  readonly #outOfOrder: OutOfOrderRecords<V, K>;
  /** Sessions that end before this bound are closed. */
  readonly #bound: LateBound;
  /** Deletes the closed sessions of the next few keys of the store. */
  readonly #sweep: () => Promise<void>;

  constructor(
    options: SessionTableOptions<A, V, K>,
    context: StepContext,
    sessionsByKey: Store<readonly Session[], K>,
    unemitted: Store<number, Windowed<K>> | null,
    time: StepTime,
    outOfOrder: OutOfOrderRecords<V, K>,
    bound: LateBound,
  ) {
    this.#options = options;
    this.#context = context;
    this.#sessions = sessionsByKey;
    this.#unemitted = unemitted;
    this.#time = time;
    this.#outOfOrder = outOfOrder;
    this.#bound = bound;
    this.#sweep = createExpirySweeper(sessionsByKey, (sessions) => {
      const current = sessions.filter((session) => !this.#isClosed(session, time.streamMs));
      return current.length === 0 ? null : current.length === sessions.length ? sessions : current;
    });
  }

  take(record: StreamRecord<V, K>): void {
    const { key, value, timestamp } = record;
    if (key === null || value === null) return this.#context.dropped(key === null ? "no key" : "no value");
    const arrivalMs = this.#time.receive(timestamp);
    if (arrivalMs > this.#time.streamMs && this.#dependsOnSlowerWriters(key, timestamp, arrivalMs))
      this.#outOfOrder.defer(record, key, arrivalMs);
    else this.#add(record, key, arrivalMs);
  }

  /**
   * Whether records that are still under way could change which session a record joins, or whether it is late. Records within the grace
   * period give the same sessions in any order, and so do those that fall into a session that is known to be open.
   */
  #dependsOnSlowerWriters(key: K, timestamp: number, arrivalMs: number): boolean {
    const { gapMs, graceMs } = this.#options.windows;
    if (timestamp + graceMs >= arrivalMs) return false;
    const takesRecord = (session: Session): boolean =>
      session.start <= timestamp && timestamp <= session.end + gapMs && !this.#isClosed(session, arrivalMs);
    return !(this.#sessions.get(key) ?? []).some(takesRecord);
  }

  /** Adds a record to those sessions of its key that were open at the time `arrivalMs`. */
  #add(record: StreamRecord<V, K>, key: K, arrivalMs: number): void {
    const { next: aggregate, merge, values, windows } = this.#options;
    const { timestamp } = record;
    const all = this.#sessions.get(key) ?? [];
    const open = all.filter((session) => !this.#isClosed(session, arrivalMs));
    // The open sessions within the gap of the record. The record merges them into one.
    const touched = open
      .filter(({ start, end }) => start - windows.gapMs <= timestamp && timestamp <= end + windows.gapMs)
      .sort((one, other) => one.start - other.start);
    const start = Math.min(timestamp, ...touched.map((session) => session.start));
    const end = Math.max(timestamp, ...touched.map((session) => session.end));
    if (this.#isClosed({ end }, arrivalMs)) return handleLate(this.#context, record, this.#options.late);
    const results = touched.map((session) => this.#resultOf(session));
    // `aggregate` and `merge` may modify their arguments. If later steps need the former results (`keepsFormer`), decode a second copy for
    // these functions.
    const mutableResults = this.#context.keepsFormer ? touched.map((session) => this.#resultOf(session)) : results;
    // Add a record that bridges two sessions to the earlier one before merging, so that results such as lists stay in time order.
    const [first, ...later] = mutableResults;
    const after = [aggregate(first ?? null, record), ...later].reduce(merge);
    // With `onClose`, closed sessions stay until `expire` has emitted them; otherwise they are deleted here.
    const isKept = (session: Session): boolean =>
      this.#unemitted !== null || !this.#isClosed(session, Math.min(arrivalMs, this.#time.streamMs));
    const others = all.filter((session) => isKept(session) && !touched.includes(session));
    this.#sessions.set(key, [...others, { start, end, result: toLatin1(values.encode(after)) }]);
    if (this.#unemitted !== null) {
      // In the index, replace the ends of the merged sessions with the new end. `expire` emits the result later.
      for (const session of touched) this.#unemitted.set({ key, start: session.end, end: 0 }, null);
      this.#unemitted.set({ key, start: end, end: 0 }, 1);
      return;
    }
    // A session's bounds are part of its key in the table. So emit a deletion for each session whose bounds have changed, then the result
    // under the new key. `sameIndex` is the session that has kept its bounds, because the record lies within it; -1 if there is none.
    const sameIndex = touched.findIndex((session) => session.start === start && session.end === end);
    const emit = (session: Bounds, value: Change<A>): void => this.#context.forwardAt(changeOf(record, key, session, value), arrivalMs);
    for (const [at, session] of touched.entries()) if (at !== sameIndex) emit(session, { before: results[at] ?? null, after: null });
    emit({ start, end }, { before: sameIndex === -1 ? null : (results[sameIndex] ?? null), after });
  }

  /** The stream time at which the first session closes whose result is still to be emitted; Infinity if there is none. */
  async nextDueMs(): Promise<number> {
    const { gapMs, graceMs } = this.#options.windows;
    if (this.#unemitted !== null) for await (const [{ start: end }] of this.#unemitted.scan()) return end + gapMs + graceMs + 1;
    return Infinity;
  }

  /**
   * A lower bound for the timestamps of the results that are still to be emitted: no open session ends before it. Infinity without
   * `onClose`.
   */
  get pendingMs(): number {
    const { gapMs, graceMs } = this.#options.windows;
    return this.#unemitted === null ? Infinity : this.#time.streamMs - gapMs - graceMs;
  }

  /** Adds the deferred records that are due, then deletes closed sessions. With `onClose` it also emits their results. */
  async expire(): Promise<void> {
    await this.#outOfOrder.resumeUntil(this.#time.streamMs, (record, key, arrivalMs) => this.#add(record, key, arrivalMs));
    this.#bound.save();
    if (this.#unemitted === null) return await this.#sweep();
    // Scan the index up to the latest end that a closed session can have.
    const scanEnd = windowKeyPrefix(this.#bound.at(this.#time.streamMs));
    const closedEnds: Windowed<K>[] = [];
    for await (const [closed] of this.#unemitted.scan(null, scanEnd)) closedEnds.push(closed);
    // Sorted, so that the order does not depend on where transactions end.
    for (const closed of closedEnds.sort((one, other) => one.start - other.start)) {
      this.#unemitted.set(closed, null);
      const sessions = this.#sessions.get(closed.key) ?? [];
      const closedEnd = closed.start;
      const others = sessions.filter(({ end }) => end !== closedEnd);
      this.#sessions.set(closed.key, others.length === 0 ? null : others);
      for (const session of sessions.filter(({ end }) => end === closedEnd)) {
        const record = { timestamp: session.end, headers: [] };
        // If a later step fails, `attempt` undoes the state changes and the output of this emit.
        this.#context.attempt(() =>
          this.#context.forward(changeOf(record, closed.key, session, { before: null, after: this.#resultOf(session) })),
        );
      }
    }
  }

  #isClosed({ end }: Pick<Session, "end">, atMs: number): boolean {
    return end < this.#bound.at(atMs);
  }

  #resultOf({ result }: Session): A {
    return this.#options.values.decode(fromLatin1(result));
  }
}

function changeOf<A, K>(
  { timestamp, headers }: Pick<StreamRecord, "timestamp" | "headers">,
  key: K,
  { start, end }: Bounds,
  value: Change<A>,
): StreamRecord<Change<A>, Windowed<K>> {
  return { key: { key, start, end }, value, timestamp, headers };
}
