import { type Codec, json, string, type Topic, type TopicAccepting, topic as topicOf } from "@ottla/client";
import { isThenable } from "@ottla/host";
import { mapAsync } from "../steps/map-async.ts";
import { processStep, type OwnStepOptions } from "../steps/process-step.ts";
import { streamJoin } from "../steps/stream-join.ts";
import { globalTableJoin, streamTableJoin } from "../steps/stream-table-join.ts";
import { sinkKeyCodec } from "../program/codecs.ts";
import { type Duration, toMs } from "../program/duration.ts";
import { GlobalTable } from "../program/global-table.ts";
import { graceOf } from "../program/grace.ts";
import { Grouped } from "./grouped.ts";
import { hasVaryingBytes, internalKeyCodec } from "../program/key-codecs.ts";
import { checkSameKeyCodec, checkedKey } from "../program/keys.ts";
import { type Change, type StreamRecord, type Windowed, withValue } from "../record.ts";
import { unchanged, Step, type StepContext, type StepProcessor, writeTo } from "../program/step.ts";
import { checkedIterable, checkedSync } from "../program/synchronous.ts";
import { TABLE, Table } from "./table.ts";
import {
  checkArguments,
  CODEC,
  duration,
  either,
  FUNCTION,
  instanceOf,
  isObject,
  type Kind,
  NAME,
  optional,
  optionsOf,
  sourceParameters,
  TOPIC,
} from "../program/arguments.ts";
import { externalCodec, internalCodec, sourceCodec } from "../program/value-codecs.ts";

export interface StreamOptions<V, K, KeyInput = K> {
  /** The codec of the keys. Text by default. */
  readonly key?: Codec<K, KeyInput>;
  /** Returns the time of a record, in milliseconds since the Unix epoch. By default that is its timestamp. */
  readonly time?: (value: V, record: StreamRecord<V, K>) => number;
}

export interface AsyncMapOptions<W> {
  /** How many calls may run at the same time in each task. 100 by default. */
  readonly concurrency?: number;
  /** The longest time for a call. 5 s by default. */
  readonly timeout?: Duration;
  /** The codec of the new values, for internal topics. JSON by default. */
  readonly codec?: Codec<W>;
}

export interface JoinWithin {
  /** The largest difference between the timestamps of two records that are joined. */
  readonly within: Duration;
  /** By how much a record may be late and still find matches. 2 minutes by default, which is how long a producer retries. */
  readonly grace?: Duration;
  /** The name of the join's state; see `ResultOptions`. */
  readonly name?: string;
}

/** The internals of a {@link Stream}. */
interface StreamInternals<V, K> {
  /** The base for the default names of stores and internal topics. */
  readonly name: string;
  /** The step that emits the stream's records. A step is a node of the program's graph, like a processor node in Kafka Streams. */
  readonly step: Step;
  readonly keys: Codec<K>;
  readonly values: Codec<V>;
  /** Whether the records were re-keyed and not repartitioned yet, so that records with the same key may be in different partitions. */
  readonly needsRepartition: boolean;
}

/** The records of a topic, or the output of a step. Each method returns a new stream and leaves this one as it is. */
export class Stream<V, K = string> {
  /** @internal */
  readonly internals: StreamInternals<V, K>;

  /** @internal */
  constructor(internals: StreamInternals<V, K>) {
    this.internals = { ...internals, keys: internalKeyCodec(internals.keys), values: internalCodec(internals.values) };
  }

