import { type Codec, json, OptionError, string, type Topic, type TopicAccepting, topic as topicOf } from "@ottla/client";
import { computedTable } from "../steps/computed-table.ts";
import { foreignJoin } from "../steps/foreign-join.ts";
import { withFormerValues } from "../steps/former-values.ts";
import { repartitionTable } from "../steps/group-table.ts";
import { storedTable } from "../steps/stored-table.ts";
import { joinTables } from "../steps/table-join.ts";
import { sinkKeyCodec } from "../program/codecs.ts";
import { GroupedTable } from "./grouped-table.ts";
import { hasVaryingBytes, internalKeyCodec } from "../program/key-codecs.ts";
import type { Change, StreamRecord, Windowed } from "../record.ts";
import { unchanged, Step, type StepOptions, type TopicUse, writeTo } from "../program/step.ts";
import { checkedSync } from "../program/synchronous.ts";
import type { TableInternals } from "../program/table-internals.ts";
import {
  checkArguments,
  CODEC,
  FUNCTION,
  instanceOf,
  NAME,
  oneOf,
  optional,
  optionsOf,
  sourceParameters,
  TOPIC,
} from "../program/arguments.ts";
import { externalCodec, internalCodec, sourceCodec } from "../program/value-codecs.ts";

export interface ForeignJoinOptions {
  /** The name of the join's state; see `ResultOptions`. The default has the form `orders-by-customers`. */
  readonly name?: string;
}

/** The user's function that combines the two values of a join. */
type Pair = (value: unknown, match: unknown) => unknown;

/** The latest value of each key, which changes as records arrive. Made by {@link table}, and by counting and aggregating streams. */
export class Table<V, K = string> {
  /** @internal */
  readonly internals: TableInternals<V, K>;

  /** @internal */
  constructor(internals: TableInternals<V, K>) {
    this.internals = { ...internals, values: internalCodec(internals.values) };
    internals.step.table = this;
  }

  /** Keeps only the keys whose values fulfil a condition. */
  filter(keep: (value: V, key: K) => boolean): Table<V, K> {
    checkArguments("filter", arguments, { keep: FUNCTION });
    return this.#computed("filter", this.internals.values, (value, key) => (checkedSync(keep(value, key), "filter") ? value : null));
  }

  /** Changes each value; the key stays.
   * @param codec the codec of the new values, for topics; JSON by default */
  map<W>(change: (value: V, key: K) => W, codec: Codec<W> = json()): Table<W, K> {
    checkArguments("map", arguments, { change: FUNCTION, codec: optional(CODEC) });
    return this.#computed("map", codec, change);
  }

  /** Pairs the values of the two tables for each key that both have. The tables must have the same keys and be co-partitioned. */
  join<W, R>(other: Table<W, K>, pair: (value: V, other: W) => R): Table<R, K>;
  /**
   * Joins by a foreign key, such as orders with their customers: for each value of this table, `key` returns the key to look up in the
   * other table. The result has the keys of this table, and is updated when either table changes. If a value of the other table changes,
   * all results that use it are updated in one transaction.
   */
  join<W, N, R>(
    other: Table<W, N>,
    key: (value: V, key: K) => N | null,
    pair: (value: V, other: W) => R,
    options?: ForeignJoinOptions,
  ): Table<R, K>;
  join(other: unknown, ...options: readonly unknown[]): Table<unknown, K> {
    return this.#join("join", other, options, false);
  }

  /** As `join`, but keys that only this table has are paired with null. */
  leftJoin<W, R>(other: Table<W, K>, pair: (value: V, other: W | null) => R): Table<R, K>;
  /** As `join`, but a value is paired with null if its foreign key is null or missing from the other table. */
  leftJoin<W, N, R>(
    other: Table<W, N>,
    key: (value: V, key: K) => N | null,
    pair: (value: V, other: W | null) => R,
    options?: ForeignJoinOptions,
  ): Table<R, K>;
  leftJoin(other: unknown, ...options: readonly unknown[]): Table<unknown, K> {
    return this.#join("leftJoin", other, options, true);
  }

  /** As {@link join}, but keys that only one of the tables has are paired with null. */
  outerJoin<W, R>(other: Table<W, K>, pair: (value: V | null, other: W | null) => R): Table<R, K> {
    checkArguments("outerJoin", arguments, { other: TABLE, pair: FUNCTION });
    const pairOf = (value: V | null, match: W | null): R | null => (value === null && match === null ? null : pair(value, match));
    return new Table(joinTables("outerJoin", this.internals, other.internals, pairOf));
  }

  /** Groups the values by another key, to count them or to compute something from them. Values whose key is null are in no group. */
  groupBy(key: (value: V, key: K) => string | null): GroupedTable<V, string>;
  groupBy<N>(key: (value: V, key: K) => N | null, keys: Codec<N>): GroupedTable<V, N>;
  groupBy(key: (value: V, key: K) => unknown, keys: Codec<unknown> = string()): GroupedTable<V, unknown> {
    checkArguments("groupBy", arguments, { key: FUNCTION, keys: optional(CODEC) });
    return new GroupedTable(repartitionTable(this.internals, key, internalKeyCodec(keys)), Table);
  }

