import type { Codec } from "@ottla/client";
import { copyOf } from "../state/copy.ts";
import { CODEC, NAME, optionsOf } from "./arguments.ts";
import { stateCodec } from "./codecs.ts";
import type { StreamRecord } from "../record.ts";
import type { Step, StepContext, TopicUse } from "./step.ts";
import { checkedSync } from "./synchronous.ts";
import { internalCodec } from "./value-codecs.ts";

export interface ResultOptions<A = unknown> {
  /**
   * The name of the state store, from which the names of its topics are derived. The default combines the method and the topic, such as
   * `count-orders`. A restarted program finds its state by this name, so keep the name when you change the program.
   */
  readonly name?: string;
  /** The codec of the results, for the state and for topics. JSON by default. */
  readonly codec?: Codec<A>;
}

/** @internal */
export const RESULT_OPTIONS = optionsOf({ name: NAME, codec: CODEC });

/** The input of a grouped stream or table: its name, its codecs, and a way to repartition it by key. */
export interface GroupInternals<V, K> {
  readonly name: string;
  readonly keys: Codec<K>;
  readonly values: Codec<V>;
  /** Returns a step that emits the same records, partitioned so that all records with the same key reach the same task. */
  repartition(name: string): Step;
}

/** How results are computed from records. */
export interface Aggregation<A, V, K> {
  /** @param all the result so far; null before the first record */
  next(all: A | null, record: StreamRecord<V, K>): A;
}

/** Checks and returns the result of a user's function.
 * @param step the name of the method, such as `reduce`, for the error message
 * @throws TypeError if it is undefined, or a promise */
export function checkedResult<A>(result: A, step: string): A {
  if (result !== undefined) return checkedSync(result, step);
  throw new TypeError(
    "The aggregation function returned nothing: it must return the result, even if it has modified the previous result in place",
  );
}

/** How the results of two sessions become one when a record closes the gap between them. */
export interface SessionMerger<A> {
  merge(one: A, other: A): A;
}

/** The input step of an aggregation, and the name and codecs of its store. */
export interface ResultDefinition<A, K> {
  /** The name of the method, such as `count`. */
  readonly kind: string;
  readonly name: string;
  readonly input: Step;
  readonly keys: Codec<K>;
  readonly values: Codec<A>;
}

/** The definition of a stream aggregation, windowed or not: its input, its store, and how results are computed. */
export interface AggregationDefinition<A, V, K> extends ResultDefinition<A, K>, Aggregation<A, V, K> {
  /** The topic for records that are too late for their windows. If it is missing, late records are dropped. */
  readonly late?: TopicUse;
}

export const counting: Aggregation<number, unknown, unknown> & SessionMerger<number> = {
  next: (count) => (count ?? 0) + 1,
  merge: (one, other) => one + other,
};

/**
 * The aggregation of `reduce`. A record's value becomes the result if it is the first, or if `combine` returns it. It is then copied,
 * because `combine` may later modify the result, while other windows and steps still use the value.
 */
export function reduceAggregation<V>(combine: (all: V, value: V) => V, values: Codec<V>): Aggregation<V, V, unknown> & SessionMerger<V> {
  return {
    next(all, { value }) {
      const result = all === null ? value : checkedResult(combine(all, value), "reduce");
      return result === value ? copyOf(value, values) : result;
    },
    merge: (one, other) => checkedResult(combine(one, other), "reduce"),
  };
}

/** Builds the definition of an aggregation from the user's options, and repartitions its input.
 * @param kind the name of the method, such as `count`
 * @param aggregation how results are computed from records */
export function defineAggregation<A, V, K, G extends object>(
  kind: string,
  { name: source, keys, repartition }: GroupInternals<V, K>,
  options: ResultOptions<A>,
  aggregation: G,
): ResultDefinition<A, K> & G {
  const { name = `${kind}-${source}`, codec = stateCodec<A>() } = options;
  return { kind, name, input: repartition(name), keys, values: internalCodec(codec), ...aggregation };
}

/**
 * Returns the aggregation's `next` for one task. A user's function may mutate the previous result, so it gets a copy if that result is
 * still needed ({@link StepContext.keepsFormer}): later steps may compare it with the new result, and a failed record is undone.
 */
export function copyingNext<A, R, B extends A | null>(
  { keepsFormer }: StepContext,
  { values, next }: { readonly values: Codec<A>; next(all: A | null, record: R): B },
): (all: A | null, record: R) => B {
  return keepsFormer ? (all, record) => next(all === null ? null : copyOf(all, values), record) : next;
}
