import { groupTable, type AddAndSubtract } from "../steps/group-table.ts";
import { type GroupInternals, defineAggregation, RESULT_OPTIONS, type ResultOptions } from "../program/aggregation.ts";
import { checkArguments, FUNCTION } from "../program/arguments.ts";
import type { Table } from "./table.ts";

/** The class {@link Table} is passed as an argument, because importing it would create a cycle: table.ts imports this file. */
type TableClass = typeof Table;

/**
 * The values of a table, grouped by another key. When a value changes, the former one is subtracted from its group and the new one is
 * added, so that each key counts once. A group without values has no result. Made by `groupBy` of a table.
 */
export class GroupedTable<V, K> {
  /** The input: its name, its codecs, and a way to repartition it by the new key. */
  readonly #internals: GroupInternals<V, K>;
  readonly #Table: TableClass;

  /** @internal */
  constructor(internals: GroupInternals<V, K>, Table: TableClass) {
    this.#internals = internals;
    this.#Table = Table;
  }

  /** Counts the values of each group. */
  count(options: ResultOptions<number> = {}): Table<number, K> {
    checkArguments("count", arguments, { options: RESULT_OPTIONS });
    return this.#result("count", options, { add: (count) => (count ?? 0) + 1, subtract: (count) => count - 1 });
  }

  /** Combines the values of each group.
   * @param subtract removes a value that `add` has combined before */
  reduce(add: (all: V, value: V) => V, subtract: (all: V, value: V) => V, options: ResultOptions<V> = {}): Table<V, K> {
    checkArguments("reduce", arguments, { add: FUNCTION, subtract: FUNCTION, options: RESULT_OPTIONS });
    return this.#result(
      "reduce",
      { codec: this.#internals.values, ...options },
      { add: (all, value) => (all === null ? value : add(all, value)), subtract },
    );
  }

  /** Computes a result from the values of each group.
   * @param begin returns the result before the first value
   * @param add returns the next result. It may modify the former one and return that
   * @param subtract removes a value that was added before */
  aggregate<A>(
    begin: () => A,
    add: (all: A, value: V) => A,
    subtract: (all: A, value: V) => A,
    options: ResultOptions<A> = {},
  ): Table<A, K> {
    checkArguments("aggregate", arguments, { begin: FUNCTION, add: FUNCTION, subtract: FUNCTION, options: RESULT_OPTIONS });
    return this.#result("aggregate", options, { add: (all, value) => add(all ?? begin(), value), subtract });
  }

  /** Adds an aggregation step to the program, and returns the table of its results. */
  #result<A>(kind: string, options: ResultOptions<A>, aggregation: AddAndSubtract<A, V>): Table<A, K> {
    return new this.#Table(groupTable(defineAggregation(kind, this.#internals, options, aggregation)));
  }
}
