import type { Field, Fields, Type } from "../schema.ts";

const NO_ID = "0".repeat(32);
const EMPTY_ARRAY: readonly unknown[] = Object.freeze([]);
const NO_BYTES = new Uint8Array(0);

/** Normalizes an entry of a struct's schema: a bare type becomes a field that exists in all versions. */
export function fieldOf(entry: Type<unknown> | Field<unknown>): Field<unknown> {
  return "type" in entry ? entry : { type: entry, since: 0, until: Infinity, tag: undefined, fallback: undefined };
}

/** The value of a field in versions without it: its own default, else null if the type allows it, else 0, false or an empty value. */
export function defaultOf({ type, fallback }: Field<unknown>): unknown {
  if (fallback !== undefined) return fallback;
  if (type.nullableFrom !== Infinity) return null;
  switch (type.kind) {
    case "bool":
      return false;
    case "string":
      return "";
    case "uuid":
      return NO_ID;
    case "bytes":
    case "records":
      return NO_BYTES;
    case "array":
      return EMPTY_ARRAY;
    case "struct":
      return structDefault(type.fields as Fields);
    case "int8":
    case "int16":
    case "uint16":
    case "int32":
    case "int64":
    case "saturatingInt64":
    case "float64":
      return 0;
  }
}

// The default of each struct is created once and shared, so that V8 sees one object shape.
const structDefaults = new WeakMap<Fields, object>();

function structDefault(fields: Fields): object {
  const cached = structDefaults.get(fields);
  if (cached !== undefined) return cached;
  const defaults = Object.freeze(Object.fromEntries(Object.entries(fields).map(([name, entry]) => [name, defaultOf(fieldOf(entry))])));
  structDefaults.set(fields, defaults);
  return defaults;
}
