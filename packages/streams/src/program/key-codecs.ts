import { type Codec, string } from "@ottla/client";
import { type StoredValues, writesText } from "@ottla/client/internal";
import { parseExactly, stringifyExactly } from "../exact-json.ts";
import { type InternalCodec, upgraded } from "./value-codecs.ts";

/**
 * Whether equal keys may have different bytes in a topic, and so lie in different partitions. The bytes of a registry codec contain the id
 * of the writer's schema.
 */
export function hasVaryingBytes(keys: Codec<unknown, never>): boolean {
  return keys.forTopic !== undefined;
}

/** Returns the codec of keys in state and internal topics. Its bytes depend only on the key. */
export function internalKeyCodec<K>(codec: Codec<K, never>): Codec<K> {
  const { stored, name } = codec;
  if (stored === undefined) return codec;
  const text = string();
  const isCanonical = hasVaryingBytes(codec);
  // A key of `json(schema)` keeps the bytes that its producers and `json<T>()` give it.
  const write = isCanonical ? canonicalWriter(stored) : (key: K): string => stringifyExactly(key);
  const internal: InternalCodec<K> = {
    name,
    external: codec,
    encode: writesText(write),
    decode(bytes) {
      const key = parseExactly(text.decode(bytes)) as K;
      return isCanonical ? upgraded(stored, key) : key;
    },
  };
  return internal;
}

/**
 * Returns the codec with which a source reads keys. For `json(schema)` a key is left as its producer wrote it, with its fields in their
 * order, unless the schema changes it.
 * @param isStored whether state is looked up by these keys in the partition where they lie; a changed key might belong to another
 */
export function sourceKeyCodec<K>(codec: Codec<K>, isStored: boolean): Codec<K> {
  if (codec.stored === undefined || hasVaryingBytes(codec)) return codec;
  const text = string();
  return {
    name: codec.name,
    encode: (key) => codec.encode(key),
    decode(bytes) {
      const [key, written] = [codec.decode(bytes), text.decode(bytes)];
      const original = JSON.parse(written) as K;
      if (key === original || sortedText(key) === sortedText(original)) return original;
      if (!isStored) return key;
      throw new TypeError(
        `The schema of the keys changes the key ${written}, so equal keys may be in different partitions: use a schema that leaves keys as they are, or repartition the stream with keyBy`,
      );
    },
  };
}

/** Leaves out top-level fields that have their default, so that a key stays the same when the schema gets a new field. */
function canonicalWriter<K>(stored: StoredValues<K>): (key: K) => string {
  /** The text of each field's default; null if it has none. */
  const defaults = new Map<string, string | null>();
  const defaultOf = (key: Record<string, unknown>, name: string): string | null => {
    const { [name]: _, ...others } = key;
    const filled = (upgraded(stored, others as K) as Record<string, unknown>)[name];
    return filled === undefined ? null : sortedText(filled);
  };
  return (given) => {
    const key = upgraded(stored, sorted(given) as K);
    if (!isPlainObject(key)) return sortedText(key);
    const needed = Object.entries(key).filter(([name, field]) => {
      if (field === undefined) return false;
      // A map can have any number of names.
      if (defaults.size >= MAX_CACHED_DEFAULTS) defaults.clear();
      if (!defaults.has(name)) defaults.set(name, defaultOf(key, name));
      return defaults.get(name) !== sortedText(field);
    });
    return sortedText(Object.fromEntries(needed));
  };
}

const MAX_CACHED_DEFAULTS = 1_000;

function sortedText(value: unknown): string {
  return value === undefined ? "" : stringifyExactly(sorted(value));
}

/** A copy with its fields in the order of their names, and with one class for bytes. */
function sorted(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sorted);
  if (value instanceof Uint8Array) return Buffer.from(value);
  if (!isPlainObject(value)) return value;
  const names = Object.keys(value).filter((name) => value[name] !== undefined);
  return Object.fromEntries(names.sort().map((name) => [name, sorted(value[name])]));
}

function isPlainObject(value: unknown): value is Record<string, unknown> {
  return Object.prototype.toString.call(value) === "[object Object]" && typeof (value as { toJSON?: unknown }).toJSON !== "function";
}
