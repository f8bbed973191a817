import type { SeededRandom } from "@ottla/runtime";
import { Bytes, isZero } from "./bytes.ts";

/** Which unsynced changes survive a power failure: none, all, or a random choice of sectors and directory entries. */
export type KeepUnsynced = "none" | "all" | "random";

/** A disk writes each sector entirely or not at all. */
const SECTOR_BYTES = 512;

/** Reads fail in units of this size. */
const PAGE_BYTES = 4096;

/** Shared by all writes of zeros. Each node reserves megabytes of space at its start, and copies of them cause full garbage collections. */
const ZEROS = new Uint8Array(1 << 20);

type Change =
  | { readonly kind: "write"; readonly at: number; readonly data: Uint8Array }
  | { readonly kind: "resize"; readonly size: number };

/** A file of the simulated disk: its content in the page cache, its durable content, and the changes that are not synced yet. */
export class FileNode {
  readonly kind = "file";
  readonly cached = new Bytes();
  readonly #durable = new Bytes();
  #pending: Change[] = [];
  /** The number of changes that have left `#pending`, whether they became durable or were lost. */
  #settledCount = 0;
  /** The positions of the pages that cannot be read. */
  #unreadable: readonly number[] = [];

  /** The number of changes made so far, to pass to {@link commit}. */
  get changeCount(): number {
    return this.#settledCount + this.#pending.length;
  }

  write(data: Uint8Array, at: number): void {
    this.cached.write(data, at);
    // A disk replaces a bad sector when all of it is written.
    const end = at + data.byteLength;
    if (this.#unreadable.length > 0)
      this.#unreadable = this.#unreadable.filter((page) => page < at || Math.min(page + PAGE_BYTES, this.cached.size) > end);
    this.#pending.push({ kind: "write", at, data: copyOf(data) });
  }

  resize(size: number): void {
    this.cached.resize(size);
    this.#unreadable = this.#unreadable.filter((page) => page < size);
    this.#pending.push({ kind: "resize", size });
  }

  makeUnreadable(at: number, bytes: number): void {
    const first = at - (at % PAGE_BYTES);
    const count = Math.ceil((Math.min(at + bytes, this.cached.size) - first) / PAGE_BYTES);
    this.#unreadable = [...this.#unreadable, ...Array.from({ length: count }, (_, index) => first + index * PAGE_BYTES)];
  }

  makeReadable(): void {
    this.#unreadable = [];
  }

  isUnreadable(at: number, bytes: number): boolean {
    return this.#unreadable.some((page) => page < at + bytes && at < Math.min(page + PAGE_BYTES, this.cached.size));
  }

  /** Makes the changes durable that had been made when {@link changeCount} was `changes`. */
  commit(changes: number): void {
    const done = this.#pending.splice(0, Math.max(0, changes - this.#settledCount));
    for (const change of done) this.#apply(change);
    this.#settledCount += done.length;
  }

  /**
   * Simulates a failed sync: programs still see the changes, but they never reach the disk, because the kernel counts them as written
   * (Linux since 4.13).
   */
  abandon(): void {
    this.#settledCount += this.#pending.length;
    this.#pending = [];
  }

  copy(): FileNode {
    const copy = new FileNode();
    copy.cached.copyFrom(this.cached);
    copy.#durable.copyFrom(this.#durable);
    copy.#pending = [...this.#pending];
    copy.#settledCount = this.#settledCount;
    copy.#unreadable = this.#unreadable;
    return copy;
  }

  /** Flips a bit on the disk; the cached content shows it too. */
  flipBit(at: number, bit: number): void {
    this.cached.flipBit(at, bit);
    if (at < this.#durable.size) this.#durable.flipBit(at, bit);
  }

  crash(keep: KeepUnsynced, random: SeededRandom): void {
    const pending = this.#pending;
    this.#settledCount += pending.length;
    this.#pending = [];
    if (keep === "all") for (const change of pending) this.#apply(change);
    if (keep === "random" && pending.length > 0) this.#keepSome(pending, random);
    this.cached.copyFrom(this.#durable);
  }

  #keepSome(pending: readonly Change[], random: SeededRandom): void {
    // Picks one of two kinds of crash:
    // - In order: the first `completeCount` changes survive whole, the next one is torn if it is a write, and the rest is lost.
    // - Out of order: each change survives whole with a chance of 1 in 4. The other writes are torn, and the other resizes are lost.
    const inOrder = random.below(2) === 0;
    const completeCount = random.below(pending.length + 1);
    pending.forEach((change, index) => {
      if (inOrder ? index < completeCount : random.below(4) === 0) this.#apply(change);
      else if (change.kind === "write" && (!inOrder || index === completeCount)) this.#tear(change.at, change.data, random);
    });
  }

  /** Simulates a torn write: each sector reaches the disk or not, at random. */
  #tear(at: number, data: Uint8Array, random: SeededRandom): void {
    let from = 0;
    while (from < data.byteLength) {
      const until = Math.min(data.byteLength, from + SECTOR_BYTES - ((at + from) % SECTOR_BYTES));
      if (random.below(2) === 0) this.#durable.write(data.subarray(from, until), at + from);
      from = until;
    }
    // The new size may be recorded although the data is not.
    if (random.below(2) === 0 && this.#durable.size < at + data.byteLength) this.#durable.resize(at + data.byteLength);
  }

  #apply(change: Change): void {
    if (change.kind === "write") this.#durable.write(change.data, change.at);
    else this.#durable.resize(change.size);
  }
}

/** `slice` would not copy: for a Buffer it returns a view. */
function copyOf(data: Uint8Array): Uint8Array {
  return data.byteLength <= ZEROS.byteLength && isZero(data) ? ZEROS.subarray(0, data.byteLength) : new Uint8Array(data);
}
