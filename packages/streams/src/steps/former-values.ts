import { type Codec, json } from "@ottla/client";
import { windowedStoreCodec } from "../program/codecs.ts";
import type { Change, StreamRecord, Windowed } from "../record.ts";
import { Step } from "../program/step.ts";
import type { TableInternals } from "../program/table-internals.ts";
import { fromLatin1, toLatin1 } from "../state/latin1.ts";
import { streamTimeStore } from "../state/step-time.ts";
import type { Store, StoreDefinition } from "../state/store.ts";
import { createExpirySweeper } from "./sweeper.ts";

/**
 * How long former values are kept, in stream time. A former value is a value of a table's key that has since been replaced. A record that
 * is at most this much older than the stream time still finds the value that the key had at the record's timestamp.
 */
const RETENTION_MS = 86_400_000;
/**
 * The longest real time that a record is expected to spend in the program's internal topics. An expired value is deleted only after this
 * delay, because a record that needs it may still be on its way.
 */
const MAX_TRANSIT_MS = 3_600_000;

/** A page is full when it has `PAGE_VALUES` values, or `PAGE_CHARACTERS` characters in them. */
const PAGE_VALUES = 32;
const PAGE_CHARACTERS = 100_000;

/** A value that a key had from the `until` of the preceding entry to this entry's `until`. */
interface Former {
  readonly until: number;
  /** The encoded value, as latin1 text; null if there was none. */
  readonly value: string | null;
}

/**
 * Former values of one key, the earliest first. New values are appended to page 0. When page 0 is full, its values move to a new page with
 * the number `next`. So the pages of a key, from the earliest to the latest, are 1, 2, …, `next - 1`, 0.
 */
interface Page {
  readonly values: readonly Former[];
  /** The number for the next full page; only page 0 has it. */
  readonly next?: number;
}

/**
 * Makes a table versioned by storing its former values. Records may reach a join late, because they pass through internal topics; they are
 * joined with the value that the table had at their timestamp.
 */
export function withFormerValues<V, K>(table: TableInternals<V, K>): TableInternals<V, K> {
  const { name, keys, values } = table;
  // The key of a page has the type of a window's key: its `start` is the page number, and its `end` is always 0.
  const store: StoreDefinition<Page, Windowed<K>> = {
    name: `${name}-former`,
    meaning: "former values",
    key: windowedStoreCodec(keys),
    value: json(),
  };
  const times = streamTimeStore(store.name);
  const step = new Step({
    kind: "remember",
    inputs: [table.step],
    stores: [store, times],
    open(context) {
      const { clock } = context;
      const pages = context.store(store);
      const former = new FormerPages(pages, values);
      /** Values that were replaced before this time are deleted. */
      let deleteBeforeMs = 0;
      /** The next value of `deleteBeforeMs`, and when it was computed. It takes effect after {@link MAX_TRANSIT_MS}. */
      let pending = { deleteBeforeMs, atMs: clock.monotonicMs() };
      /** Each call removes the expired values from the next few pages of the store. */
      const sweep = createExpirySweeper(pages, (page, { start }) => withoutExpired(deleteBeforeMs, page, start));
      const onAdvance = async (): Promise<void> => {
        const atMs = clock.monotonicMs();
        if (atMs >= pending.atMs + MAX_TRANSIT_MS) {
          ({ deleteBeforeMs } = pending);
          pending = { deleteBeforeMs: time.streamMs - RETENTION_MS, atMs };
        }
        if (deleteBeforeMs > 0) await sweep();
      };
      // The stream time of this step. Joins advance it with the timestamp of each record that looks up a value. Those records do not come
      // from the table's topics, so the time must wait for all topics that the task reads (`waitsForAll`).
      const time = context.openTime(times, onAdvance, { waitsForAll: true });
      /** `time.latestMs`, the highest record timestamp so far, as it was at the previous change of the table. */
      let previousLatestMs = time.latestMs;
      /** The real time at which a lookup was last found to have raised `time.latestMs`. */
      let lastAdvanceAtMs = clock.monotonicMs();
      return {
        // Called for each change of the table.
        take({ key, value, timestamp }: StreamRecord<Change<V>, K>) {
          const nowMs = clock.monotonicMs();
          // Without lookups the stream time would stand still, and former values would never expire. So if no lookup has advanced it for
          // MAX_TRANSIT_MS, advance it with the timestamp of this change.
          if (time.latestMs !== previousLatestMs) lastAdvanceAtMs = nowMs;
          else if (nowMs >= lastAdvanceAtMs + MAX_TRANSIT_MS) time.observe(timestamp);
          previousLatestMs = time.latestMs;
          if (key !== null) former.add(key, timestamp, value.before);
        },
        // A deletion that arrives out of order ends a former value, although the key is deleted already.
        takeUnchanged({ key, timestamp }: StreamRecord<null, K>) {
          if (key !== null && former.find(key, timestamp) !== undefined) former.add(key, timestamp, null);
        },
      };
    },
  });
  return {
    ...table,
    former: [{ step, times }],
    lookup(stores) {
      const present = table.lookup(stores);
      let former: FormerPages<V, K> | null = null;
      return {
        get(key, atMs) {
          if (atMs === undefined) return present.get(key);
          former ??= new FormerPages(stores.store(store), values);
          const found = former.find(key, atMs);
          return found === undefined ? present.get(key) : found;
        },
      };
    },
  };
}

