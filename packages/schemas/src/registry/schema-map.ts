import type { SchemaSource } from "../formats/schema.ts";

const MAX_SCHEMAS = 1_000;
/** Characters of schemas' texts. What is made of them takes several times as much. */
const MAX_SIZE = 8 << 20;

/** Keeps what has been made of schemas. When it is full, it drops the oldest entries. */
export class SchemaMap<T> {
  readonly #entries = new Map<string, { readonly made: T; readonly size: number }>();
  #size = 0;

  has(key: string): boolean {
    return this.#entries.has(key);
  }

  get(key: string): T | undefined {
    return this.#entries.get(key)?.made;
  }

  /** @param key one that the map does not have */
  add(key: string, source: SchemaSource, made: T): void {
    const size = source.references.reduce((sum, { name, text }) => sum + name.length + text.length, source.text.length);
    for (const [oldest, entry] of this.#entries) {
      if (this.#entries.size < MAX_SCHEMAS && this.#size + size <= MAX_SIZE) break;
      this.#entries.delete(oldest);
      this.#size -= entry.size;
    }
    this.#entries.set(key, { made, size });
    this.#size += size;
  }
}
