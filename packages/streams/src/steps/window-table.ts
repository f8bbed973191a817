import { type AggregationDefinition, copyingNext } from "../program/aggregation.ts";
import { windowKeyPrefix, windowedStoreCodec, windowedTopicCodec } from "../program/codecs.ts";
import { withNonFiniteNumbers } from "../program/numbers.ts";
import type { StreamRecord, Windowed } from "../record.ts";
import { Step, type Stores, type StepProcessor } from "../program/step.ts";
import type { TableInternals, WindowedTable, WindowResult } from "../program/table-internals.ts";
import { storedLatestMs, streamTimeStore } from "../state/step-time.ts";
import type { StoreDefinition } from "../state/store.ts";
import { handleLate, addLateTopic } from "./late-records.ts";
import { DELETED_UNTIL, OpenWindows, EMITTED_UNTIL, type WindowTimes } from "./open-windows.ts";

/** A kind of window: tumbling or hopping, calendar, or sliding. */
export interface WindowShape<A, V, K> extends WindowTimes {
  /**
   * Describes the windows, such as "sliding windows of 1000 ms". The text is recorded with the store, to detect incompatible changes of the
   * program.
   */
  readonly meaning: string;
  /** The stores that this kind of window needs in addition to the store of results. */
  readonly stores: readonly StoreDefinition[];
  /** Creates the worker that adds records to windows of this kind.
   * @param next computes a window's new result from its previous result and a record */
  open(stores: Stores, windows: OpenWindows<A, K>, next: AggregationDefinition<A, V, K>["next"]): WindowWorker<V, K>;
  /** The start times of a key's windows between `fromMs` and `toMs`, the earliest first. Some of these windows may have no result. */
  startsOf(stores: Stores, key: K, fromMs: number, toMs: number): Iterable<number>;
}

export type Punctuality = "in time" | "partly late" | "late";

export interface WindowWorker<V, K> {
  /** Adds a record to its windows.
   * @param arrivalMs windows that are closed at this time do not get the record
   * @returns whether all, some or none of the record's windows were open */
  take(record: StreamRecord<V, K>, key: K, arrivalMs: number): Punctuality;
  /** Called after the windows that begin in this range were deleted. */
  onWindowsDeleted?(fromMs: number, untilMs: number): Promise<void>;
}

/** Creates the table of a windowed aggregation, which has a result for each key and window.
 * @param aggregation its definition: the input, the codecs, how results are computed, and the topic for `late` records, if any */
export function windowTable<A, V, K>(
  aggregation: AggregationDefinition<A, V, K>,
  shape: WindowShape<A, V, K>,
): TableInternals<A, Windowed<K>> {
  const { kind, name, input, keys, values, late } = aggregation;
  // With `onClose`, each result is emitted only once, when its window closes.
  const { meaning, onClose } = shape;
  const store: StoreDefinition<A, Windowed<K>> = {
    name,
    meaning: `${kind} in ${meaning}`,
    key: windowedStoreCodec(keys),
    value: withNonFiniteNumbers(values),
  };
  // This store keeps the stream time of the step (a processor node in Kafka Streams), and two markers. Windows that start before
  // `EMITTED_UNTIL` have been emitted, and windows that start before `DELETED_UNTIL` have been deleted.
  const times = streamTimeStore(name);
  // A joined table with `onClose` looks up a result here only when its own window closes. Such a table adds itself to `neededBy`, so that
  // results are kept until it has emitted the same window.
  const windowed: WindowedTable = { times, onClose, neededBy: new Set() };
  const step = new Step({
    kind,
    inputs: [input],
    time: onClose ? "holds results" : "rejects late records",
    stores: [store, ...shape.stores, times],
    open(context): StepProcessor {
      const onAdvance = async (): Promise<void> => {
        const [fromMs, untilMs] = await windows.closeDueWindows();
        if (untilMs > fromMs) await worker.onWindowsDeleted?.(fromMs, untilMs);
      };
      const time = context.openTime(times, onAdvance, {
        name,
        graceMs: shape.graceMs,
        pendingMs: () => windows.pendingMs,
        nextDueMs: () => windows.nextDueMs(),
        // The stream time at which the results of all records up to `latestMs` have been emitted. With `onClose`, their last window must
        // have closed. A sliding window can start 1 ms after a record, and no kind of window that the record affects starts later. So wait
        // until that window closes.
        settledMs: (latestMs) => (onClose ? shape.endOf(latestMs + 1) + shape.graceMs + 1 : latestMs),
      });
      const windows = new OpenWindows(shape, context, context.store(store), time, windowed.neededBy);
      // The user's function may mutate the previous result. `copyingNext` wraps the aggregation's `next`, to give it a copy if the original
      // is still needed.
      const worker = shape.open(context, windows, copyingNext(context, aggregation));
      return {
        take(record: StreamRecord<V, K>) {
          const { key, value, timestamp } = record;
          if (key === null || value === null) return context.dropped(key === null ? "no key" : "no value");
          const punctuality = worker.take(record, key, time.receive(timestamp));
          if (punctuality === "late") handleLate(context, record, late);
          else if (punctuality === "partly late") context.dropped(punctuality);
        },
      };
    },
  });
  if (late !== undefined) addLateTopic(step, late);
  return {
    name,
    step,
    keys: store.key,
    topicKeys: windowedTopicCodec(keys),
    values,
    store,
    lookup(stores) {
      const [kept, timeStore] = [stores.store(store), stores.store(times)];
      // With `onClose`, joins find a result only once its window has closed and the result has been emitted.
      return { get: (key) => (onClose && key.start >= (timeStore.get(EMITTED_UNTIL) ?? 0) ? null : kept.get(key)) };
    },
    scan: (stores, fromMs, toMs) =>
      stores.store(store).scan(windowKeyPrefix(Math.max(0, fromMs)), toMs === Infinity ? null : windowKeyPrefix(Math.max(0, toMs + 1))),
    groupKeys: keys,
    windowed: [windowed],
    windowsOf(stores, key: K, fromMs, toMs) {
      const [kept, timeStore] = [stores.store(store), stores.store(times)];
      const results: WindowResult<A>[] = [];
      // Search only from the first window that is not deleted, up to the time of the latest record.
      const [first, last] = [Math.max(fromMs, timeStore.get(DELETED_UNTIL) ?? 0), Math.min(toMs, storedLatestMs(timeStore))];
      for (const start of shape.startsOf(stores, key, first, last)) {
        const end = shape.endOf(start);
        const value = kept.get({ key, start, end });
        if (value !== null) results.push({ start, end, value });
      }
      return results;
    },
  };
}
