import { type AggregationDefinition, copyingNext } from "../program/aggregation.ts";
import { withNonFiniteNumbers } from "../program/numbers.ts";
import { type Change, type StreamRecord, withValue } from "../record.ts";
import { Step, type StepContext, type StepOptions, type Stores } from "../program/step.ts";
import type { TableInternals } from "../program/table-internals.ts";
import { streamTimeStore } from "../state/step-time.ts";
import type { Store, StoreDefinition } from "../state/store.ts";
import { createExpirySweeper } from "./sweeper.ts";

/** The table of an aggregation without windows, such as `count`: it stores one result for each key. */
export function resultTable<A, V, K>({ kind, name, input, keys, ...result }: AggregationDefinition<A, V, K>): TableInternals<A, K> {
  const { values } = result;
  // A store's `meaning` describes its content. State that was written under another description is incompatible.
  const store = { name, meaning: kind, key: keys, value: withNonFiniteNumbers(values) };
  // The user's code gets a copy of the previous result if that result is still needed.
  return { ...storedTable({ kind, inputs: [input], store, createUpdater: (context) => copyingNext(context, result) }), values };
}

/** The same table with its values in a store, so that each change contains the correct former value. */
export function materialized<V, K>(table: TableInternals<V, K>, name: string): TableInternals<V, K> {
  const { step, keys, values, groupKeys, lookup } = table;
  const store = { name, meaning: "table", key: keys, value: withNonFiniteNumbers(values) };
  const stored = storedTable({
    kind: "remember",
    inputs: [step],
    store,
    // Only a windowed table has `groupKeys`.
    ...(groupKeys !== undefined && { windowedSource: lookup }),
    createUpdater:
      () =>
      (_, { value }: StreamRecord<Change<V>, K>) =>
        value.after,
  });
  // `changesTwice` marks a join that may emit an intermediate value which the table never really had.
  return { ...table, ...stored, values, changesTwice: false };
}

/**
 * Creates a table whose values are kept in a store. Each input record updates the value of its key, and the change is forwarded.
 * @param options.createUpdater returns, for one task, the function that computes a key's new value from its current value and a record
 * @param options.windowedSource looks up values in the windowed source table. That table deletes expired windows without emitting a change,
 * so this table deletes its copies when the lookup finds nothing
 */
export function storedTable<V, K, R>({
  store,
  createUpdater,
  windowedSource,
  ...options
}: Omit<StepOptions, "open" | "stores"> & {
  readonly store: StoreDefinition<V, K>;
  readonly windowedSource?: TableInternals<V, K>["lookup"];
  createUpdater(context: StepContext): (before: V | null, record: StreamRecord<R, K>) => V | null;
}): TableInternals<V, K> {
  const times = streamTimeStore(store.name);
  const step = new Step({
    ...options,
    stores: windowedSource === undefined ? [store] : [store, times],
    open(context) {
      const entries = context.store(store);
      const update = createUpdater(context);
      const source = windowedSource?.(context);
      // Whenever stream time advances, the sweeper checks the next few entries, and deletes those that the windowed source no longer has.
      const time =
        source &&
        context.openTime(
          times,
          createExpirySweeper(entries, (value, key) => (source.get(key) === null ? null : value)),
        );
      return {
        take(record: StreamRecord<R, K>) {
          const { key } = record;
          if (key === null) return context.dropped("no key");
          // In a topic that is read as a table, a null value deletes its key. From any other input it is dropped.
          if (record.value === null && options.reads === undefined) return context.dropped("no value");
          time?.observe(record.timestamp);
          const change = entries.change(key, (before) => update(before, record));
          if (change.before !== null || change.after !== null) context.forward(withValue(record, change));
          else context.forwardUnchanged(record);
        },
      };
    },
  });
  const { name, key: keys, value: values } = store;
  const storeIn = (stores: Stores): Store<V, K> => stores.store(store);
  return { name, step, keys, values, store, lookup: storeIn, scan: (stores) => storeIn(stores).scan() };
}
