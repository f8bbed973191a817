import { type Codec, string, type Topic, topic as topicOf } from "@ottla/client";
import { checkArguments, sourceParameters } from "./arguments.ts";
import { internalKeyCodec } from "./key-codecs.ts";

/**
 * The latest value of each key of a topic. Each process holds the whole table in memory, so records of any partition can be joined with any
 * key.
 */
export class GlobalTable<V, K = string> {
  readonly topic: Topic<V, K>;
  /** @internal */
  readonly keys: Codec<K>;

  /** @internal */
  constructor(topic: Topic<V, K>) {
    this.topic = topic;
    this.keys = internalKeyCodec(topic.key);
  }
}

/**
 * Reads a small topic, such as one with countries or airports, completely into each process. For a large topic use `table`, which is spread
 * over the processes.
 */
export function globalTable<V, K, I = V, KI = K>(topic: Topic<V, K, I, KI>): GlobalTable<V, K>;
export function globalTable<V, I = V>(topic: string, values: Codec<V, I>): GlobalTable<V>;
export function globalTable<V, K, I = V, KI = K>(
  topic: string,
  values: Codec<V, I>,
  options: { readonly key: Codec<K, KI> },
): GlobalTable<V, K>;
export function globalTable(
  from: string | Topic<unknown, unknown>,
  values?: Codec<unknown>,
  options?: { readonly key: Codec<unknown> },
): GlobalTable<unknown, unknown> {
  checkArguments("globalTable", arguments, sourceParameters(from, {}));
  const key = options?.key ?? string();
  return new GlobalTable(typeof from === "string" ? topicOf(from, values as Codec<unknown>, { key }) : from);
}
