import { json } from "@ottla/client";
import { checkedKey } from "../program/keys.ts";
import { checkedSync } from "../program/synchronous.ts";
import type { Change, StreamRecord, Windowed } from "../record.ts";
import { Step, type StepContext, type Stores, upstreamStores, type TopicUse, type StepProcessor, writeTo } from "../program/step.ts";
import type { Lookup, TableInternals } from "../program/table-internals.ts";
import { fromLatin1, toLatin1 } from "../state/latin1.ts";
import { streamTimeStore } from "../state/step-time.ts";
import type { Store, StoreDefinition } from "../state/store.ts";
import { inheritedWindows } from "./computed-table.ts";
import { materialized } from "./stored-table.ts";
import { type SubscriptionAnswer, answerSubscriptions, type Subscription } from "./subscriptions.ts";

/**
 * The definition of a foreign-key join. The left table, `table`, has keys K and values V; `other` has keys N and values W; R is the result.
 */
export interface ForeignJoinDefinition<V, W, R, K, N> {
  /** The name of the method, such as `leftJoin`. */
  readonly kind: string;
  /** The prefix of the names of the join's topics and stores. */
  readonly name: string;
  readonly table: TableInternals<V, K>;
  readonly other: TableInternals<W, N>;
  /** Whether values without a match have a result too, as in a left join. */
  readonly isOuter: boolean;
  /** Returns the foreign key of a row; null if it has none. */
  key(value: V, key: K): N | null;
  /** Computes the result from a row and its match in the other table. */
  pair(value: V, match: W | null): R;
}

/** The stored join state of one row of the left table: the value that the other table has for the row's foreign key. */
interface Match {
  /** The foreign key, encoded, as latin1 text (one character for each byte); null if the row has none. */
  readonly foreign: string | null;
  /** The other table's encoded value, as latin1 text; null if it has none. */
  readonly value: string | null;
  /**
   * The row's previous value, as latin1 text. Set while the row has a new foreign key whose answer is pending; until the answer arrives,
   * the result is computed from this value.
   */
  readonly former?: string;
  /**
   * For windowed tables, the row's value whose answer is pending, as latin1 text. It is kept here because the window may be deleted before
   * the answer arrives.
   */
  readonly waiting?: string;
}

/**
 * Joins a table with another table by a foreign key, as in Kafka Streams (KIP-213). Each row sends a subscription to the partition of the
 * other table that holds its foreign key, and gets an answer at once and again whenever the other table's value changes.
 */
export function foreignJoin<V, W, R, K, N>(options: ForeignJoinDefinition<V, W, R, K, N>): TableInternals<R, K> {
  const { kind, name, other } = options;
  // A table with `changesTwice` may emit intermediate values that it never really had. Storing its values gives each change the right
  // previous value.
  const table = options.table.changesTwice === true ? materialized(options.table, `${name}-values`) : options.table;
  const subscriptions: TopicUse = { name: `${name}-input`, key: other.keys, value: json<Subscription>(), isInternal: true };
  const answers: TopicUse = { name: `${name}-answers`, key: table.keys, value: json<SubscriptionAnswer>(), isInternal: true };
  const joined = { ...options, table };
  const store: StoreDefinition<Match, K> = {
    name,
    meaning: "matches by foreign key",
    naming: { example: 'join(table, key, pair, { name: "…" })' },
    key: table.keys,
    value: json(),
    // The join must have seen every change of the left table. `follows` refuses to add it to a program that has already run with that
    // table's stores.
    follows: upstreamStores(table.step),
  };
  const subscriptionWriter = writeTo(subscribeStep(joined, store), subscriptions);
  const answerWriter = answerSubscriptions({ name, other, subscriptions, answers, after: subscriptionWriter });
  const answerReader = new Step({ kind: "from", reads: answers, after: answerWriter, open: ({ forward }) => ({ take: forward }) });
  const step = new Step({
    kind,
    inputs: [table.step, answerReader],
    stores: [store],
    open: (context) => new ForeignJoin(joined, context, context.store(store)),
  });
  const lookup = (stores: Stores): Lookup<R, K> => {
    const [matches, values] = [stores.store(store), table.lookup(stores)];
    return { get: (key) => resultOf(joined, matches.get(key), values.get(key)) };
  };
  return {
    name,
    step,
    keys: table.keys,
    values: json<R>(),
    store: null,
    lookup,
    ...(table.topicKeys === undefined ? {} : { topicKeys: table.topicKeys }),
    ...inheritedWindows([table], lookup),
    async *scan(stores, fromMs, toMs) {
      const results = lookup(stores);
      const isInSpan = ({ start }: Windowed<unknown>): boolean => start >= fromMs && start <= toMs;
      for await (const [key] of stores.store(store).scan()) {
        // Only windowed tables have `groupKeys`.
        if (table.groupKeys !== undefined && !isInSpan(key as Windowed<unknown>)) continue;
        const result = results.get(key);
        if (result !== null) yield [key, result] as const;
      }
    },
  };
}