  filter(keep: (value: V, record: StreamRecord<V, K>) => boolean): Stream<V, K> {
    checkArguments("filter", arguments, { keep: FUNCTION });
    return this.#appendEach("filter", this.internals.values, (record, { forward }) => {
      if (checkedSync(keep(record.value, record), "filter")) forward(record);
    });
  }

  /** Changes each value; the key stays.
   * @param codec the codec of the new values, for topics; JSON by default */
  map<W>(change: (value: V, record: StreamRecord<V, K>) => W, codec: Codec<W> = json()): Stream<W, K> {
    checkArguments("map", arguments, { change: FUNCTION, codec: optional(CODEC) });
    const convert = (record: StreamRecord): StreamRecord => {
      const value = change(record.value as V, record as StreamRecord<V, K>);
      if (isThenable(value)) throw new TypeError("map does not wait for promises: use mapAsync");
      return withValue(record, value);
    };
    return this.#append("map", codec, ({ forward }) => ({ take: (record) => forward(convert(record)) }), convert);
  }

  /** Turns each record into any number of records. */
  flatMap<W>(change: (value: V, record: StreamRecord<V, K>) => Iterable<W>, codec: Codec<W> = json()): Stream<W, K> {
    checkArguments("flatMap", arguments, { change: FUNCTION, codec: optional(CODEC) });
    return this.#appendEach("flatMap", codec, (record, { forward }) => {
      for (const value of checkedIterable(change(record.value, record), "flatMap")) forward(withValue(record, value));
    });
  }

  /**
   * Changes each value with an asynchronous function, such as a call to a service. Records with the same key stay in order. After a
   * failure, the function may be called again for records whose transaction was aborted.
   * @param change gets a signal that aborts after `timeout`; the record then counts as failed
   */
  mapAsync<W>(
    change: (value: V, record: StreamRecord<V, K>, signal: AbortSignal) => Promise<W>,
    options: AsyncMapOptions<W> = {},
  ): Stream<W, K> {
    checkArguments("mapAsync", arguments, {
      change: FUNCTION,
      options: optionsOf({ concurrency: COUNT, timeout: duration(1), codec: CODEC }),
    });
    const { concurrency = 100, timeout = "5s", codec = json<W>() } = options;
    const timeoutMs = toMs("timeout", timeout, 1);
    return this.#append("mapAsync", codec, (context) => mapAsync(context, { keys: this.internals.keys, change, concurrency, timeoutMs }));
  }

  /** Calls a function for each record, for example to log it, and passes the record on unchanged. */
  peek(look: (value: V, record: StreamRecord<V, K>) => void): Stream<V, K> {
    checkArguments("peek", arguments, { look: FUNCTION });
    const open = ({ forward }: StepContext): StepProcessor => ({
      take(record: StreamRecord<V, K>) {
        look(record.value, record);
        forward(record);
      },
    });
    return this.#append("peek", this.internals.values, open, unchanged);
  }

  /** The records of both streams. */
  merge(other: Stream<V, K>): Stream<V, K> {
    checkArguments("merge", arguments, { other: STREAM });
    checkSameKeyCodec(this.internals, other.internals);
    const step = new Step({
      kind: "merge",
      inputs: [this.internals.step, other.internals.step],
      convert: unchanged,
      open: ({ forward }) => ({ take: forward }),
    });
    return new Stream({ ...this.internals, step, needsRepartition: this.internals.needsRepartition || other.internals.needsRepartition });
  }

  /**
   * Splits the stream: each record goes to the first branch whose condition it meets, or to `rest` if it meets none. The conditions are
   * tested in the order of the object's keys. So avoid branch names that are integers, such as `100`: JavaScript puts such keys before all
   * others, the smallest first.
   */
  branch<const B extends string>(
    conditions: Readonly<Record<B, (value: V, record: StreamRecord<V, K>) => boolean>>,
  ): Record<B | "rest", Stream<V, K>> {
    checkArguments("branch", arguments, { conditions: CONDITIONS });
    const names = Object.keys(conditions) as B[];
    const chosen = (record: StreamRecord<V, K>): B | "rest" =>
      names.find((name) => checkedSync(conditions[name](record.value, record), "branch")) ?? "rest";
    const branches = [...names, "rest" as const].map((name) => [
      name,
      this.#appendEach(`branch ${name}`, this.internals.values, (record, { forward }) => {
        if (chosen(record) === name) forward(record);
      }),
    ]);
    return Object.fromEntries(branches) as Record<B | "rest", Stream<V, K>>;
  }

  /** Gives records another key. Records whose key is null are dropped by steps that need one. */
  keyBy(key: (value: V, record: StreamRecord<V, K>) => string | null): Stream<V>;
  keyBy<N>(key: (value: V, record: StreamRecord<V, K>) => N | null, keys: Codec<N>): Stream<V, N>;
  keyBy(key: (value: V, record: StreamRecord<V, K>) => unknown, keys: Codec<unknown> = string()): Stream<V, unknown> {
    checkArguments("keyBy", arguments, { key: FUNCTION, keys: optional(CODEC) });
    const convert = (record: StreamRecord): StreamRecord => {
      const { value, timestamp, headers } = record;
      return { key: checkedKey(key(value as V, record as StreamRecord<V, K>), "keyBy"), value, timestamp, headers };
    };
    const open = ({ forward }: StepContext): StepProcessor => ({ take: (record) => forward(convert(record)) });
    const step = new Step({ kind: "keyBy", inputs: [this.internals.step], convert, open });
    return new Stream({ ...this.internals, step, keys, needsRepartition: true });
  }

  /** Groups records by key, to count them or to compute something from their values. */
  group(): Grouped<V, K> {
    checkArguments("group", arguments, {});
    const { name, keys, values } = this.internals;
    // The repartition topic is named after the aggregation's result, which is not known yet, so `Grouped` repartitions later.
    return new Grouped({ name, keys, values, repartition: (result) => this.#repartitioned(`${result}-input`).internals.step });
  }

  /** The same as `keyBy(…).group()`. */
  groupBy(key: (value: V, record: StreamRecord<V, K>) => string | null): Grouped<V, string>;
  groupBy<N>(key: (value: V, record: StreamRecord<V, K>) => N | null, keys: Codec<N>): Grouped<V, N>;
  groupBy(key: (value: V, record: StreamRecord<V, K>) => unknown, keys: Codec<unknown> = string()): Grouped<V, unknown> {
    checkArguments("groupBy", arguments, { key: FUNCTION, keys: optional(CODEC) });
    return this.keyBy(key, keys).group();
  }

  /** Pairs each record with the present value of its key in a table. Records without a match are left out. */
  join<W, R>(other: Table<W, K>, pair: (value: V, match: W) => R): Stream<R, K>;
  /** Pairs each record with the table's value for the key that `key` returns. That key becomes the record's key. */
  join<W, N, R>(other: Table<W, N>, key: (value: V, record: StreamRecord<V, K>) => N | null, pair: (value: V, match: W) => R): Stream<R, N>;
  /** Pairs each record with the global table's value for the key that `key` returns. The record keeps its own key. */
  join<W, N, R>(
    other: GlobalTable<W, N>,
    key: (value: V, record: StreamRecord<V, K>) => N | null,
    pair: (value: V, match: W) => R,
  ): Stream<R, K>;
  /** Pairs records of both streams that have the same key, and timestamps no further apart than `within`. */
  join<W, R>(other: Stream<W, K>, pair: (value: V, match: W) => R, within: JoinWithin): Stream<R, K>;
  join(other: unknown, ...options: readonly unknown[]): Stream<unknown, unknown> {
    return this.#join("join", other, options, { left: false, right: false });
  }

  /** As `join`, but a record without a match is paired with null. */
  leftJoin<W, R>(other: Table<W, K>, pair: (value: V, match: W | null) => R): Stream<R, K>;
  leftJoin<W, N, R>(
    other: Table<W, N>,
    key: (value: V, record: StreamRecord<V, K>) => N | null,
    pair: (value: V, match: W | null) => R,
  ): Stream<R, N>;
  leftJoin<W, N, R>(
    other: GlobalTable<W, N>,
    key: (value: V, record: StreamRecord<V, K>) => N | null,
    pair: (value: V, match: W | null) => R,
  ): Stream<R, K>;
  /** As `join`, but a record of this stream without a match is paired with null, once no match can arrive any more. */
  leftJoin<W, R>(other: Stream<W, K>, pair: (value: V, match: W | null) => R, within: JoinWithin): Stream<R, K>;
  leftJoin(other: unknown, ...options: readonly unknown[]): Stream<unknown, unknown> {
    return this.#join("leftJoin", other, options, { left: true, right: false });
  }

  /** As `join`, but a record of either stream without a match is paired with null, once no match can arrive any more. */
  outerJoin<W, R>(other: Stream<W, K>, pair: (value: V | null, match: W | null) => R, within: JoinWithin): Stream<R, K> {
    checkArguments("outerJoin", arguments, STREAM_JOIN_PARAMETERS);
    return this.#join("outerJoin", other, [pair, within], { left: true, right: true }) as Stream<R, K>;
  }

  /**
   * Runs a custom step. It has state for each key, can emit any number of records for each input record, and can set alarms (timers) that
   * fire as stream time advances.
   */
  process<S, W>(options: OwnStepOptions<V, S, W, K>): Stream<W, K>;
  /** The overload for a custom step whose output values have the type of its input values. */
  process<S>(options: OwnStepOptions<V, S, V, K>): Stream<V, K>;
  process<S, W>(options: OwnStepOptions<V, S, W, K>): Stream<W, K> {
    checkArguments("process", arguments, {
      options: optionsOf({ wake: FUNCTION, state: CODEC, codec: CODEC }, { name: NAME, each: FUNCTION }),
    });
    const { internals } = this.#repartitioned(`${options.name}-input`);
    return new Stream({
      ...internals,
      step: processStep(internals.step, internals.keys, internals.values, options),
      values: options.codec ?? json<W>(),
    });
  }

  /** Writes the records to a topic. If its keys are text, a windowed key is written as JSON. */
  to(to: string | TopicAccepting<V, K> | TopicAccepting<V, K extends Windowed<unknown> ? string : K>): this {
    checkArguments("to", arguments, { to: TOPIC });
    const { step, keys, values } = this.internals;
    const target = typeof to === "string" ? topicOf(to, externalCodec(values), { key: externalCodec(keys) }) : to;
    writeTo(step, { ...target, key: sinkKeyCodec(keys, target.key), isInternal: false });
    return this;
  }

  /**
   * Implements all overloads of the joins.
   * @param options the arguments after `other`: (pair, within) for a stream, (key, pair) for a global table, and (pair) or (key, pair) for
   *   a table
   * @param emitsUnmatched for each side, whether its records are also emitted without a match
   */
  #join(
    kind: string,
    other: unknown,
    options: readonly unknown[],
    emitsUnmatched: { left: boolean; right: boolean },
  ): Stream<unknown, unknown> {
    checkArguments(kind, [other, ...options], joinParameters(other, options.length));
    const isOuter = emitsUnmatched.left;
    if (other instanceof Stream) return this.#joinStream(kind, other, options[0] as Pair, options[1] as JoinWithin, emitsUnmatched);
    if (other instanceof GlobalTable) {
      const [key, pair] = options as [KeyOf, Pair];
      const step = globalTableJoin({ kind, input: this.internals.step, table: other, isOuter, key, pair });
      return new Stream<unknown, unknown>({ ...this.internals, step, values: json() });
    }
    const table = (other as Table<unknown, unknown>).internals;
    // The arguments are (pair) or (key, pair), so `pair` is always the last one.
    const [pair, key] = options.toReversed() as [Pair, KeyOf | undefined];
    const keyed = key === undefined ? (this as Stream<V, unknown>) : this.keyBy(key, table.keys);
    checkSameKeyCodec(keyed.internals, table);
    const { internals } = keyed.#repartitioned(`${this.internals.name}-by-${table.name}`);
    // A repeated record would be joined twice, which does not happen to a stream that is not repartitioned.
    const queue = {
      name: `${internals.name}-for-${table.name}`,
      key: internals.keys,
      value: internals.values,
      isInternal: true,
      isTransactional: true,
    };
    // With `needsKey`, an inner join counts a record without a key in the statistics of dropped records. The user's key function may return
    // null on purpose, so such records are not counted.
    const step = streamTableJoin({ kind, input: internals.step, table, isOuter, needsKey: key === undefined, pair, queue });
    return new Stream({ ...internals, step, values: json() });
  }

  #joinStream(
    kind: string,
    other: Stream<unknown, unknown>,
    pair: Pair,
    options: JoinWithin,
    emitsUnmatched: { left: boolean; right: boolean },
  ): Stream<unknown, unknown> {
    const { name = `${this.internals.name}-with-${other.internals.name}`, within, grace } = options;
    checkSameKeyCodec(this.internals, other.internals);
    const [left, right] = [this.#repartitioned(`${name}-left-input`).internals, other.#repartitioned(`${name}-right-input`).internals];
    const step = streamJoin({
      kind,
      name,
      keys: left.keys,
      pair,
      withinMs: toMs("within", within),
      ...graceOf(grace),
      sides: [
        { ...left, emitsUnmatched: emitsUnmatched.left },
        { ...right, emitsUnmatched: emitsUnmatched.right },
      ],
    });
    return new Stream<unknown, unknown>({ name, step, keys: left.keys, values: json(), needsRepartition: false });
  }

  /** Returns a stream in which all records of a key are in one partition. Re-keyed records are sent through an internal topic for that. */
  #repartitioned(name: string): Stream<V, K> {
    const { internals } = this;
    if (!internals.needsRepartition) return this;
    const topic = { name, key: internals.keys, value: internals.values, isInternal: true };
    const writer = writeTo(internals.step, topic);
    return new Stream({
      ...internals,
      step: new Step({ kind: "from", reads: topic, after: writer, convert: unchanged, open: passValues }),
      needsRepartition: false,
    });
  }

  /** Appends a step that calls `each` for every record. */
  #appendEach<W>(kind: string, values: Codec<W>, each: (record: StreamRecord<V, K>, context: StepContext) => void): Stream<W, K> {
    return this.#append(kind, values, (context) => ({ take: (record: StreamRecord<V, K>) => each(record, context) }));
  }

  /**
   * Appends a step.
   * @param open creates the step's worker for one task; the worker's `take` is called with each record
   * @param convert the same step as a plain function from input record to output record; only for stateless steps with exactly one output
   *   for each record
   */
  #append<W>(kind: string, values: Codec<W>, open: (context: StepContext) => StepProcessor, convert?: Step["convert"]): Stream<W, K> {
    return new Stream({
      ...this.internals,
      step: new Step({ kind, inputs: [this.internals.step], convert: convert ?? undefined, open }),
      values,
    });
  }
}

