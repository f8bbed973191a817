import { OptionError } from "../errors.ts";
import { describeValue } from "../options.ts";
import { string, type Codec, type SchemaCodec } from "./codec.ts";

/**
 * The name of a topic with the codecs of its keys and values. Created by {@link topic}. `V` and `K` are what is read; the input types are
 * what may be sent.
 */
export interface Topic<V, K, ValueInput = V, KeyInput = K> {
  readonly name: string;
  readonly value: Codec<V, ValueInput>;
  readonly key: Codec<K, KeyInput>;
  /** False if no record has a null value: see {@link WithoutTombstones}. */
  readonly tombstones?: boolean;
}

/** A topic whose values are never null. Sending a tombstone to it is rejected, and reading one is a `RecordDecodeError`. */
export interface WithoutTombstones {
  readonly tombstones: false;
}

/** A topic whose values have a schema. */
export interface SchemaTopic<V, K, ValueInput = V, KeyInput = K> extends Topic<V, K, ValueInput, KeyInput> {
  readonly value: SchemaCodec<V, ValueInput>;
}

/** A topic to which values of type `V` and keys of type `K` can be sent. */
export interface TopicAccepting<V, K, Tombstones extends boolean = boolean> extends Topic<unknown, unknown, V, K> {
  readonly tombstones?: Tombstones;
  readonly value: Codec<unknown, V> & { readonly "~accepts"?: ((value: V) => void) | undefined };
}

/** Creates a typed topic, such as `topic("orders", json<Order>())`. Keys are UTF-8 text by default.
 * @throws OptionError for an empty name */
export function topic<V, I>(name: string, value: SchemaCodec<V, I>): SchemaTopic<V, string, I>;
/** With `tombstones: false`, the `value` of its records is never null. */
export function topic<V, K = string, I = V, KI = K>(
  name: string,
  value: SchemaCodec<V, I>,
  options: { key?: Codec<K, KI>; tombstones: false },
): SchemaTopic<V, NoInfer<K>, I, NoInfer<KI>> & WithoutTombstones;
/** With `tombstones: false`, the `value` of its records is never null. */
export function topic<V, K = string, I = V, KI = K>(
  name: string,
  value: Codec<V, I>,
  options: { key?: Codec<K, KI>; tombstones: false },
): Topic<V, NoInfer<K>, I, NoInfer<KI>> & WithoutTombstones;
export function topic<V, K = string, I = V, KI = K>(
  name: string,
  value: SchemaCodec<V, I>,
  options: { key?: Codec<K, KI>; tombstones: boolean },
): SchemaTopic<V, NoInfer<K>, I, NoInfer<KI>>;
export function topic<V, K = string, I = V, KI = K>(
  name: string,
  value: Codec<V, I>,
  options: { key?: Codec<K, KI>; tombstones: boolean },
): Topic<V, NoInfer<K>, I, NoInfer<KI>>;
export function topic<V, K, I, KI>(name: string, value: SchemaCodec<V, I>, options: { key: Codec<K, KI> }): SchemaTopic<V, K, I, KI>;
export function topic<V, K, KI>(name: string, value: Codec<V>, options: { key: SchemaCodec<K, KI> }): Topic<V, K, V, KI>;
export function topic<V>(name: string, value: Codec<V>): Topic<V, string>;
export function topic<V, K>(name: string, value: Codec<V>, options: { key: Codec<K> }): Topic<V, K>;
export function topic<V, I>(name: string, value: Codec<V, I>): Topic<V, string, I>;
export function topic<V, K, I = V, KI = K>(name: string, value: Codec<V, I>, options: { key: Codec<K, KI> }): Topic<V, K, I, KI>;
export function topic(
  name: string,
  value: Codec<unknown>,
  options: { key?: Codec<unknown>; tombstones?: boolean } = {},
): Topic<unknown, unknown> {
  const { key = string(), tombstones } = options;
  return { name: checkedName(name), value, key, ...(tombstones === false && { tombstones }) };
}

/** Why a null value does not fit a topic that is declared with `tombstones: false`. Exported for @ottla/streams. */
export function tombstoneError(topic: string): TypeError {
  return new TypeError(`the value is null, a tombstone, but "${topic}" is declared with tombstones: false; remove that option to allow it`);
}

/** Refuses an empty name, because brokers ignore it and would never answer. Other invalid names are refused by the brokers.
 * @throws OptionError */
export function checkedName(name: string): string {
  if (typeof name !== "string") throw new OptionError("topic", `Cannot use topic ${describeValue(name)}: a topic name must be a string`);
  if (name === "") throw new OptionError("topic", 'Cannot use topic "": a topic name must not be empty');
  return name;
}

export function topicName(topicOrName: string | Topic<unknown, unknown>): string {
  return typeof topicOrName === "string" ? topicOrName : topicOrName.name;
}