  /**
   * Writes each change to a topic. A deleted key becomes a tombstone, so the topic may be compacted. If the topic's keys are text, a
   * windowed key is written as JSON.
   */
  to(to: string | TopicAccepting<V, K> | TopicAccepting<V, K extends Windowed<unknown> ? string : K>): this {
    checkArguments("to", arguments, { to: TOPIC });
    const { step, keys, topicKeys = keys, values } = this.internals;
    const target = typeof to === "string" ? topicOf(to, externalCodec(values), { key: externalCodec(topicKeys) }) : to;
    writeTo(step, { ...target, key: sinkKeyCodec(topicKeys, target.key), isInternal: false }, (change) => (change as Change<V>).after);
    return this;
  }

  #computed<W>(kind: string, values: Codec<W>, change: (value: V, key: K) => W | null): Table<W, K> {
    return new Table(computedTable(kind, this.internals, values, change));
  }

  #join(kind: string, other: unknown, rest: readonly unknown[], isLeftJoin: boolean): Table<unknown, K> {
    const [first, second, options] = rest;
    const byForeignKey = { key: FUNCTION, pair: FUNCTION, options: optionsOf({ name: NAME }) };
    checkArguments(kind, [other, ...rest], { other: TABLE, ...(second === undefined ? { pair: FUNCTION } : byForeignKey) });
    // join(other, pair) joins by the tables' own keys; join(other, key, pair, options) joins by a foreign key.
    if (second === undefined) {
      const pair = first as Pair;
      return new Table(
        joinTables(kind, this.internals, (other as Table<unknown, K>).internals, (value, match) =>
          value === null || (match === null && !isLeftJoin) ? null : pair(value, match),
        ),
      );
    }
    const { internals } = other as Table<unknown, unknown>;
    if (internals.groupKeys !== undefined)
      throw new OptionError(
        "other",
        `Cannot join "${this.internals.name}" by a foreign key with "${internals.name}": its keys are windowed; first re-key its results with groupBy`,
      );
    const { name = `${this.internals.name}-by-${internals.name}` } = (options as ForeignJoinOptions | undefined) ?? {};
    const [key, pair] = [first as (value: V, key: K) => unknown, second as Pair];
    return new Table(foreignJoin({ kind, name, table: this.internals, other: internals, isOuter: isLeftJoin, key, pair }));
  }
}

/** @internal */
export const TABLE = instanceOf(Table, "a table");

export interface TopicTableOptions<K, KeyInput = K> {
  /** The codec of the keys. Text by default. */
  readonly key?: Codec<K, KeyInput>;
  /**
   * How a join with a stream reads the table.
   * - `first` (default): before the stream, so that even old records of the stream are joined with the latest values.
   * - `by-time`: together with the stream, in the order of timestamps, so that each record is joined with the value that its key had at
   *   that time.
   */
  readonly read?: "first" | "by-time";
}

/** The latest value of each key of a topic. Null values delete their keys. */
export function table<V, K, I = V, KI = K>(topic: Topic<V, K, I, KI>, options?: Pick<TopicTableOptions<K>, "read">): Table<V, K>;
export function table<V, K = string, I = V, KI = K>(topic: string, values: Codec<V, I>, options?: TopicTableOptions<K, KI>): Table<V, K>;
export function table(
  from: string | Topic<unknown, unknown>,
  second?: Codec<unknown> | TopicTableOptions<unknown>,
  third?: TopicTableOptions<unknown>,
): Table<unknown, unknown> {
  checkArguments("table", arguments, sourceParameters(from, { read: oneOf("first", "by-time") }));
  const isTopicName = typeof from === "string";
  const options = (isTopicName ? third : (second as TopicTableOptions<unknown>)) ?? {};
  const { key = string(), read = "first" } = options;
  const { name, ...codecs } = isTopicName ? topicOf(from, second as Codec<unknown>, { key }) : from;
  const source = { reads: { name, ...codecs, isInternal: false }, isReadFirst: read === "first" };
  const own = { key: internalKeyCodec(codecs.key), value: codecs.value.stored === undefined ? codecs.value : sourceCodec(codecs.value) };
  const stored = storedTable({
    kind: "table",
    ...(hasVaryingBytes(codecs.key) ? repartitioned(source, { name: `${name}-by-key`, ...own, isInternal: true, copyOf: name }) : source),
    convert: unchanged,
    // `meaning` describes the store's content. State that was written under another description is incompatible.
    store: { name, meaning: "table", ...own },
    createUpdater: () => latest,
  });
  // A table that is read by time also stores its earlier values, so that a record is joined with the value at its timestamp.
  return new Table(read === "first" ? stored : withFormerValues(stored));
}

/** Copies the records of a table's topic, tombstones included, to an internal topic.
 * @returns the options of the step that reads the copy */
function repartitioned(
  source: Pick<StepOptions, "reads" | "isReadFirst">,
  copy: TopicUse,
): Pick<StepOptions, "reads" | "isReadFirst" | "after"> {
  const reader = new Step({
    kind: "stream",
    ...source,
    convert: unchanged,
    open: ({ forward, dropped }) => ({ take: (record) => (record.key === null ? dropped("no key") : forward(record)) }),
  });
  // Even a table that is read by time may be ahead of the stream, because it keeps its former values.
  return { reads: copy, isReadFirst: true, after: writeTo(reader, copy) };
}

/** Updates a key of the table: the record's value replaces the former value. */
function latest<V>(_: V | null, { value }: StreamRecord<V | null>): V | null {
  return value;
}
