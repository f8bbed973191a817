import { OptionError } from "../errors.ts";
import { describeValue } from "../options.ts";
import { string, type Codec } from "./codec.ts";

/** The name of a topic with the codecs of its keys and values. Created by {@link topic}. */
export interface Topic<V, K> {
  readonly name: string;
  readonly value: Codec<V>;
  readonly key: Codec<K>;
}

/** Creates a typed topic, such as `topic("orders", json<Order>())`. Keys are UTF-8 text by default.
 * @throws OptionError for an empty name */
export function topic<V>(name: string, value: Codec<V>): Topic<V, string>;
export function topic<V, K>(name: string, value: Codec<V>, options: { key: Codec<K> }): Topic<V, K>;
export function topic<V, K>(name: string, value: Codec<V>, options?: { key: Codec<K> }): Topic<V, K> | Topic<V, string> {
  checkedName(name);
  return options === undefined ? { name, value, key: string() } : { name, value, key: options.key };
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
