import { type Codec, json, string } from "@ottla/client";
import { type StoredValues, writesText } from "@ottla/client/internal";
import { parseExactly, stringifyExactly } from "../exact-json.ts";
import { checkInstanceOnce } from "./instances.ts";

/** The codec with which a program stores values and passes them between its steps. */
export interface InternalCodec<T> extends Codec<T> {
  /** The codec of the same values in topics that others read. */
  readonly external: Codec<T>;
}

/**
 * Returns the codec for state and internal topics. With `json()` a Date would come back as a string after a restart or a repartitioning, so
 * it is extended to restore such values. The values of a codec with a schema are kept in the same way, so that they need no registry and
 * are not validated again. Other codecs decide for themselves what they keep.
 */
export function internalCodec<T>(codec: Codec<T>): Codec<T> {
  if (codec.stored !== undefined) return upgradingJson(codec, codec.stored);
  const { encode, decode } = json<T>();
  return codec.encode === encode && codec.decode === decode ? exactJson(codec) : codec;
}

/**
 * As {@link internalCodec}, for the values that a source has read. They are the output of its schema, which `json(schema)` may not accept
 * as input. So they go to a topic without a codec of its own as plain JSON.
 */
export function sourceCodec<T>(codec: Codec<T, never>): Codec<T> {
  const internal = internalCodec(codec as Codec<T>);
  return codec.stored === undefined || codec.forTopic !== undefined ? internal : { ...internal, ...{ external: json<T>() } };
}

/** Stores a value as exact JSON, in a pair after the version of its schema if that is known. */
function upgradingJson<T>(external: Codec<T>, stored: StoredValues<T>): InternalCodec<T> {
  const { schemaVersion } = stored;
  const text = string();
  const fromText = (written: string): T => {
    if (schemaVersion === null) return upgraded(stored, parseExactly(written) as T);
    const [version, value] = parseExactly(written) as [string, T];
    return version === schemaVersion ? value : upgraded(stored, value);
  };
  return {
    name: external.name,
    external,
    encode: writesText((value) => stringifyExactly(schemaVersion === null ? value : [schemaVersion, value], checkInstanceOnce)),
    decode: Object.assign((bytes: Uint8Array) => fromText(text.decode(bytes)), { fromText }),
  };
}

export function upgraded<T>(stored: StoredValues<T>, value: T): T {
  try {
    return stored.upgrade(value);
  } catch {
    return value; // it was valid when it was read, and is not validated again
  }
}

/** The inverse of {@link internalCodec}. */
export function externalCodec<T>(codec: Codec<T> | InternalCodec<T>): Codec<T> {
  return "external" in codec ? codec.external : codec;
}

/** @param onInstance called with each instance of a class that is not restored */
export function exactJson<T>(external: Codec<T>, onInstance?: (instance: object) => void): InternalCodec<T> {
  const text = string();
  const fromText = (written: string): T => parseExactly(written) as T;
  return {
    name: external.name,
    external,
    encode: writesText((value) => stringifyExactly(value, onInstance)),
    // The consumer uses `fromText` for records of ASCII, which is faster.
    decode: Object.assign((bytes: Uint8Array) => fromText(text.decode(bytes)), { fromText }),
  };
}