const STREAM = instanceOf(Stream, "a stream");
const COUNT: Kind = { expected: "a whole number, at least 1", accepts: (value) => Number.isInteger(value) && Number(value) >= 1 };
const CONDITIONS: Kind = {
  expected: "an object with a function for each branch, such as { big: (order) => order.total > 100 }",
  accepts: (value) => isObject(value) && Object.values(value).every((condition) => FUNCTION.accepts(condition)),
};
const STREAM_JOIN_PARAMETERS = {
  other: STREAM,
  pair: FUNCTION,
  options: optionsOf({ grace: duration(), name: NAME }, { within: duration() }),
};

/** The parameters of the overload of `join` and `leftJoin` that fits `other` and the number of arguments after it. */
function joinParameters(other: unknown, count: number): Record<string, Kind> {
  if (other instanceof Stream) return STREAM_JOIN_PARAMETERS;
  const joinable = either(STREAM, TABLE, instanceOf(GlobalTable, "a global table"));
  return { other: joinable, ...((other instanceof GlobalTable || count > 1) && { key: FUNCTION }), pair: FUNCTION };
}

type KeyOf = (value: unknown, record: StreamRecord) => unknown;
type Pair = (value: unknown, match: unknown) => unknown;

/** The records of a topic. Those with a null value are left out; a `table` reads them as deletions. */
export function stream<V, K, I = V, KI = K>(topic: Topic<V, K, I, KI>, options?: Pick<StreamOptions<V, K>, "time">): Stream<V, K>;
export function stream<V, K = string, I = V, KI = K>(topic: string, values: Codec<V, I>, options?: StreamOptions<V, K, KI>): Stream<V, K>;
/** The new values of a table, as they change. */
export function stream<V, K>(changes: Table<V, K>): Stream<V, K>;
export function stream(
  from: string | Topic<unknown, unknown> | Table<unknown, unknown>,
  second?: Codec<unknown> | StreamOptions<unknown, unknown>,
  third?: StreamOptions<unknown, unknown>,
): Stream<unknown, unknown> {
  if (from instanceof Table) {
    checkArguments("stream", arguments, { changes: TABLE });
    return changesOf(from);
  }
  const isNamed = typeof from === "string";
  checkArguments("stream", arguments, sourceParameters(from, { time: FUNCTION }));
  const options = (isNamed ? third : (second as StreamOptions<unknown, unknown>)) ?? {};
  const topic = isNamed ? topicOf(from, second as Codec<unknown>, { key: options.key ?? (string() as Codec<unknown>) }) : from;
  const { time } = options;
  const timeOf = time && ((record: StreamRecord): number => checkedSync(time(record.value, record), "stream"));
  const step = new Step({ kind: "stream", reads: { ...topic, isInternal: false }, timeOf, convert: unchanged, open: passValues });
  return new Stream({
    name: topic.name,
    step,
    keys: topic.key,
    values: sourceCodec(topic.value),
    needsRepartition: hasVaryingBytes(topic.key),
  });
}

/**
 * The stream of a table's new values; deletions are left out. The stream uses `topicKeys`, a windowed table's separate codec for keys in
 * topics.
 */
function changesOf({
  internals: { name, step: input, keys, topicKeys = keys, values },
}: Table<unknown, unknown>): Stream<unknown, unknown> {
  const step = new Step({
    kind: "changes",
    inputs: [input],
    convert: unchanged,
    open: ({ forward }) => ({
      take(record: StreamRecord<Change>) {
        if (record.value.after !== null) forward(withValue(record, record.value.after));
      },
    }),
  });
  return new Stream({ name, step, keys: topicKeys, values, needsRepartition: false });
}

/** The worker of a source step: forwards records, and drops those with a null value. */
function passValues({ forward, dropped }: StepContext): StepProcessor {
  return { take: (record) => (record.value === null ? dropped("no value") : forward(record)) };
}