/** The step that subscribes each row of the table to its foreign key, and unsubscribes it from its previous foreign key. */
function subscribeStep<V, W, R, K, N>(options: ForeignJoinDefinition<V, W, R, K, N>, store: StoreDefinition<Match, K>): Step {
  const { name, table, other } = options;
  const times = streamTimeStore(name);
  // Only windowed tables have `groupKeys`.
  const hasWindows = table.groupKeys !== undefined;
  return new Step({
    kind: "subscribe",
    inputs: [table.step],
    stores: hasWindows ? [times] : [],
    open(context) {
      const { forward, partition, attempt } = context;
      const [matches, values] = [context.store(store), table.lookup(context)];
      /** @param isWanted true to subscribe, false to unsubscribe */
      const sendSubscription = (record: StreamRecord, key: K, foreign: N, isWanted: boolean): void =>
        forward({ ...record, key: foreign, value: { key: toLatin1(table.keys.encode(key)), partition, isWanted } satisfies Subscription });

      /**
       * Ends the subscriptions of expired windows. A windowed table deletes those without emitting a change, so `take` never sees the
       * deletion.
       */
      async function unsubscribeDeleted(): Promise<void> {
        for await (const [key, { foreign, waiting }] of matches.scan()) {
          // The oldest windows come first, so the scan ends at the first window that still exists.
          if (values.get(key) !== null) break;
          // Keep a row whose answer is pending: its result is still to be emitted.
          if (waiting !== undefined) continue;
          matches.set(key, null);
          const record = { key, value: null, timestamp: time?.streamMs ?? 0, headers: [] };
          if (foreign !== null) attempt(() => sendSubscription(record, key, other.keys.decode(fromLatin1(foreign)), false));
        }
      }
      // The stream time of this step. `unsubscribeDeleted` runs whenever it has advanced.
      const time = hasWindows ? context.openTime(times, unsubscribeDeleted) : null;

      return {
        take(record: StreamRecord<Change<V>, K>) {
          const { key, value } = record;
          if (key === null) return;
          time?.observe(record.timestamp);
          const [from, to] = [foreignKeyOf(options, value.before, key), foreignKeyOf(options, value.after, key)];
          if (from !== null && from.text !== to?.text) sendSubscription(record, key, from.key, false);
          // Until an answer has arrived, subscribe on every change, even if the foreign key is the same. Without exactly-once, a crash may
          // have kept the row's value but lost its subscription.
          if (to !== null && !isAnswered(matches.get(key), to.text)) sendSubscription(record, key, to.key, true);
        },
      };
    },
  });
}

/** Runs the join in one task: stores the answer for each row, and emits a change of the result when the row or its answer changes. */
class ForeignJoin<V, W, R, K, N> implements StepProcessor {
  readonly #options: ForeignJoinDefinition<V, W, R, K, N>;
  readonly #context: StepContext;
  readonly #matches: Store<Match, K>;
  readonly #values: Lookup<V, K>;

  constructor(options: ForeignJoinDefinition<V, W, R, K, N>, context: StepContext, matches: Store<Match, K>) {
    this.#options = options;
    this.#context = context;
    this.#matches = matches;
    this.#values = options.table.lookup(context);
  }

  take(record: StreamRecord<Change<V>, K> | StreamRecord<SubscriptionAnswer, K>, input: number): void {
    const { key } = record;
    if (key === null) return;
    const storedMatch = this.#matches.get(key);
    // Input 0 has the changes of the table, and input 1 the answers.
    if (input === 0) this.#onRowChange(record as StreamRecord<Change<V>, K>, key, storedMatch);
    else this.#onAnswer(record as StreamRecord<SubscriptionAnswer, K>, key, storedMatch);
  }

