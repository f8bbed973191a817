import type { Codec } from "@ottla/client";
import { asBuffer } from "@ottla/host";
import { internalCodec } from "./value-codecs.ts";

/** The first byte of an encoded value that contains NaN or an infinity. No JSON text begins with this byte. */
const MARK = 0;
const LINE_FEED = 10;

/** A number that JSON writes as null: the path to it in the value, and the number as text. */
type LostNumber = readonly [path: readonly string[], number: string];

/**
 * Extends the JSON codec of a state store to preserve NaN, Infinity and -Infinity, which JSON writes as null. Otherwise a minimum that
 * starts at Infinity would be null after a restart, and compare as less than any price.
 */
export function withNonFiniteNumbers<T>(codec: Codec<T>): Codec<T> {
  const values = internalCodec(codec);
  if (codec.name !== "json") return values;
  return {
    name: values.name,
    encode(value) {
      const encoded = values.encode(value);
      if (!asBuffer(encoded).includes("null")) return encoded;
      const lost = [...lostNumbers(value, [])];
      // The layout is MARK, the lost numbers as one line of JSON, and then the ordinary JSON of the value.
      return lost.length === 0 ? encoded : Buffer.concat([Buffer.from([MARK]), Buffer.from(`${JSON.stringify(lost)}\n`), encoded]);
    },
    decode(bytes) {
      if (bytes[0] !== MARK) return values.decode(bytes);
      const end = bytes.indexOf(LINE_FEED);
      const lost = JSON.parse(asBuffer(bytes.subarray(1, end)).toString()) as LostNumber[];
      const root = { value: values.decode(bytes.subarray(end + 1)) };
      for (const [path, number] of lost) put(root, ["value", ...path], Number(number));
      return root.value;
    },
  };
}

function* lostNumbers(value: unknown, path: readonly string[]): Generator<LostNumber> {
  if (typeof value === "number" && !Number.isFinite(value)) yield [path, String(value)];
  if (typeof value === "object" && value !== null)
    for (const [name, part] of Object.entries(value)) yield* lostNumbers(part, [...path, name]);
}

function put(into: object, [name = "", ...rest]: readonly string[], number: number): void {
  const parts = into as Record<string, unknown>;
  const part = parts[name];
  if (rest.length === 0) parts[name] = number;
  else if (typeof part === "object" && part !== null) put(part, rest, number);
}
