import assert from "node:assert";
import { type ListedObject, lowerBound } from "@ottla/runtime";

/** The objects of one simulated store. Tests use it to inspect and change them, without requests and faults. */
export class MemoryBucket {
  /** The keys for which a second content was refused. Kept because the caller may have swallowed the error. */
  readonly overwrites: string[] = [];
  /** Called before an object is stored, or with null before it is deleted. */
  beforeChange: ((key: string, bytes: Uint8Array | null) => void) | null = null;
  readonly #objects = new Map<string, Uint8Array>();
  readonly #times = new Map<string, number | undefined>();
  readonly #sortedKeys: string[] = [];
  #sizeBytes = 0;

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** In key order. */
  keys(prefix = ""): string[] {
    return this.page(prefix, "", Infinity).map(({ key }) => key);
  }

  page(prefix: string, after: string, limit: number): ListedObject[] {
    const page: ListedObject[] = [];
    for (let at = this.#indexOf(after < prefix ? prefix : after); page.length < limit; at++) {
      const key = this.#sortedKeys[at];
      if (key === undefined || !key.startsWith(prefix)) break;
      if (key !== after) page.push({ key, sizeBytes: this.#objects.get(key)?.length ?? 0, modifiedMs: this.#times.get(key) });
    }
    return page;
  }

  /** The stored bytes themselves, not a copy. */
  get(key: string): Uint8Array | undefined {
    return this.#objects.get(key);
  }

  /** @throws AssertionError if the key has another content */
  put(key: string, bytes: Uint8Array, modifiedMs?: number): void {
    this.beforeChange?.(key, bytes);
    this.#times.set(key, modifiedMs);
    const existing = this.#objects.get(key);
    if (existing === undefined) {
      this.#objects.set(key, bytes);
      this.#sortedKeys.splice(this.#indexOf(key), 0, key);
      this.#sizeBytes += bytes.length;
    } else if (Buffer.compare(existing, bytes) !== 0) {
      this.overwrites.push(key);
      assert.fail(`The object ${key} was about to be overwritten with other bytes`);
    }
  }

  delete(key: string): void {
    const existing = this.#objects.get(key);
    if (existing === undefined) return;
    this.beforeChange?.(key, null);
    this.#objects.delete(key);
    this.#times.delete(key);
    this.#sortedKeys.splice(this.#indexOf(key), 1);
    this.#sizeBytes -= existing.length;
  }

  /** Flips a bit of an object, by default in its middle. */
  damage(key: string, position?: number): void {
    const bytes = this.#objects.get(key);
    assert(bytes !== undefined && bytes.length > (position ?? 0), `The object ${key} has no such byte`);
    const at = position ?? bytes.length >> 1;
    bytes[at] = (bytes[at] ?? 0) ^ 1;
  }

  /** The index of the first key that is not less than `key`. */
  #indexOf(key: string): number {
    return lowerBound(this.#sortedKeys.length, (at) => (this.#sortedKeys[at] ?? "") < key);
  }
}
