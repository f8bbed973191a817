import type { Codec } from "@ottla/client";
import { type Change, type StreamRecord, withValue } from "../record.ts";
import { Step, type Stores } from "../program/step.ts";
import { checkedSync } from "../program/synchronous.ts";
import type { Lookup, TableInternals } from "../program/table-internals.ts";

/** A table whose values are computed from those of another one, as by `map` and `filter`. It has no store: lookups compute the value again.
 * @param kind the name of the operation, such as `filter`
 * @param transform computes the new value; returns null to exclude the key from the result */
export function computedTable<V, W, K>(
  kind: string,
  table: TableInternals<V, K>,
  values: Codec<W>,
  transform: (value: V, key: K) => W | null,
): TableInternals<W, K> {
  // These are inherited from `table`.
  const { name, keys, topicKeys = keys, changesTwice = false, former = [] } = table;
  const transformed = (value: V | null, key: K): W | null => (value === null ? null : checkedSync(transform(value, key), kind));
  const step = new Step({
    kind,
    inputs: [table.step],
    open: ({ forward }) => ({
      take(record: StreamRecord<Change<V>, K>) {
        const { key, value } = record;
        if (key === null) return;
        const [before, after] = [transformed(value.before, key), transformed(value.after, key)];
        if (before !== null || after !== null) forward(withValue(record, { before, after }));
      },
    }),
  });
  const lookup = (stores: Stores): Lookup<W, K> => {
    const source = table.lookup(stores);
    return { get: (key, atMs) => transformed(source.get(key, atMs), key) };
  };
  return {
    name,
    step,
    keys,
    topicKeys,
    values,
    lookup,
    changesTwice,
    former,
    store: null,
    ...inheritedWindows([table], lookup),
    async *scan(stores, fromMs, toMs) {
      for await (const [key, sourceValue] of table.scan(stores, fromMs, toMs)) {
        const value = transformed(sourceValue, key);
        if (value !== null) yield [key, value] as const;
      }
    },
  };
}

/** The window-related parts of a table that is computed from `tables`: it has the windows of all of them. Empty if they are not windowed.
 * @param lookup finds results of the computed table */
export function inheritedWindows<R, K>(
  tables: readonly TableInternals<unknown, K>[],
  lookup: TableInternals<R, K>["lookup"],
): Pick<TableInternals<R, K>, "groupKeys" | "windowsOf" | "windowed"> {
  const groupKeys = tables[0]?.groupKeys;
  if (groupKeys === undefined) return {}; // only windowed tables have `groupKeys`
  return {
    groupKeys, // the codec of the keys without their windows
    windowed: tables.flatMap(({ windowed = [] }) => windowed), // the time-windowed tables that the result is computed from
    windowsOf(stores, key, fromMs, toMs) {
      const found = tables.flatMap((table) => table.windowsOf?.(stores, key, fromMs, toMs) ?? []);
      const windows = new Map(found.map(({ start, end }) => [`${start}-${end}`, { start, end }]));
      const results = lookup(stores);
      return [...windows.values()]
        .sort((one, other) => one.start - other.start)
        .flatMap((window) => {
          const value = results.get({ key, ...window } as K);
          return value === null ? [] : [{ ...window, value }];
        });
    },
  };
}
