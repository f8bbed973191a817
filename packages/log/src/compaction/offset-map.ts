import { HASH_WORDS, KeyHasher } from "./key-hasher.ts";

/**
 * A slot of the hash table holds the hash of a key (four 32-bit words) and its offset (two words). They are adjacent, because most of the
 * time goes into cache misses.
 */
const SLOT_WORDS = 6;
const SLOT_BYTES = SLOT_WORDS * 4;
const OFFSET_AT = 4;
const TWO_32 = 2 ** 32;
/** The maximum load factor. Beyond it, linear probing becomes slow. */
const MAX_LOAD = 0.8;
const MIN_SLOTS = 16;
/** The most keys that can be queued before {@link OffsetMap.storeQueuedKeys} stores them. */
export const KEYS_AT_ONCE = 128;
const NO_ROOM = -2;
/** Limit of {@link Table.base}: base and offset together must remain an exact integer. */
const MAX_BASE = 2 ** 52;

/**
 * Memory that successive maps reuse without clearing it. A map stores each offset as `offset + 1 + base`, with the `base` that it found
 * when it took the table. All numbers that earlier maps left behind are at most that base, so the map treats their slots as free.
 */
interface Table {
  readonly memory: SharedArrayBuffer;
  /** The largest number that any map has stored in this memory. */
  base: number;
}

/**
 * The table of the last disposed map, kept for the next map. Its memory is a SharedArrayBuffer because V8 does not count that as heap: a
 * large ordinary buffer would trigger a garbage collection that stops the process. V8 is also slow to free shared memory, so the process
 * keeps one table for reuse.
 */
let spare: Table | null = null;

/** Drops the table that was kept for the next map. Only a full garbage collection frees it.
 * @returns its size */
export function dropSpareTable(): number {
  const bytes = spare?.memory.byteLength ?? 0;
  spare = null;
  return bytes;
}

function takeTable(bytes: number): Table {
  const table = spare;
  spare = null; // if it is too small, it must not stay in memory beside the new one
  return table !== null && table.memory.byteLength >= bytes && table.base <= MAX_BASE
    ? table
    : { memory: new SharedArrayBuffer(bytes), base: 0 };
}

/**
 * Maps each record key to its last offset, for log compaction. It needs a fixed amount of memory, because it stores only the hashes of
 * keys. Keys are inserted in groups (`queueKey`, then `storeQueuedKeys`), so that their cache misses overlap.
 */
export class OffsetMap implements Disposable {
  readonly #hasher: KeyHasher;
  readonly #slots: number;
  /** The table as 32-bit words, for the hashes. The position of a slot (`at`) is the index of its first word. */
  readonly #words: Int32Array;
  /** The same memory as doubles, for the offsets. */
  readonly #doubles: Float64Array;
  readonly #table: Table;
  /** The table's `base` when this map was created. */
  readonly #base: number;
  readonly #maxSize: number;
  #size = 0;
  /** The hashes of the gathered keys, followed by room for the hash of a key that {@link get} looks up. */
  readonly #hashes = new Int32Array((KEYS_AT_ONCE + 1) * HASH_WORDS);
  readonly #offsets = new Float64Array(KEYS_AT_ONCE);
  #gathered = 0;
  /** Receives the result of `#prefetchSlots`, so that the compiler cannot remove its reads. */
  readonly #fetched = new Int32Array(1);

  /** @param maxKeys the most keys that can occur; the map is no larger than they need
   * @param secret 8 random bytes */
  constructor(maxBytes: number, maxKeys: number, secret: Uint8Array) {
    this.#hasher = new KeyHasher(secret);
    this.#slots = Math.max(MIN_SLOTS, Math.min(Math.floor(maxBytes / SLOT_BYTES), Math.ceil(maxKeys / MAX_LOAD) + 1));
    this.#maxSize = Math.floor(this.#slots * MAX_LOAD);
    this.#table = takeTable(this.#slots * SLOT_BYTES);
    this.#base = this.#table.base;
    this.#words = new Int32Array(this.#table.memory, 0, this.#slots * SLOT_WORDS);
    this.#doubles = new Float64Array(this.#table.memory, 0, this.#words.length / 2);
  }

