import { type Codec } from "@ottla/client";
import type { StoreDefinition } from "../state/store.ts";
import type { Step, Stores } from "./step.ts";

/** Reads the present value of a key in one task. */
export interface Lookup<V, K> {
  /** @param atMs for tables with `read: "by-time"`, asks for the value at this time; by default the current value */
  get(key: K, atMs?: number): V | null;
}

/** The internals of a {@link Table}: the step (processor node) that emits its changes, its codecs, and the ways to read its values. */
export interface TableInternals<V, K> {
  /** The base for the default names of stores and internal topics. */
  readonly name: string;
  readonly step: Step;
  readonly keys: Codec<K>;
  /** The codec of keys in topics, if it differs from the codec in stores. */
  readonly topicKeys?: Codec<K>;
  readonly values: Codec<V>;
  /** The store with the values; null for a table that is computed from another. */
  readonly store: StoreDefinition<V, K> | null;
  lookup(stores: Stores): Lookup<V, K>;
  /** Yields all keys with their values. For a windowed table, only the windows that begin between `fromMs` and `toMs`. */
  scan(stores: Stores, fromMs: number, toMs: number): AsyncIterable<readonly [key: K, value: V]>;
  /**
   * Whether one input record may cause two changes of a key. That happens in a join whose two sides derive from the same topic. The value
   * between the two changes pairs one side's new value with the other side's old one, so the table never really had it.
   */
  readonly changesTwice?: boolean;
  /** The codec of the keys without their windows; only tables with windows have it. */
  readonly groupKeys?: Codec<unknown>;
  /** Finds the results of a key whose windows begin between two times; only tables with windows have it. */
  windowsOf?(stores: Stores, key: unknown, fromMs: number, toMs: number): WindowResult<V>[];
  /** The time-windowed tables from which this table is computed, itself included. Session tables are not listed. */
  readonly windowed?: readonly WindowedTable[];
  /**
   * The stores of earlier values, for lookups by time. This table and each table that it is computed from has one if it has
   * `read: "by-time"`.
   */
  readonly former?: readonly FormerValues[];
}

/** Where a table stores its earlier values, for the steps that look them up. */
interface FormerValues {
  /** The step that stores them. Steps that look up values depend on it. */
  readonly step: Step;
  /**
   * The store in which that step keeps its stream time. That time follows the timestamps of the records that look up values, not those of
   * the table.
   */
  readonly times: StoreDefinition<number, string>;
}

/** Describes a table with time windows, for joins with it. */
export interface WindowedTable {
  /** The store that keeps the table's stream time. */
  readonly times: StoreDefinition<number, string>;
  /** Whether each result is emitted once, when its window closes. */
  readonly onClose: boolean;
  /**
   * The stream-time stores of the joined tables that emit a result only when its window closes. Such a table looks up this table's result
   * only then, which may be much later. So this table keeps a result until the stream time of each of those tables has passed the window.
   */
  readonly neededBy: Set<StoreDefinition<number, string>>;
}

export interface WindowResult<V> {
  readonly start: number;
  readonly end: number;
  readonly value: V;
}
