import { type Codec, json } from "@ottla/client";
import type { AggregationDefinition } from "../program/aggregation.ts";
import { windowKeyPrefix, windowedStoreCodec } from "../program/codecs.ts";
import type { StreamRecord, Windowed } from "../record.ts";
import type { SlidingWindows } from "../program/windows.ts";
import { fromLatin1, toLatin1 } from "../state/latin1.ts";
import type { StoreDefinition } from "../state/store.ts";
import type { OpenWindows } from "./open-windows.ts";
import { arrivalOf, type StoredRecord, storedRecord, RecordPages } from "./record-pages.ts";
import type { Punctuality, WindowShape, WindowWorker } from "./window-table.ts";

/**
 * Sliding windows (KIP-450). A window covers `sizeMs` and includes both its ends. Each record defines two windows: one ends at its
 * timestamp, and one begins 1 ms after it. The second is created only if a later record falls into it.
 */
export function slidingWindows<A, V, K>(windows: SlidingWindows, name: string, keys: Codec<K>, values: Codec<V>): WindowShape<A, V, K> {
  const { sizeMs } = windows;
  // A late record can open a window that contains earlier records, so records are stored for as long as windows are.
  const store: StoreDefinition<readonly StoredRecord[], Windowed<K>> = {
    name: `${name}-records`,
    // The text is recorded with the store, to detect incompatible changes of the program.
    meaning: `records in sliding windows of ${sizeMs} ms`,
    key: windowedStoreCodec(keys),
    value: json(),
  };
  // `RecordPages` divides time into intervals of this length, and stores a key's records of each interval in pages (arrays of limited
  // size).
  const intervalMs = sizeMs + 1;
  return {
    ...windows,
    meaning: `sliding windows of ${sizeMs} ms`,
    endOf: (start) => start + sizeMs,
    includesEnd: true,
    earliestStartContaining: (ms) => ms - sizeMs,
    // A window may begin at any millisecond.
    everyMs: 1,
    stores: [store],
    open: (stores, openWindows, next) =>
      new SlidingWorker(sizeMs, values, new RecordPages(stores.store(store), intervalMs), openWindows, next),
    /** The start times of the key's windows from `fromMs` to `toMs`. Some of these windows may have no result. */
    startsOf(stores, key, fromMs, toMs) {
      const starts = new Set<number>();
      // A record's two windows start `sizeMs` before it and 1 ms after it, so the records to look at lie from `fromMs - 1` to
      // `toMs + sizeMs`.
      for (const [, page] of new RecordPages(stores.store(store), intervalMs).between(key, fromMs - 1, toMs + sizeMs))
        for (const { timestamp } of page) starts.add(Math.max(0, timestamp - sizeMs)).add(timestamp + 1);
      return [...starts].filter((start) => start >= fromMs && start <= toMs).sort((one, other) => one - other);
    },
  };
}

/** Adds records to their sliding windows. */
class SlidingWorker<A, V, K> implements WindowWorker<V, K> {
  readonly #sizeMs: number;
  readonly #values: Codec<V>;
  readonly #records: RecordPages<StoredRecord, K>;
  readonly #windows: OpenWindows<A, K>;
  /** Returns a window's next aggregate from the former one (null at first) and a record. */
  readonly #aggregate: AggregationDefinition<A, V, K>["next"];
  /** Values of recent records, which need not be decoded again. */
  readonly #decoded = new WeakMap<StoredRecord, V>();

  constructor(
    sizeMs: number,
    values: Codec<V>,
    records: RecordPages<StoredRecord, K>,
    windows: OpenWindows<A, K>,
    next: AggregationDefinition<A, V, K>["next"],
  ) {
    this.#sizeMs = sizeMs;
    this.#values = values;
    this.#records = records;
    this.#windows = windows;
    this.#aggregate = next;
  }