/** Reads and writes the history of each key, which is stored in {@link Page}s. */
class FormerPages<V, K> {
  readonly #pages: Store<Page, Windowed<K>>;
  readonly #values: Codec<V>;

  constructor(pages: Store<Page, Windowed<K>>, values: Codec<V>) {
    this.#pages = pages;
    this.#values = values;
  }

  /** Stores the value that a key had before a change.
   * @param until the time of the change */
  add(key: K, until: number, before: V | null): void {
    let { values, next = 1 } = this.#page(key, 0) ?? { values: [] };
    let value = before === null ? null : toLatin1(this.#values.encode(before));
    // A change may arrive out of order. The table applies it all the same, so its value holds from `until` on. Remove the entries that end
    // at or after `until`. The earliest of them has the value that the key had just before `until`, so that value is stored instead of
    // `before`.
    for (let last = values.at(-1); last !== undefined && last.until >= until; last = values.at(-1)) {
      value = last.value;
      values = values.slice(0, -1);
      // If page 0 has become empty and there is a full page (`next` > 1), move the latest full page back to page 0.
      if (values.length > 0 || next === 1) continue;
      next--;
      values = this.#page(key, next)?.values ?? [];
      this.#pages.set({ key, start: next, end: 0 }, null);
    }
    const characters = values.reduce((sum, former) => sum + (former.value?.length ?? 0), value?.length ?? 0);
    if (values.length >= PAGE_VALUES || (values.length > 0 && characters > PAGE_CHARACTERS)) {
      this.#pages.set({ key, start: next, end: 0 }, { values });
      next++;
      values = [];
    }
    this.#pages.set({ key, start: 0, end: 0 }, { values: [...values, { until, value }], next });
  }

  /** The value that a key had at the time `atMs`.
   * @returns undefined if the key already had its current value at that time */
  find(key: K, atMs: number): V | null | undefined {
    const latest = this.#page(key, 0);
    if (latest === null) return undefined;
    // The usual case: the key has not changed since `atMs`.
    if ((latest.values.at(-1)?.until ?? 0) <= atMs) return undefined;
    const { next = 1 } = latest;
    // Binary search for the earliest full page with a value that was replaced after `atMs`. If there is none, `low` ends at `next`, and
    // page 0 has the value. A page that has expired is missing, and counts as too early.
    let [low, high] = [1, next];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#page(key, middle)?.values.at(-1)?.until ?? 0) > atMs) high = middle;
      else low = middle + 1;
    }
    const page = low === next ? latest : this.#page(key, low);
    const former = page?.values.find(({ until }) => until > atMs);
    if (former === undefined) return undefined;
    return former.value === null ? null : this.#values.decode(fromLatin1(former.value));
  }

  #page(key: K, start: number): Page | null {
    return this.#pages.get({ key, start, end: 0 });
  }
}

/** The page without values that were replaced at or before the time `ms`; null if none remain. */
function withoutExpired(ms: number, page: Page, number: number): Page | null {
  const { values } = page;
  if ((values.at(-1)?.until ?? 0) <= ms) return null;
  const [first] = values;
  // Only page 0 is trimmed. A full page stays whole until all its values have expired.
  return number > 0 || first === undefined || first.until > ms ? page : { ...page, values: values.filter(({ until }) => until > ms) };
}
