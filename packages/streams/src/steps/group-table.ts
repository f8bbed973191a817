import { type Codec, json } from "@ottla/client";
import { type GroupInternals, type ResultDefinition, checkedResult, copyingNext } from "../program/aggregation.ts";
import { changeCodec } from "../program/codecs.ts";
import { checkedKey } from "../program/keys.ts";
import { withNonFiniteNumbers } from "../program/numbers.ts";
import { type Change, type StreamRecord, withValue } from "../record.ts";
import { Step, type Stores, upstreamStores, writeTo } from "../program/step.ts";
import type { TableInternals } from "../program/table-internals.ts";
import { fromLatin1, toLatin1 } from "../state/latin1.ts";
import type { StoreDefinition } from "../state/store.ts";
import { materialized } from "./stored-table.ts";

/** Implements `Table.groupBy`: repartitions the changes of a table by another key, through an internal topic. */
export function repartitionTable<V, K, N>(
  table: TableInternals<V, K>,
  key: (value: V, key: K) => N | null,
  keys: Codec<N>,
): GroupInternals<V, N> {
  const { name, values } = table;
  return {
    name,
    keys,
    values,
    repartition(resultName) {
      // A repeated change would remove a row from its group twice. The group could then count as empty, and lose its other rows for good.
      const topic = {
        name: `${resultName}-input`,
        key: keys,
        value: changeCodec(withNonFiniteNumbers(values)),
        isInternal: true,
        isTransactional: true,
      };
      // A group must subtract exactly the value that it added. A join that `changesTwice` does not guarantee this: when one record changes
      // both of its sides, it emits an intermediate value that the table never really had. So the join's values are stored, and `before`
      // comes from that store.
      const { step } = table.changesTwice === true ? materialized(table, `${resultName}-values`) : table;
      const sink = writeTo(changesByGroup(step, key, keys), topic);
      return new Step({ kind: "from", reads: topic, after: sink, open: ({ forward }) => ({ take: forward }) });
    },
  };
}

/** Turns changes of a table into changes of groups: a value that moves is removed from one group and added to another. */
function changesByGroup<V, K, N>(input: Step, key: (value: V, key: K) => N | null, keys: Codec<N>): Step {
  return new Step({
    kind: "groupBy",
    inputs: [input],
    open: ({ forward }) => ({
      take(record: StreamRecord<Change<V>, K>) {
        const { key: rowKey, value } = record;
        if (rowKey === null) return;
        const groupOf = (one: V | null): N | null => (one === null ? null : checkedKey(key(one, rowKey), "groupBy"));
        const [from, to] = [groupOf(value.before), groupOf(value.after)];
        if (from !== null && to !== null && toLatin1(keys.encode(from)) === toLatin1(keys.encode(to)))
          return forward({ ...record, key: to });
        if (from !== null) forward({ ...record, key: from, value: { ...value, after: null } });
        if (to !== null) forward({ ...record, key: to, value: { ...value, before: null } });
      },
    }),
  });
}

/** Functions that add a value to the result of a group and remove it again. */
export interface AddAndSubtract<A, V> {
  add(all: A | null, value: V): A;
  subtract(all: A, value: V): A;
}

interface Group<A> {
  /** How many values the group has. */
  readonly members: number;
  readonly result: A;
}

/** Aggregates a grouped table. When a row changes, its old value is subtracted from the result of its group, and its new value is added. */
export function groupTable<A, V, K>(options: ResultDefinition<A, K> & AddAndSubtract<A, V>): TableInternals<A, K> {
  const { kind, name, input, keys, values, add, subtract } = options;
  const store: StoreDefinition<Group<A>, K> = {
    name,
    meaning: `${kind} of a table's values`,
    key: keys,
    value: groupCodec(withNonFiniteNumbers(values)),
    // The groups are right only if they have seen every change of the upstream stores. `follows` makes a program refuse to add this store
    // later, once one of those stores has state.
    follows: upstreamStores(input),
  };
  const step = new Step({
    kind,
    inputs: [input],
    stores: [store],
    open(context) {
      const groups = context.store(store);
      // The user's `add` and `subtract` may modify the previous result. If that result is still needed, `copyingNext` passes them a copy.
      const nextResult = copyingNext(context, { values, next: applyChange });
      return {
        take(record: StreamRecord<Change<V>, K>) {
          const { key, value } = record;
          if (key === null) return context.dropped("no key");
          const { before, after } = groups.change(key, (group) => {
            const unchangedMembers = Math.max(0, (group?.members ?? 0) - (value.before === null ? 0 : 1));
            const members = unchangedMembers + (value.after === null ? 0 : 1);
            // If no other value stays in the group, start from null instead of subtracting, so that rounding errors do not accumulate.
            const result = nextResult(unchangedMembers === 0 || group === null ? null : group.result, value);
            return result === null ? null : { members, result };
          });
          if (before !== null || after !== null)
            context.forward(withValue(record, { before: before && before.result, after: after && after.result }));
        },
      };
    },
  });

  /** @param all the result so far; null if the group has no other values */
  function applyChange(all: A | null, { before, after }: Change<V>): A | null {
    const rest = all === null || before === null ? all : checkedResult(subtract(all, before), kind);
    return after === null ? rest : checkedResult(add(rest, after), kind);
  }

  return {
    name,
    step,
    keys,
    values,
    // The store holds groups, not plain values, so the table is read through `lookup` and `scan`.
    store: null,
    lookup(stores: Stores) {
      const groups = stores.store(store);
      return { get: (key) => groups.get(key)?.result ?? null };
    },
    async *scan(stores) {
      for await (const [key, { result }] of stores.store(store).scan()) yield [key, result] as const;
    },
  };
}

function groupCodec<A>(results: Codec<A>): Codec<Group<A>> {
  const text = json<{ members: number; result: string }>();
  return {
    name: results.name,
    encode: ({ members, result }) => text.encode({ members, result: toLatin1(results.encode(result)) }),
    decode(bytes) {
      const { members, result } = text.decode(bytes);
      return { members, result: results.decode(fromLatin1(result)) };
    },
  };
}