  take(record: StreamRecord<V, K>, key: K, arrivalMs: number): Punctuality {
    const { timestamp, value } = record;
    const openFrom = this.#windows.openFromAt(arrivalMs);
    // The latest window that can contain the record begins at its timestamp; if that window is closed, the record is late.
    if (timestamp < openFrom) return "late";
    const near = this.#near(key, timestamp);
    // The windows that contain the record: the one that ends at it, those that end at a later record, and those that begin 1 ms after an
    // earlier record.
    const starts = new Set([this.#startOfWindowEndingAt(timestamp)]);
    for (const other of near) {
      const start = other.timestamp < timestamp ? other.timestamp + 1 : this.#startOfWindowEndingAt(other.timestamp);
      if (start <= timestamp && this.#isInTime(other, start)) starts.add(start);
    }
    // The encoded bytes are stored as latin1 text, because pages are JSON.
    const stored = storedRecord(timestamp, toLatin1(this.#values.encode(value)), arrivalMs);
    this.#decoded.set(stored, value);
    // Update those of the windows that are still open. A new window is computed from all records in it; an existing one only adds this
    // record.
    for (const start of starts)
      if (start >= openFrom)
        this.#windows.change(record, key, start, (before) =>
          before === null ? this.#resultOf(key, [...near, stored], start) : this.#aggregate(before, this.#recordOf(key, stored)),
        );
    // If a later record falls into the window that begins 1 ms after this one, that window is created.
    const after = timestamp + 1;
    if (near.some((other) => other.timestamp > timestamp && this.#isInTime(other, after)) && !this.#windows.has(key, after))
      this.#windows.change(record, key, after, () => this.#resultOf(key, near, after));
    this.#records.add(key, stored);
    return this.#startOfWindowEndingAt(timestamp) < openFrom ? "partly late" : "in time";
  }

  /**
   * Called after the windows that begin from `fromMs` until `untilMs` were deleted. Deletes the pages of records that are no longer needed.
   */
  async onWindowsDeleted(fromMs: number, untilMs: number): Promise<void> {
    const { store } = this.#records;
    // A page spans `sizeMs + 1`, and a new record looks back another `sizeMs + 1` (see `#near`). So pages are kept that much longer than
    // windows.
    const lagMs = 2 * this.#sizeMs + 2;
    // The key of a page begins with its start time, which `windowKeyPrefix` encodes.
    const scanBound = (ms: number): Buffer => windowKeyPrefix(Math.max(0, ms - lagMs));
    for await (const [pageKey] of store.scan(scanBound(fromMs), scanBound(untilMs))) store.set(pageKey, null);
  }

  /**
   * The stored records within `sizeMs + 1` of `timestamp`, the earliest first. The extra millisecond is for the windows that begin 1 ms
   * after a record.
   */
  #near(key: K, timestamp: number): StoredRecord[] {
    const [from, to] = [timestamp - this.#sizeMs - 1, timestamp + this.#sizeMs + 1];
    return [...this.#records.between(key, from, to)]
      .flatMap(([, page]) => page.filter((stored) => stored.timestamp >= from && stored.timestamp <= to))
      .sort((one, other) => one.timestamp - other.timestamp);
  }

  /**
   * Whether the window at `start` was open for a stored record. Records of a faster partition may be stored before a slower one creates the
   * window.
   */
  #isInTime(stored: StoredRecord, start: number): boolean {
    return start >= this.#windows.openFromAt(arrivalOf(stored));
  }

  /** No window begins before 1970. */
  #startOfWindowEndingAt(timestamp: number): number {
    return Math.max(0, timestamp - this.#sizeMs);
  }

  /** Aggregates those of `records` that lie in the window at `start`; null if there are none. */
  #resultOf(key: K, records: readonly StoredRecord[], start: number): A | null {
    return records
      .filter((stored) => stored.timestamp >= start && stored.timestamp <= start + this.#sizeMs && this.#isInTime(stored, start))
      .reduce<A | null>((all, stored) => this.#aggregate(all, this.#recordOf(key, stored)), null);
  }

  /** The record for the user's `add` function. Headers are not stored, so it has none. */
  #recordOf(key: K, stored: StoredRecord): StreamRecord<V, K> {
    const { timestamp } = stored;
    const value = this.#decoded.get(stored) ?? this.#values.decode(fromLatin1(stored.value));
    return { key, value, timestamp, headers: [] };
  }
}
