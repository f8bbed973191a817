import type { Windowed } from "../record.ts";
import type { Store } from "../state/store.ts";

/** A stored record, for example one that a later record may join. */
export interface StoredRecord {
  readonly timestamp: number;
  /** The encoded value, as latin1 text. */
  readonly value: string;
  /** The time at which the record arrived, if that is later than its timestamp. */
  readonly sourceTime?: number;
}

export function storedRecord(timestamp: number, value: string, arrivalMs: number): StoredRecord {
  return arrivalMs > timestamp ? { timestamp, value, sourceTime: arrivalMs } : { timestamp, value };
}

export function arrivalOf({ timestamp, sourceTime = timestamp }: StoredRecord): number {
  return sourceTime;
}

/** A page is full when it has `PAGE_RECORDS` records, or `PAGE_CHARACTERS` characters in its values. */
const PAGE_RECORDS = 100;
const PAGE_CHARACTERS = 100_000;

/**
 * Stores records by key and time. Time is divided into intervals, and the records of a key in one interval fill numbered pages, each small
 * enough for one record of the changelog. The key of a page has the type of a window's key: its `start` is that of the interval, its `end`
 * is the page number.
 */
export class RecordPages<R extends StoredRecord, K> {
  readonly store: Store<readonly R[], Windowed<K>>;
  readonly #intervalMs: number;

  /** @param intervalMs the length of an interval */
  constructor(store: Store<readonly R[], Windowed<K>>, intervalMs: number) {
    this.store = store;
    this.#intervalMs = intervalMs;
  }

  /** The pages that may have records from `fromMs` to `toMs`. */
  *between(key: K, fromMs: number, toMs: number): Generator<[pageKey: Windowed<K>, page: readonly R[]]> {
    for (let start = this.#startOf(Math.max(0, fromMs)); start <= toMs; start += this.#intervalMs) yield* this.#pagesOf(key, start);
  }

  add(key: K, record: R): void {
    const start = this.#startOf(record.timestamp);
    const last = [...this.#pagesOf(key, start)].at(-1);
    const [pageKey, page] = last ?? [{ key, start, end: 0 }, []];
    const characters = page.reduce((sum, { value }) => sum + value.length, record.value.length);
    // An empty page accepts a record of any size. No page number may be skipped, because `#pagesOf` stops at the first missing page.
    if (page.length === 0 || (page.length < PAGE_RECORDS && characters <= PAGE_CHARACTERS)) this.store.set(pageKey, [...page, record]);
    else this.store.set({ ...pageKey, end: pageKey.end + 1 }, [record]);
  }

  #startOf(timestamp: number): number {
    return timestamp - (timestamp % this.#intervalMs);
  }

  *#pagesOf(key: K, start: number): Generator<[pageKey: Windowed<K>, page: readonly R[]]> {
    for (let end = 0; ; end++) {
      const pageKey = { key, start, end };
      const page = this.store.get(pageKey);
      if (page === null) return;
      yield [pageKey, page];
    }
  }
}
