import { calendarWindows } from "../steps/calendar-windows.ts";
import { resultTable } from "../steps/stored-table.ts";
import { sessionTable } from "../steps/session-table.ts";
import { slidingWindows } from "../steps/sliding-windows.ts";
import { timeWindows } from "../steps/time-windows.ts";
import { windowTable } from "../steps/window-table.ts";
import {
  counting,
  type GroupInternals,
  type SessionMerger,
  reduceAggregation,
  type AggregationDefinition,
  defineAggregation,
  RESULT_OPTIONS,
  type ResultOptions,
  checkedResult,
} from "../program/aggregation.ts";
import { checkArguments, FUNCTION } from "../program/arguments.ts";
import type { StreamRecord, Windowed } from "../record.ts";
import { Table } from "./table.ts";
import { type CalendarWindows, type SessionWindows, type SlidingWindows, type TimeWindows, WINDOWS } from "../program/windows.ts";
import { externalCodec } from "../program/value-codecs.ts";

/** The methods of all grouped streams. `R` is the key type of the results: `K`, or `Windowed<K>` for windowed groups. */
abstract class Countable<V, K, R> {
  /** The internals of the grouped stream: its name, its codecs, and a way to repartition it by key.
   * @internal */
  protected readonly internals: GroupInternals<V, K>;

  /** @internal */
  constructor(internals: GroupInternals<V, K>) {
    this.internals = internals;
  }

  count(options: ResultOptions<number> = {}): Table<number, R> {
    checkArguments("count", arguments, { options: RESULT_OPTIONS });
    return this.tableOf(defineAggregation("count", this.internals, options, counting));
  }

  /** Combines all values, the first with the second, the result with the third and so on. */
  reduce(combine: (all: V, value: V) => V, options: ResultOptions<V> = {}): Table<V, R> {
    checkArguments("reduce", arguments, { combine: FUNCTION, options: RESULT_OPTIONS });
    return this.tableOf(
      defineAggregation(
        "reduce",
        this.internals,
        { codec: this.internals.values, ...options },
        reduceAggregation(combine, this.internals.values),
      ),
    );
  }

  /** Builds the table that holds the results. The definition names the input and the store, and says how results are computed.
   * @internal */
  protected abstract tableOf<A>(definition: AggregationDefinition<A, V, K> & SessionMerger<A>): Table<A, R>;
}

/** The methods of grouped streams whose results never have to be merged, that is, all except session windows. */
abstract class Computable<V, K, R> extends Countable<V, K, R> {
  /** Computes a result from all values.
   * @param begin returns the result before the first value
   * @param add returns the next result. It may modify the former one and return that */
  aggregate<A>(begin: () => A, add: (all: A, value: V, record: StreamRecord<V, K>) => A, options: ResultOptions<A> = {}): Table<A, R> {
    checkArguments("aggregate", arguments, { begin: FUNCTION, add: FUNCTION, options: RESULT_OPTIONS });
    return this.tableOf(defineAggregation("aggregate", this.internals, options, adding(begin, add)));
  }

  /** @internal */
  protected abstract override tableOf<A>(definition: AggregationDefinition<A, V, K>): Table<A, R>;
}

/** The records of a stream, grouped by key. Made by `group` and `groupBy` of a stream. */
export class Grouped<V, K> extends Computable<V, K, K> {
  /** Gives each key a result for each window, instead of one for all time. */
  window(windows: TimeWindows | CalendarWindows | SlidingWindows): GroupedWindows<V, K>;
  window(windows: SessionWindows): GroupedSessions<V, K>;
  window(windows: TimeWindows | CalendarWindows | SlidingWindows | SessionWindows): GroupedWindows<V, K> | GroupedSessions<V, K> {
    checkArguments("window", arguments, { windows: WINDOWS });
    return windows.kind === "session" ? new GroupedSessions(this.internals, windows) : new GroupedWindows(this.internals, windows);
  }

  /** @internal */
  protected override tableOf<A>(definition: AggregationDefinition<A, V, K>): Table<A, K> {
    return new Table(resultTable(definition));
  }
}

/** The records of a stream, grouped by key and window. */
export class GroupedWindows<V, K> extends Computable<V, K, Windowed<K>> {
  readonly #windows: TimeWindows | CalendarWindows | SlidingWindows;

  /** @internal */
  constructor(internals: GroupInternals<V, K>, windows: TimeWindows | CalendarWindows | SlidingWindows) {
    super(internals);
    this.#windows = windows;
  }

  /** @internal */
  protected override tableOf<A>(aggregation: AggregationDefinition<A, V, K>): Table<A, Windowed<K>> {
    const windows = this.#windows;
    const definition = { ...aggregation, ...lateRecords(this.internals, windows) };
    if (windows.kind === "time") return new Table(windowTable(definition, timeWindows(windows)));
    if (windows.kind === "calendar") return new Table(windowTable(definition, calendarWindows(windows)));
    return new Table(windowTable(definition, slidingWindows(windows, definition.name, definition.keys, this.internals.values)));
  }
}

/** The records of a stream, grouped by key and session window. */
export class GroupedSessions<V, K> extends Countable<V, K, Windowed<K>> {
  readonly #windows: SessionWindows;

  /** @internal */
  constructor(internals: GroupInternals<V, K>, windows: SessionWindows) {
    super(internals);
    this.#windows = windows;
  }

  /** As {@link Grouped.aggregate}, for each session.
   * @param merge combines the results of two sessions when a late record closes the gap between them */
  aggregate<A>(
    begin: () => A,
    add: (all: A, value: V, record: StreamRecord<V, K>) => A,
    merge: (one: A, other: A) => A,
    options: ResultOptions<A> = {},
  ): Table<A, Windowed<K>> {
    checkArguments("aggregate", arguments, { begin: FUNCTION, add: FUNCTION, merge: FUNCTION, options: RESULT_OPTIONS });
    return this.tableOf(
      defineAggregation("aggregate", this.internals, options, {
        ...adding(begin, add),
        merge: (one: A, other: A) => checkedResult(merge(one, other), "aggregate"),
      }),
    );
  }

  /** @internal */
  protected override tableOf<A>(definition: AggregationDefinition<A, V, K> & SessionMerger<A>): Table<A, Windowed<K>> {
    const options = {
      ...definition,
      ...lateRecords(this.internals, this.#windows),
      windows: this.#windows,
      inputValues: this.internals.values,
    };
    return new Table(sessionTable(options));
  }
}

/** The `late` field of an aggregation: the topic for late records, if the windows have one. */
function lateRecords<V, K>(
  { keys, values }: GroupInternals<V, K>,
  { lateTopic }: Pick<TimeWindows, "lateTopic">,
): Pick<AggregationDefinition<V, V, K>, "late"> {
  return lateTopic === null ? {} : { late: { name: lateTopic, key: externalCodec(keys), value: externalCodec(values), isInternal: false } };
}

/**
 * Builds an aggregation from the user's `begin` and `add`. `next` gets the result so far as `all`, which is null before the first record.
 */
function adding<A, V, K>(begin: () => A, add: (all: A, value: V, record: StreamRecord<V, K>) => A) {
  return {
    next: (all: A | null, record: StreamRecord<V, K>): A =>
      checkedResult(add(all ?? checkedResult(begin(), "aggregate"), record.value, record), "aggregate"),
  };
}
