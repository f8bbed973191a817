import type { Codec } from "@ottla/client";
import { messageOf } from "@ottla/host";
import { losesParts } from "../exact-json.ts";
import type { Change } from "../record.ts";
import { fromLatin1, retainedText, toLatin1 } from "./latin1.ts";

/** The name of a store, and how its keys and values are encoded. */
export interface StoreDefinition<V = unknown, K = unknown> {
  readonly name: string;
  /** Describes the values, such as `count in windows of 60000 ms`. State that was written under a different description is incompatible. */
  readonly meaning: string;
  /** For the error about a duplicate name: the call in which a user names the store, and that name if the store adds a suffix. */
  readonly naming?: { readonly example: string; readonly name?: string };
  readonly key: Codec<K>;
  readonly value: Codec<V>;
  /**
   * The names of upstream stores whose every change this store must have seen. If a program has already run with one of them, this store
   * cannot be added to it, because it would have missed the earlier changes.
   */
  readonly follows?: readonly string[];
}

/**
 * Describes the meaning and the codecs of a store's entries. Other processes and later runs of a program compare this text before they use
 * the entries.
 */
export function describeContent({ meaning, key, value }: StoreDefinition): string {
  return `${meaning}, keys as ${key.name}, values as ${value.name}`;
}

/** The committed entries of one store partition. */
export interface CommittedEntries {
  get(key: Uint8Array): Uint8Array | undefined;
  /** In byte order, from `from` (inclusive) to `until` (exclusive). */
  scan(from: Uint8Array | null, until: Uint8Array | null): AsyncIterable<readonly [key: Uint8Array, value: Uint8Array]>;
}

export interface Write {
  readonly key: Uint8Array;
  /** null deletes. */
  readonly value: Uint8Array | null;
}

/** The codec of a store has failed for a value that was set earlier. */
export class UnencodableStateError extends TypeError {
  readonly store: string;

  constructor(store: string, cause: unknown) {
    super(`Cannot store the state of "${store}": ${messageOf(cause)}`, { cause });
    this.store = store;
  }
}

/** The cache of decoded values has two generations. Once the recent one has this many values or bytes, it replaces the older one. */
const GENERATION_VALUES = 10_000;
const GENERATION_BYTES = 4 << 20;
/** The assumed size of a value until the first values are encoded. */
const ASSUMED_VALUE_BYTES = 32 << 10;

/**
 * By the name of a store, the largest average size of an encoded entry that one of its partitions has measured. A partition that has
 * encoded nothing yet assumes this size. If each assumed {@link ASSUMED_VALUE_BYTES}, a transaction would end after every other new partition.
 */
export type ValueSizes = Map<string, number>;

/** A key-value store for the steps of one task. Changes stay in memory until their transaction is committed. */
export class Store<V = unknown, K = unknown> {
  readonly #definition: StoreDefinition<V, K>;
  readonly #committedEntries: CommittedEntries;
  /** Uncommitted changes by `id`; null for a deleted key. An `id` is an encoded key as latin1 text, one character for each byte. */
  readonly #changed = new Map<string, V | null>();
  /** The recent generation of the cache. Dropping a whole generation is faster than removing the first entry of a Map again and again. */
  #recent = new Map<string, V | null>();
  #older = new Map<string, V | null>();
  /** The average size of the entries that {@link changes} last encoded, keys included; null before the first. */
  #measuredBytes: number | null = null;
  readonly #valueSizes: ValueSizes;
  /** The undo log since {@link setSavepoint}; null if that was never called. */
  #undoLog: { readonly id: string; readonly before: V | null | undefined }[] | null = null;
  #check: ((write: Write) => void) | null = null;

  constructor(definition: StoreDefinition<V, K>, committedEntries: CommittedEntries, valueSizes: ValueSizes = new Map()) {
    this.#valueSizes = valueSizes;
    this.#definition = definition;
    this.#committedEntries = committedEntries;
  }

  get(key: K): V | null {
    return this.#get(retainedText(this.#definition.key, key));
  }

  /** @param value null deletes the key */
  set(key: K, value: V | null): void {
    this.#set(retainedText(this.#definition.key, key), value);
  }

