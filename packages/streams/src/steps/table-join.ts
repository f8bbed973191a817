import { json } from "@ottla/client";
import { checkSameKeyCodec } from "../program/keys.ts";
import { type Change, type StreamRecord, withValue } from "../record.ts";
import { Step, type Stores, upstreamTopics } from "../program/step.ts";
import { checkedSync } from "../program/synchronous.ts";
import type { Lookup, TableInternals, WindowedTable } from "../program/table-internals.ts";
import { retainedText } from "../state/latin1.ts";
import { inheritedWindows } from "./computed-table.ts";

/**
 * Joins two tables that have the same keys. The result has no store: lookups pair the values again.
 * A step is a node of the topology, like a processor in Kafka Streams; its `take` handles one record.
 * @param kind the name of the operation, for the step and for error messages
 * @param pairOf pairs the two values of a key. A null argument means that the table has no value; a null result means that the join has
 *   none
 */
export function joinTables<V, W, R, K>(
  kind: string,
  left: TableInternals<V, K>,
  right: TableInternals<W, K>,
  pairOf: (value: V | null, other: W | null) => R | null,
): TableInternals<R, K> {
  checkSameKeyCodec(left, right);
  retainForEachOther(left.windowed ?? [], right.windowed ?? []);
  const { name, keys, topicKeys = keys } = left;
  const pair = (value: V | null, match: W | null): R | null => checkedSync(pairOf(value, match), kind);
  const step = new Step({
    kind,
    inputs: [left.step, right.step],
    open(context) {
      const [lefts, rights] = [left.lookup(context), right.lookup(context)];
      return {
        take(record: StreamRecord<Change<V & W>, K>, input: number) {
          const { key, value } = record;
          if (key === null) return;
          const resultOf = (changed: (V & W) | null): R | null =>
            input === 0 ? pair(changed, rights.get(key)) : pair(lefts.get(key), changed);
          const [before, after] = [resultOf(value.before), resultOf(value.after)];
          // The other table may depend on the same topic and have lost its value already, so a removal is forwarded even if there seems to
          // have been no result.
          if (value.before !== null || after !== null) context.forward(withValue(record, { before, after }));
        },
      };
    },
  });
  const lookup = (stores: Stores): Lookup<R, K> => {
    const [lefts, rights] = [left.lookup(stores), right.lookup(stores)];
    return { get: (key, atMs) => pair(lefts.get(key, atMs), rights.get(key, atMs)) };
  };
  const tables = [left, right];
  const rightTopics = upstreamTopics(right.step);
  const hasCommonTopic = [...upstreamTopics(left.step)].some((topic) => rightTopics.has(topic));
  return {
    name,
    step,
    keys,
    topicKeys,
    lookup,
    values: json<R>(),
    store: null,
    // If both tables derive from one topic, a single record changes both, and the join forwards two changes.
    changesTwice: hasCommonTopic || tables.some((table) => table.changesTwice),
    // The value histories of the underlying tables that are read by time.
    former: tables.flatMap(({ former = [] }) => former),
    ...inheritedWindows(tables, lookup),
    async *scan(stores, fromMs, toMs) {
      const results = lookup(stores);
      const seen = new Set<string>();
      for (const { scan } of tables)
        for await (const [key] of scan(stores, fromMs, toMs)) {
          // The encoded key, as a string that is safe to keep in the set.
          const id = retainedText(keys, key);
          const value = seen.has(id) ? null : results.get(key);
          seen.add(id);
          if (value !== null) yield [key, value] as const;
        }
    },
  };
}

/**
 * Makes joined windowed tables retain their results for each other. One table may lag in stream time, so that its window closes much later.
 * A table with `onClose` emits a result, and looks up the other table, only when the window closes. A table keeps a result until all stream
 * times in its `neededBy` have passed the window.
 */
function retainForEachOther(tables: readonly WindowedTable[], others: readonly WindowedTable[]): void {
  for (const one of tables)
    for (const other of others) {
      if (other.onClose) one.neededBy.add(other.times);
      if (one.onClose) other.neededBy.add(one.times);
    }
}
