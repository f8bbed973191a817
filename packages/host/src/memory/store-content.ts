import { asBuffer, type SeededRandom, type StoreOperation } from "@ottla/runtime";
import type { KeepUnsynced } from "./disk/file-node.ts";

/** A key as a string with one character for each byte. Such strings sort like the bytes and can be keys of a Map. */
const text = (key: Uint8Array): string => asBuffer(key).toString("latin1");
const bytes = (key: string): Uint8Array => new Uint8Array(Buffer.from(key, "latin1"));

/**
 * The entries of one simulated key-value store, which stands in for LevelDB in tests. Batches of writes are atomic, and crashes can be
 * simulated.
 */
export class StoreContent {
  #entries = new Map<string, Uint8Array>();
  /** A cache of the keys in order; null when it must be rebuilt. */
  #sorted: string[] | null = null;
  /** The values before the last batch, to undo it. */
  #undo: (readonly [key: string, before: Uint8Array | undefined])[] = [];
  /** The batches in progress. A power failure keeps each of them entirely or not at all. */
  readonly #inFlight = new Set<readonly StoreOperation[]>();
  /** A copy of the entries from before the first unsynced batch, to which a power failure rolls back; null while no batch is unsynced. */
  #durable: Map<string, Uint8Array> | null = null;
  /** The batches that were not synced, in order. A power failure may lose the last ones. */
  #unsynced: (readonly StoreOperation[])[] = [];

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#entries.get(text(key))?.slice();
  }

  *scan(from?: Uint8Array, until?: Uint8Array): Generator<[key: Uint8Array, value: Uint8Array]> {
    this.#sorted ??= [...this.#entries.keys()].sort();
    const entries = this.#entries;
    const start = from === undefined ? "" : text(from);
    const end = until === undefined ? null : text(until);
    for (const key of this.#sorted) {
      if (key < start) continue;
      if (end !== null && key >= end) return;
      const value = entries.get(key);
      if (value !== undefined) yield [bytes(key), value.slice()];
    }
  }

  /** Starts writing a batch. It takes effect in `finish`. */
  begin(batch: readonly StoreOperation[]): void {
    this.#inFlight.add(batch);
  }

  /** @param durably whether the write is synced, which makes all earlier batches durable too */
  finish(batch: readonly StoreOperation[], { durably }: { readonly durably: boolean }): void {
    this.#inFlight.delete(batch);
    if (!durably) {
      this.#durable ??= new Map(this.#entries);
      this.#unsynced.push(batch);
    }
    this.#apply(batch);
    if (durably) this.#markAllDurable();
  }

  /** Simulates a power failure. */
  crash(keep: KeepUnsynced, random: SeededRandom): void {
    if (this.#durable !== null && keep !== "all") {
      this.#entries = this.#durable;
      const kept = keep === "random" ? random.below(this.#unsynced.length + 1) : 0;
      for (const batch of this.#unsynced.slice(0, kept)) this.#apply(batch);
    }
    this.#markAllDurable();
    this.#settleInFlight(keep, random);
  }

  /** Simulates a killed process: finished batches survive, and each unfinished one is kept or lost at random. */
  killed(random: SeededRandom): void {
    this.#settleInFlight("random", random);
  }

  copy(): StoreContent {
    const copy = new StoreContent();
    copy.#entries = new Map(this.#entries);
    copy.#undo = this.#undo;
    for (const batch of this.#inFlight) copy.#inFlight.add(batch);
    copy.#durable = this.#durable === null ? null : new Map(this.#durable);
    copy.#unsynced = [...this.#unsynced];
    return copy;
  }

  /** Undoes the last batch, as LevelDB does when its log is damaged. */
  loseLastBatch(): void {
    for (const [key, before] of this.#undo.toReversed()) {
      if (before === undefined) this.#entries.delete(key);
      else this.#entries.set(key, before);
    }
    this.#undo = [];
    this.#sorted = null;
  }

  /** Flips a bit in byte `offset` of a value. Returns false if there is no such byte. */
  flipBit(index: number, offset: number): boolean {
    this.#sorted ??= [...this.#entries.keys()].sort();
    const key = this.#sorted[index];
    const value = key === undefined ? undefined : this.#entries.get(key);
    if (key === undefined || value === undefined || offset >= value.byteLength) return false;
    const damaged = value.slice();
    damaged[offset] = (damaged[offset] ?? 0) ^ 1;
    this.#entries.set(key, damaged);
    return true;
  }

  /** Drops all entries. */
  empty(): void {
    this.#entries = new Map();
    this.#sorted = null;
    this.#undo = [];
  }

  #markAllDurable(): void {
    this.#durable = null;
    this.#unsynced = [];
  }

  /** Applies or drops each unfinished batch, as `keep` says. */
  #settleInFlight(keep: KeepUnsynced, random: SeededRandom): void {
    this.#sorted = null;
    for (const batch of this.#inFlight) {
      if (keep === "none" || (keep === "random" && random.below(2) !== 0)) continue;
      // A killed process may leave unsynced batches. This one comes after them, so a later power failure may lose it too.
      if (this.#durable !== null) this.#unsynced.push(batch);
      this.#apply(batch);
    }
    this.#inFlight.clear();
  }

  #apply(batch: readonly StoreOperation[]): void {
    this.#undo = [];
    this.#sorted = null;
    for (const operation of batch) {
      const key = text(operation.key);
      this.#undo.push([key, this.#entries.get(key)]);
      if (operation.type === "put") this.#entries.set(key, operation.value);
      else this.#entries.delete(key);
    }
  }
}
