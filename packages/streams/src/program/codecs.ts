import { isUtf8 } from "node:buffer";
import { type Codec, json, string } from "@ottla/client";
import { asBuffer } from "@ottla/host";
import { writesText } from "@ottla/client/internal";
import { fromLatin1, encodedText, toLatin1, latin1Encoder } from "../state/latin1.ts";
import type { Change, Windowed } from "../record.ts";
import { dateText, readDate } from "./dates.ts";
import { checkInstanceOnce } from "./instances.ts";
import { exactJson } from "./value-codecs.ts";

/** The start or end time of a window is a 64-bit big-endian number, which is read and written as two 32-bit words. */
const TIME_BYTES = 8;
const HIGH_WORD_FACTOR = 2 ** 32;

/** The default codec of the state of aggregations and of `process`. */
export function stateCodec<T>(): Codec<T> {
  const text = json<T>();
  const external: Codec<T> = {
    ...text,
    encode(value) {
      const encoded = text.encode(value);
      // A Map or a Set shows up as {}, so search the value for one only if its JSON contains {}.
      if (typeof value === "object" && asBuffer(encoded).includes("{}")) throwIfMapOrSet(value);
      return encoded;
    },
  };
  return exactJson(external, checkInstanceOnce);
}

function throwIfMapOrSet(value: unknown): void {
  if (value instanceof Map || value instanceof Set)
    throw new TypeError(
      `JSON cannot store a ${value.constructor.name}: convert it to an object or an array before writing it to a topic, or pass a codec`,
    );
  if (typeof value === "object" && value !== null) Object.values(value).forEach(throwIfMapOrSet);
}

/**
 * The codec of a table's changes in internal topics: JSON with the encoded old and new value, each as Latin-1 text (one character for each
 * byte).
 */
export function changeCodec<V>(values: Codec<V>): Codec<Change<V>> {
  const text = json<Change<string>>();
  const textOrNull = (value: V | null): string | null => (value === null ? null : toLatin1(values.encode(value)));
  const valueOrNull = (bytes: string | null): V | null => (bytes === null ? null : values.decode(fromLatin1(bytes)));
  return {
    name: `changes of ${values.name}`,
    encode: ({ before, after }) => text.encode({ before: textOrNull(before), after: textOrNull(after) }),
    decode(bytes) {
      const { before, after } = text.decode(bytes);
      return { before: valueOrNull(before), after: valueOrNull(after) };
    },
  };
}

/** The codec of windowed keys in stores. In byte order, keys are sorted by the start of their windows. */
export function windowedStoreCodec<K>(keys: Codec<K>): Codec<Windowed<K>> {
  return {
    name: `windowed ${keys.name}`,
    // The bytes are put together as a Latin-1 string, one character for each byte: start, end, key.
    encode: latin1Encoder(({ key, start, end }) => `${latin1Time(start)}${latin1Time(end)}${encodedText(keys, key)}`),
    decode(bytes) {
      const view = asBuffer(bytes);
      return {
        key: keys.decode(bytes.subarray(2 * TIME_BYTES)),
        start: readTime(view, 0),
        end: readTime(view, TIME_BYTES),
      };
    },
  };
}

const windowedTopicCodecs = new WeakSet<Codec<unknown>>();

/** The codec of windowed keys in output topics: `{"key":"DE","start":"2026-12-20T10:00:00.000Z","end":"2026-12-20T10:01:00.000Z"}`. */
export function windowedTopicCodec<K>(keys: Codec<K>): Codec<Windowed<K>> {
  const text = json<{ key: string | { base64: string }; start: string; end: string }>();
  const hasStringKeys = (keys as Codec<unknown>) === string();
  // A string key need not be encoded and decoded again: `toWellFormed` replaces lone surrogates, just as encoding it as UTF-8 would.
  const keyJson = (key: unknown): string =>
    JSON.stringify(hasStringKeys && typeof key === "string" ? key.toWellFormed() : textOrBase64(keys.encode(key as K)));
  const codec: Codec<Windowed<K>> = {
    name: `windowed ${keys.name}`,
    // Building the JSON by hand gives the same bytes as `text.encode`, in half the time. `writesText` converts the returned string to
    // bytes.
    encode: writesText(({ key, start, end }) => `{"key":${keyJson(key)},"start":"${isoText(start)}","end":"${isoText(end)}"}`),
    decode(bytes) {
      const { key, start, end } = text.decode(bytes);
      const encoded = typeof key === "string" ? Buffer.from(key) : Buffer.from(key.base64, "base64");
      return { key: keys.decode(encoded), start: readDate(start), end: readDate(end) };
    },
  };
  windowedTopicCodecs.add(codec);
  return codec;
}

/** The codec with which a sink writes keys to a typed topic. A topic with text keys gets a windowed key as its JSON text.
 * @param keys the codec that the stream or table has for keys in topics */
export function sinkKeyCodec(keys: Codec<unknown>, ofTopic: Codec<unknown, never>): Codec<unknown> {
  return ofTopic === string() && windowedTopicCodecs.has(keys) ? { ...keys, decode: (bytes) => ofTopic.decode(bytes) } : ofTopic;
}

/** Represents bytes in JSON: valid UTF-8 as a string, other bytes as base64. */
export function textOrBase64(bytes: Uint8Array): string | { base64: string } {
  const buffer = asBuffer(bytes);
  return isUtf8(buffer) ? buffer.toString() : { base64: buffer.toString("base64") };
}

/** The first bytes of all keys that {@link windowedStoreCodec} writes for windows that begin at this time. */
export function windowKeyPrefix(ms: number): Buffer {
  const bytes = Buffer.allocUnsafe(TIME_BYTES);
  bytes.writeUInt32BE(Math.floor(ms / HIGH_WORD_FACTOR), 0);
  bytes.writeUInt32BE(ms % HIGH_WORD_FACTOR, 4);
  return bytes;
}

function readTime(bytes: Buffer, at: number): number {
  return bytes.readUInt32BE(at) * HIGH_WORD_FACTOR + bytes.readUInt32BE(at + 4);
}

const MAX_CACHED_TEXTS = 1_000;

/** Memoizes a function that formats timestamps. That is the slowest part of encoding a windowed key, and most keys share a few windows. */
function cached(write: (ms: number) => string): (ms: number) => string {
  const texts = new Map<number, string>();
  return (ms) => {
    const cachedText = texts.get(ms);
    if (cachedText !== undefined) return cachedText;
    if (texts.size >= MAX_CACHED_TEXTS) texts.clear();
    const text = write(ms);
    texts.set(ms, text);
    return text;
  };
}

const isoText = cached(dateText);
/** The {@link windowKeyPrefix} of a time as Latin-1 text, one character for each byte. */
const latin1Time = cached((ms) => toLatin1(windowKeyPrefix(ms)));