  /** Keeps the memory for the next map. */
  [Symbol.dispose](): void {
    if (spare === null || spare.memory.byteLength < this.#table.memory.byteLength) spare = this.#table;
  }

  get size(): number {
    return this.#size;
  }

  /**
   * Queues a key and its offset until {@link storeQueuedKeys} inserts them. At most {@link KEYS_AT_ONCE} keys can be queued, in order of
   * offset.
   */
  queueKey(bytes: DataView, keyStart: number, keyLength: number, offset: number): void {
    this.#hasher.hash(bytes, keyStart, keyLength, this.#hashes, this.#gathered * HASH_WORDS);
    this.#offsets[this.#gathered++] = offset;
  }

  /** Stores the offsets of the gathered keys.
   * @param supersede called with the previous offset of each key that was in the map already
   * @returns false if there was no room for all of them */
  storeQueuedKeys(supersede: (offset: number) => void): boolean {
    const count = this.#gathered;
    this.#gathered = 0;
    this.#prefetchSlots(count);
    for (let key = 0; key < count; key++) {
      const former = this.#put(key * HASH_WORDS, this.#offsets[key] as number);
      if (former === NO_ROOM) return false;
      if (former !== -1) supersede(former);
    }
    return true;
  }

  /** The last offset of a key; -1 if it is unknown. */
  get(bytes: DataView, keyStart: number, keyLength: number): number {
    const hashAt = KEYS_AT_ONCE * HASH_WORDS;
    this.#hasher.hash(bytes, keyStart, keyLength, this.#hashes, hashAt);
    return this.#offset(this.#find(hashAt));
  }

  /** Prefetches the slots of the gathered keys. These reads do not depend on each other, so the processor loads the slots in parallel. */
  #prefetchSlots(count: number): void {
    let sum = 0;
    for (let key = 0; key < count; key++) sum ^= this.#words[this.#firstSlot(this.#hashes[key * HASH_WORDS] as number)] as number;
    this.#fetched[0] = sum;
  }

  /** @returns the offset that the key had; -1 if it is new, {@link NO_ROOM} if the map is full */
  #put(hashAt: number, offset: number): number {
    const at = this.#find(hashAt);
    const former = this.#offset(at);
    if (former === -1) {
      if (this.#size === this.#maxSize) return NO_ROOM;
      this.#size++;
      for (let word = 0; word < HASH_WORDS; word++) this.#words[at + word] = this.#hashes[hashAt + word] as number;
    }
    const stored = offset + 1 + this.#base;
    this.#doubles[offsetAt(at)] = stored;
    if (stored > this.#table.base) this.#table.base = stored;
    return former;
  }

  /** The offset in a slot; -1 if it is free. */
  #offset(at: number): number {
    return Math.max(-1, (this.#doubles[offsetAt(at)] as number) - 1 - this.#base);
  }

  /** The position of the slot where a search begins. */
  #firstSlot(hash: number): number {
    return Math.floor(((hash >>> 0) * this.#slots) / TWO_32) * SLOT_WORDS;
  }

  /** The position of the slot with a hash, or of the free one where it belongs. */
  #find(hashAt: number): number {
    const hashes = this.#hashes;
    const a = hashes[hashAt] as number;
    const b = hashes[hashAt + 1] as number;
    const c = hashes[hashAt + 2] as number;
    const d = hashes[hashAt + 3] as number;
    const words = this.#words;
    for (let at = this.#firstSlot(a); ; at = at + SLOT_WORDS === words.length ? 0 : at + SLOT_WORDS) {
      if (words[at] === a && words[at + 1] === b && words[at + 2] === c && words[at + 3] === d) return at;
      if ((this.#doubles[offsetAt(at)] as number) <= this.#base) return at;
    }
  }
}

/** The index of a slot's offset among the doubles. */
function offsetAt(slotAt: number): number {
  return (slotAt + OFFSET_AT) >>> 1;
}
