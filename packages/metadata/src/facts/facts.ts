import type { pb } from "@ottla/protocol";
import type { Topics } from "./topics.ts";

type AnyRecord = pb.MetadataRecord["record"];
type Kind = NonNullable<AnyRecord["case"]>;
type ValueOf<K extends Kind> = Extract<AnyRecord, { case: K }>["value"];
/** The kinds of records that remove facts, recognized by the prefix of their names. */
type Removal = Extract<Kind, `remove${string}` | `forget${string}`>;

/**
 * A metadata record that sets a value, as opposed to one that removes values. The latest facts under all keys make up the current state.
 */
export type Fact = Extract<AnyRecord, { case: Exclude<Kind, Removal> }>;

/**
 * A key such as `2/broker/1`. Its first character is chosen so that, in byte order, a fact comes after those it refers to: a partition
 * after its topic.
 */
export type FactKey = string;

/** The change of one key; null stands for no value. `before` is needed to undo the change. */
export interface Change {
  readonly key: FactKey;
  readonly before: Fact | null;
  readonly after: Fact | null;
}

/** The change of one fact, as passed to {@link FactHandler.updateTables}. */
export interface FactChange<Value> {
  readonly key: FactKey;
  /** The new value, or the last one of a removed fact. */
  readonly value: Value;
  /** Null for a new fact. */
  readonly before: Value | null;
  /** Null for a removed fact. */
  readonly after: Value | null;
}

/** How one kind of fact is keyed, merged and indexed. */
export interface FactHandler<Value, Tables> {
  key(value: Value): FactKey;
  /**
   * Computes the fact's new value from its previous value and the record. Returns null to remove the fact. Without `next`, the record is
   * the new value.
   */
  next?(before: Value | null, record: Value): Value | null;
  /** Adds the changed fact to the tables, or removes it from them. */
  updateTables(change: FactChange<Value>, tables: Tables): void;
}

/** Returns the keys of the facts that a record removes, in the order of removal. */
type RemovalHandler<Value, Tables> = (value: Value, tables: Tables) => Iterable<FactKey>;

/** How each kind of record is applied. */
export type FactHandlers<Tables, K extends Kind = Kind> = {
  readonly [k in K]: k extends Removal ? RemovalHandler<ValueOf<k>, Tables> : FactHandler<ValueOf<k>, Tables>;
};

/**
 * All facts by key, and tables that index them, such as topics by name. Controllers keep all facts; brokers keep only the cluster's
 * metadata.
 */
export class Facts<Tables extends { readonly topics: Topics }> {
  readonly #byKey = new Map<FactKey, Fact>();
  readonly #handlers: Partial<FactHandlers<Tables>>;
  readonly #tables: Tables;

  constructor(handlers: Partial<FactHandlers<Tables>>, tables: Tables) {
    this.#handlers = handlers;
    this.#tables = tables;
  }

  /** All facts, in the order in which they were first set. */
  all(): ReadonlyMap<FactKey, Fact> {
    return this.#byKey;
  }

  /** Computes the changes that a record causes, without applying them.
   * @throws Error for a record of a kind that has no handler: a node that cannot replay the log must stop */
  changesOf(record: AnyRecord): Change[] {
    const handler = record.case && this.#handlers[record.case];
    if (!handler)
      throw new Error(
        `Cannot replay a metadata record of type ${record.case ?? "unknown to this version"}: run the version of Ottla that wrote it, or a newer one`,
      );
    // The handler of a removal record is a function that returns the keys to remove. Keys that have no fact cause no change.
    if (typeof handler === "function") {
      const keys = (handler as RemovalHandler<typeof record.value, Tables>)(record.value, this.#tables);
      return Array.from(keys, (key) => ({ key, before: this.#byKey.get(key) ?? null, after: null })).filter(({ before }) => before);
    }
    const { key: keyOf, next } = handler as FactHandler<typeof record.value, Tables>;
    const key = keyOf(record.value);
    const before = this.#byKey.get(key) ?? null;
    const value = next ? next(before?.value ?? null, record.value) : record.value;
    const after = value && ({ case: record.case, value: detachedCopy(value, this.#tables.topics) } as Fact);
    return before || after ? [{ key, before, after }] : [];
  }

  apply({ key, before, after }: Change): void {
    const fact = after ?? before;
    if (!fact) return;
    if (after) this.#byKey.set(key, after);
    else this.#byKey.delete(key);
    const handler = this.#handlers[fact.case] as FactHandler<Fact["value"], Tables>;
    handler.updateTables({ key, value: fact.value, before: before?.value ?? null, after: after?.value ?? null }, this.#tables);
  }
}

/** Sets an entry of a table, or removes it when there is no value any more. */
export function setOrDelete<Key, Value>(table: Map<Key, Value>, key: Key, value: Value | null | undefined): void {
  if (value === null || value === undefined) table.delete(key);
  else table.set(key, value);
}

/** Copies a decoded record, because its byte arrays are views that would keep the whole received message in memory.
 * The id of a known topic is not copied: all facts about the topic share one array. */
function detachedCopy<Value extends object>(value: Value, topics: Topics): Value {
  const copy = { ...value } as Record<string, unknown>;
  for (const name in copy) {
    const field = copy[name];
    if (typeof field !== "object" || field === null) continue;
    if (field instanceof Uint8Array) copy[name] = (name === "topicId" && topics.sharedIdBytes(field)) || field.slice();
    else if (!Array.isArray(field)) copy[name] = detachedCopy(field, topics);
    else if (typeof field[0] === "object") copy[name] = field.map((each: object) => detachedCopy(each, topics));
    else copy[name] = field.slice(); // without the spare capacity that decoding has left
  }
  return copy as Value;
}

/** Formats a number for a key, so that the keys sort in numeric order. */
export function sortableNumber(number: number): string {
  return number.toString(16).padStart(8, "0");
}

/** Adds a value to an index with two levels, or removes the entry if `value` is null. */
export function putNested<Outer, Key, Value>(index: Map<Outer, Map<Key, Value>>, outer: Outer, key: Key, value: Value | null): void {
  let inner = index.get(outer);
  if (value !== null) {
    if (!inner) index.set(outer, (inner = new Map()));
    inner.set(key, value);
  } else if (inner) {
    inner.delete(key);
    if (inner.size === 0) index.delete(outer);
  }
}