  #onRowChange(record: StreamRecord<Change<V>, K>, key: K, storedMatch: Match | null): void {
    const { before, after } = record.value;
    const foreign = foreignKeyOf(this.#options, after, key);
    const { table, isOuter } = this.#options;
    if (after !== null && foreign !== null && !isAnswered(storedMatch, foreign.text)) {
      // The answer for this foreign key is pending, so emit nothing yet. If the previous value had its answer, save that value as `former`:
      // the result is computed from it meanwhile. If an answer was pending already, the stored `former` stays.
      const wasAnswered = storedMatch !== null && !isAnswerPending(storedMatch) && before !== null;
      const hasWindows = table.groupKeys !== undefined;
      if (wasAnswered || hasWindows)
        this.#matches.set(key, {
          ...(storedMatch ?? { foreign: null, value: null }),
          ...(wasAnswered && { former: toLatin1(table.values.encode(before)) }),
          ...(hasWindows && { waiting: toLatin1(table.values.encode(after)) }),
        });
      return;
    }
    // No answer is needed: either the answer for the row's foreign key is stored, or the row has no foreign key. A row without one has a
    // result only in a left join, and only if it was not deleted. It then gets an empty match.
    const hasResultWithoutKey = after !== null && isOuter;
    const match = foreign !== null ? storedMatch : hasResultWithoutKey ? { foreign: null, value: null } : null;
    if (match !== storedMatch) this.#matches.set(key, match);
    this.#emit(record, resultOf(this.#options, storedMatch, before), resultOf(this.#options, match, after));
  }

  #onAnswer(record: StreamRecord<SubscriptionAnswer, K>, key: K, storedMatch: Match | null): void {
    const { foreign, value } = record.value;
    const waiting = storedMatch?.waiting;
    // If the row's window has been deleted meanwhile, use the value that was saved as `waiting`.
    const current = this.#values.get(key) ?? (waiting === undefined ? null : this.#options.table.values.decode(fromLatin1(waiting)));
    // Ignore the answer if the row no longer has this foreign key, or if the same answer is stored already.
    if (foreignKeyOf(this.#options, current, key)?.text !== foreign) return;
    if (isAnswered(storedMatch, foreign) && storedMatch?.value === value) return;
    const match = { foreign, value };
    this.#matches.set(key, match);
    this.#emit(record, resultOf(this.#options, storedMatch, current), resultOf(this.#options, match, current));
  }

  #emit(record: StreamRecord<unknown, K>, before: R | null, after: R | null): void {
    if (before !== null || after !== null) this.#context.forward({ ...record, value: { before, after } });
  }
}

/** Whether `match` holds a received answer for this foreign key, with no other answer pending. */
function isAnswered(match: Match | null, foreign: string): boolean {
  return match !== null && !isAnswerPending(match) && match.foreign === foreign;
}

function isAnswerPending({ former, waiting }: Match): boolean {
  return former !== undefined || waiting !== undefined;
}

/** Computes the join result of a row; null if it has none.
 * @param current the row's current value; `match.former` takes precedence while an answer is pending */
function resultOf<V, W, R, K, N>(
  { kind, table, other, isOuter, pair }: ForeignJoinDefinition<V, W, R, K, N>,
  match: Match | null,
  current: V | null,
): R | null {
  if (match === null || (match.value === null && !isOuter)) return null;
  // A row that waits for an answer and has no former value has no result yet.
  const value = match.former !== undefined ? table.values.decode(fromLatin1(match.former)) : isAnswerPending(match) ? null : current;
  if (value === null) return null;
  return checkedSync(pair(value, match.value === null ? null : other.values.decode(fromLatin1(match.value))), kind);
}

/**
 * The foreign key of a row, and in `text` its encoding as latin1 text, for comparing and storing. Null if the row is deleted or has no
 * foreign key.
 */
function foreignKeyOf<V, W, R, K, N>(
  { kind, key: choose, other }: ForeignJoinDefinition<V, W, R, K, N>,
  value: V | null,
  key: K,
): { readonly key: N; readonly text: string } | null {
  const foreign = value === null ? null : checkedKey(choose(value, key), kind);
  return foreign === null ? null : { key: foreign, text: toLatin1(other.keys.encode(foreign)) };
}
