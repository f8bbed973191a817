import type { Stores } from "../program/step.ts";
import type { AnyTable } from "./tables.ts";

/** A query: selects entries of a table by key and window start. */
export interface TableQuery {
  /** The encoded key, without its window; null asks for all keys. */
  readonly key: Uint8Array | null;
  /** For a windowed table, selects the windows that begin between `fromMs` and `toMs`. */
  readonly fromMs: number;
  readonly toMs: number;
}

/** The unrestricted time range, used to query a table without windows. */
export const ANY_TIME = { fromMs: 0, toMs: Number.MAX_SAFE_INTEGER } as const;

export type Entry<V = unknown, K = unknown> = readonly [key: K, value: V];

/** Finds the entries in one partition of a table, as of the last commit. */
export async function* queryEntries(table: AnyTable, stores: Stores, { key, fromMs, toMs }: TableQuery): AsyncGenerator<Entry> {
  const { keys, groupKeys, windowsOf, lookup, scan } = table.internals;
  if (key === null) {
    yield* scan(stores, fromMs, toMs);
  } else if (groupKeys !== undefined && windowsOf !== undefined) {
    const group = groupKeys.decode(key);
    for (const { start, end, value } of windowsOf(stores, group, fromMs, toMs)) yield [{ key: group, start, end }, value];
  } else {
    const decoded = keys.decode(key);
    const value = lookup(stores).get(decoded);
    if (value !== null) yield [decoded, value];
  }
}
