import type { FactKey, Fact, Change } from "@ottla/metadata";
import { assert, type pb } from "@ottla/protocol";
import type { State } from "./state.ts";

/** An entry that the leader has appended and replayed, and that is not committed yet. */
export interface AppendedEntry {
  readonly index: number;
  readonly bytes: number;
  /** The digest (hash) of the whole state before this entry was applied. */
  readonly digestBefore: Uint8Array;
  readonly records: readonly pb.MetadataRecord[];
  /** The keys that the records have changed, each with its previous value. */
  readonly changes: readonly Change[];
}

/** Facts that later changes of the state do not affect. */
export interface FactSnapshot extends Iterable<readonly [FactKey, Fact]> {
  readonly partitions: readonly pb.PartitionRecord[];
}

/** The log entries that the leading controller has already applied to its state, but that are not committed yet. Undoing their changes
 * gives the committed state. The state is a map from keys to facts; a fact is the record that last set the value of its key. */
export class UncommittedEntries {
  readonly #state: State;
  readonly #entries: AppendedEntry[] = [];
  #bytes = 0;

  constructor(state: State) {
    this.#state = state;
  }

  get count(): number {
    return this.#entries.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  append(entry: AppendedEntry): void {
    this.#entries.push(entry);
    this.#bytes += entry.bytes;
  }

  /** Marks the entry at `index` as committed.
   * @returns the entry, or null if this leader did not append it */
  commit(index: number): AppendedEntry | null {
    const first = this.#entries[0];
    if (!first) return null;
    assert(first.index >= index, `entry ${index} is committed after entry ${first.index} was appended`);
    if (first.index > index) return null; // an entry from before this leader's own ones
    this.#entries.shift();
    this.#bytes -= first.bytes;
    return first;
  }

  /** Rolls the state back to the last committed entry, after leadership is lost. */
  undo(): void {
    for (let entry = this.#entries.pop(); entry; entry = this.#entries.pop()) this.#state.undo(entry.changes);
    this.#bytes = 0;
  }

  committedDigest(): Uint8Array {
    return this.#entries[0]?.digestBefore ?? this.#state.digest;
  }

  /** The committed values of the keys, null for a key without one. */
  committedValues(keys: Iterable<FactKey>): [FactKey, Fact | null][] {
    const overwritten = this.committedWhereDifferent();
    return Array.from(keys, (key) => {
      const committed = overwritten.get(key);
      // undefined: no uncommitted entry has changed the key. null: one has, and the key has no committed value.
      return [key, committed === undefined ? (this.#state.get(key) ?? null) : committed];
    });
  }

  /** The committed values of keys that uncommitted entries have changed. */
  committedWhereDifferent(): Map<FactKey, Fact | null> {
    const values = new Map<FactKey, Fact | null>();
    for (const { changes } of this.#entries) {
      for (const { key, before } of changes) if (!values.has(key)) values.set(key, before);
    }
    return values;
  }

  committedSnapshot(): FactSnapshot {
    const overwritten = this.committedWhereDifferent();
    const keys = [...this.#state.facts().keys()];
    const facts = [...this.#state.facts().values()];
    const partitions: pb.PartitionRecord[] = [];
    for (const [at, fact] of facts.entries())
      if (fact.case === "partition" && !overwritten.has(keys[at] as FactKey)) partitions.push(fact.value);
    for (const fact of overwritten.values()) if (fact?.case === "partition") partitions.push(fact.value);
    return {
      partitions,
      *[Symbol.iterator]() {
        for (const [at, key] of keys.entries()) if (!overwritten.has(key)) yield [key, facts[at] as Fact];
        for (const [key, fact] of overwritten) if (fact !== null) yield [key, fact];
      },
    };
  }

  /** All committed facts, each after those it refers to. */
  committedFacts(): [FactKey, Fact][] {
    const overwritten = this.committedWhereDifferent();
    // The state keeps its facts in insertion order, in which each already comes after those it refers to.
    if (overwritten.size === 0) return [...this.#state.facts()];
    const facts = new Map(this.#state.facts());
    for (const [key, fact] of overwritten) {
      if (fact) facts.set(key, fact);
      else facts.delete(key);
    }
    // Undoing a removal has put that fact at the end, possibly after facts that refer to it. Sorting restores a valid order, because a
    // fact's key sorts after the keys of the facts that it refers to.
    return [...facts].sort(([a], [b]) => (a < b ? -1 : 1));
  }
}