  /** Replaces the value of a key with the result of `next`, and returns the old and the new value. */
  change(key: K, next: (before: V | null) => V | null): Change<V> {
    const id = retainedText(this.#definition.key, key);
    const before = this.#get(id);
    const after = next(before);
    if (before !== null || after !== null) this.#set(id, after);
    return { before, after };
  }

  /**
   * All entries in a range of encoded keys. The caller may delete entries during the scan. An entry that it updates may be yielded a second
   * time.
   */
  async *scan(from: Uint8Array | null = null, until: Uint8Array | null = null): AsyncGenerator<[key: K, value: V]> {
    const { key: keys, value: values } = this.#definition;
    const seen = new Set<string>();
    for await (const [bytes, stored] of this.#committedEntries.scan(from, until)) {
      const id = toLatin1(bytes);
      const changed = this.#changed.get(id);
      if (changed !== undefined) seen.add(id);
      const value = changed === undefined ? values.decode(stored) : changed;
      if (value !== null) yield [keys.decode(bytes), value];
    }
    // Keys that exist only in the uncommitted changes come last, and are not sorted.
    const [first, end] = [from && toLatin1(from), until && toLatin1(until)];
    for (const [id, value] of this.#changed) {
      const isWithin = (first === null || id >= first) && (end === null || id < end);
      if (value !== null && !seen.has(id) && isWithin) yield [keys.decode(fromLatin1(id)), value];
    }
  }

  /** From now on each change is encoded when it is made, and is not made if that or `check` throws. */
  checkChanges(check: (write: Write) => void): void {
    this.#check = check;
  }

  /** Sets the savepoint to which {@link rollBack} rolls back. */
  setSavepoint(): void {
    if (this.#undoLog === null) this.#undoLog = [];
    else if (this.#undoLog.length > 0) this.#undoLog.length = 0;
  }

  /** The number of changes since {@link setSavepoint}. */
  get undoableCount(): number {
    return this.#undoLog?.length ?? 0;
  }

  /** Rolls back the changes since {@link setSavepoint}, except for the first `keptCount`. */
  rollBack(keptCount = 0): void {
    for (const { id, before } of this.#undoLog?.splice(keptCount).reverse() ?? [])
      // undefined: the key had no uncommitted change. null: its uncommitted change was a deletion.
      if (before === undefined) this.#changed.delete(id);
      else this.#changed.set(id, before);
  }

  get changedCount(): number {
    return this.#changed.size;
  }

  /** The estimated size of the uncommitted changes once they are encoded. */
  get changedBytes(): number {
    return this.#changed.size * this.#valueBytes;
  }

  /** The estimated size of an encoded entry. */
  get #valueBytes(): number {
    return this.#measuredBytes ?? this.#valueSizes.get(this.#definition.name) ?? ASSUMED_VALUE_BYTES;
  }

  encode(key: K): Uint8Array {
    return this.#definition.key.encode(key);
  }

  /** The uncommitted changes, encoded.
   * @throws UnencodableStateError */
  changes(): Write[] {
    let bytes = 0;
    const writes = Array.from(this.#changed, ([id, value]) => {
      const key = fromLatin1(id);
      const written = value === null ? null : this.#encodeValue(value);
      bytes += key.length + (written?.length ?? 0);
      return { key, value: written };
    });
    if (writes.length === 0) return writes;
    const { name } = this.#definition;
    this.#measuredBytes = bytes / writes.length;
    this.#valueSizes.set(name, Math.max(this.#measuredBytes, this.#valueSizes.get(name) ?? 0));
    return writes;
  }

  /** Moves the changes into the cache. Call it once their transaction is committed and `committedEntries` includes them. */
  onCommitted(): void {
    const isJson = this.#definition.value.name === "json";
    for (const [id, value] of this.#changed)
      // A value that would be different after a restart is read back, so that it is the same with and without one.
      if (isJson && losesParts(value)) this.#uncache(id);
      else this.#cache(id, value);
    this.#changed.clear();
  }

  #encodeValue(value: V): Uint8Array {
    try {
      return this.#definition.value.encode(value);
    } catch (cause) {
      throw new UnencodableStateError(this.#definition.name, cause);
    }
  }

  #uncache(id: string): void {
    this.#recent.delete(id);
    this.#older.delete(id);
  }

  #get(id: string): V | null {
    const changed = this.#changed.get(id);
    // undefined: the key is not in that map. null: the key is known to have no value.
    const cached = changed === undefined ? this.#recent.get(id) : changed;
    if (cached !== undefined) return cached;
    const older = this.#older.get(id);
    const found = older === undefined ? this.#read(id) : older;
    this.#cache(id, found);
    return found;
  }

  #read(id: string): V | null {
    const stored = this.#committedEntries.get(fromLatin1(id));
    return stored === undefined ? null : this.#definition.value.decode(stored);
  }

  #set(id: string, value: V | null): void {
    this.#check?.({ key: fromLatin1(id), value: value === null ? null : this.#definition.value.encode(value) });
    this.#undoLog?.push({ id, before: this.#changed.get(id) });
    this.#changed.set(id, value);
  }

  #cache(id: string, value: V | null): void {
    this.#recent.set(id, value);
    if (this.#recent.size < GENERATION_VALUES && this.#recent.size * this.#valueBytes < GENERATION_BYTES) return;
    this.#older = this.#recent;
    this.#recent = new Map();
  }
}
