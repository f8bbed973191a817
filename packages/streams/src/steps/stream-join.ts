import { type Codec, json } from "@ottla/client";
import { windowKeyPrefix, windowedStoreCodec } from "../program/codecs.ts";
import type { Grace } from "../program/grace.ts";
import { type StreamRecord, type Windowed, withValue } from "../record.ts";
import { Step, type StepContext } from "../program/step.ts";
import { checkedSync } from "../program/synchronous.ts";
import { fromLatin1, toLatin1 } from "../state/latin1.ts";
import { type StepTime, streamTimeStore } from "../state/step-time.ts";
import type { StoreDefinition } from "../state/store.ts";
import { LateBound } from "./late-bound.ts";
import { arrivalOf, type StoredRecord, storedRecord, RecordPages } from "./record-pages.ts";

/** A record that waits for matches from the other side. */
interface WaitingRecord extends StoredRecord {
  readonly isMatched: boolean;
}

/** The stored records of one side. The records of one key and one time interval are stored together in lists, called pages. */
type Pages = RecordPages<WaitingRecord, unknown>;

export interface JoinSide<V> {
  readonly step: Step;
  readonly values: Codec<V>;
  /** Whether records of this side are also emitted without a match, as in an outer join. */
  readonly emitsUnmatched: boolean;
}

export interface StreamJoinOptions<V, W, R, K> extends Grace {
  /** The name of the operation, as shown in error messages. */
  readonly kind: string;
  readonly name: string;
  readonly keys: Codec<K>;
  readonly sides: readonly [JoinSide<V>, JoinSide<W>];
  readonly withinMs: number;
  /** The user's function that combines a left and a right value. It must not be async. */
  pair(value: V | null, other: W | null): R;
}

/**
 * Joins records of two streams that have the same key and timestamps at most `withinMs` apart. In an outer join, a record without a match
 * is emitted once no match can arrive any more.
 */
export function streamJoin<V, W, R, K>(options: StreamJoinOptions<V, W, R, K>): Step {
  const { kind, name, keys, sides, withinMs } = options;
  const definition = (side: string): StoreDefinition<readonly WaitingRecord[], Windowed<unknown>> => ({
    name: `${name}-${side}`,
    meaning: `records to join within ${withinMs} ms`,
    naming: { example: 'join(stream, pair, { within: "…", name: "…" })', name },
    key: windowedStoreCodec(keys as Codec<unknown>),
    value: json(),
  });
  const [left, right, times] = [definition("left"), definition("right"), streamTimeStore(name)];
  const isOuter = sides.some(({ emitsUnmatched }) => emitsUnmatched);
  return new Step({
    kind,
    inputs: sides.map(({ step }) => step),
    stores: [left, right, times],
    time: isOuter ? "holds results" : "rejects late records",
    open(context) {
      // The stream time of this step. Whenever it advances, old records expire.
      const time = context.openTime(times, () => worker.expire(), {
        name,
        graceMs: options.graceMs,
        pendingMs: () => worker.pendingMs,
        nextDueMs: () => worker.nextDueMs(),
        // The stream time at which all results of the records up to `latestMs` have been emitted. In an outer join, those records must
        // expire first.
        settledMs: (latestMs) => (isOuter ? latestMs + retentionMs(withinMs, options.graceMs) + 1 : latestMs),
      });
      const bound = new LateBound(context, times, time, {
        presentMs: withinMs + options.graceMs,
        formerMs: withinMs + options.formerGraceMs,
      });
      const worker: JoinWorker<V, W, R, K> = new JoinWorker(options, context, [context.store(left), context.store(right)], time, bound);
      return worker;
    },
  });
}

/** The length of the time interval whose records share pages; see {@link RecordPages}. */
function pageIntervalMs(withinMs: number): number {
  return Math.max(1, Math.ceil(withinMs / 2));
}

/**
 * How long a page is stored, counted from the start of its interval. A record may arrive late by `withinMs` plus the grace period, and
 * match one that is older by another `withinMs`. One interval is added, because the records of a page may be that much later than its
 * start.
 */
function retentionMs(withinMs: number, graceMs: number): number {
  return 2 * withinMs + graceMs + pageIntervalMs(withinMs);
}

class JoinWorker<V, W, R, K> {
  readonly #options: StreamJoinOptions<V, W, R, K>;
  readonly #context: StepContext;
  readonly #pagesBySide: readonly [Pages, Pages];
  readonly #time: StepTime;
  /** Records with a timestamp before this bound are late. */
  readonly #bound: LateBound;
  /** See {@link pageIntervalMs}. */
  readonly #intervalMs: number;

  constructor(
    options: StreamJoinOptions<V, W, R, K>,
    context: StepContext,
    [left, right]: readonly [Pages["store"], Pages["store"]],
    time: StepTime,
    bound: LateBound,
  ) {
    this.#options = options;
    this.#context = context;
    this.#time = time;
    this.#bound = bound;
    this.#intervalMs = pageIntervalMs(options.withinMs);
    this.#pagesBySide = [new RecordPages(left, this.#intervalMs), new RecordPages(right, this.#intervalMs)];
  }

  /** @param input 0 for the left stream, 1 for the right one */
  take(record: StreamRecord<V | W, K>, input: number): void {
    const { sides } = this.#options;
    const { key, value, timestamp } = record;
    if (value === null) return this.#context.dropped("no value");
    if (key === null) {
      // A record without a key matches nothing.
      if (!sides[input === 0 ? 0 : 1].emitsUnmatched) return this.#context.dropped("no key");
      return this.#context.forward(this.#alone(input, record));
    }
    const arrivalMs = this.#time.receive(timestamp);
    if (timestamp < this.#bound.at(arrivalMs)) return this.#context.dropped("late");
    const [own, others] = input === 0 ? this.#pagesBySide : ([this.#pagesBySide[1], this.#pagesBySide[0]] as const);
    const matches = this.#match(others, key, timestamp);
    const encoded = ((input === 0 ? sides[0] : sides[1]).values as Codec<V | W>).encode(value);
    own.add(key, Object.assign(storedRecord(timestamp, toLatin1(encoded), arrivalMs), { isMatched: matches.length > 0 }));
    for (const match of matches) {
      const other = this.#valueOf(1 - input, match);
      const [left, right] = input === 0 ? [value, other] : [other, value];
      const pair = this.#paired({ ...record, timestamp: Math.max(timestamp, match.timestamp) }, left as V, right as W);
      // Both times of a pair are the same whichever of its records comes first.
      this.#context.forwardAt(pair, Math.max(arrivalMs, arrivalOf(match)));
    }
  }

  /** The earliest timestamp of a record that may still be emitted without a match; Infinity in an inner join. */
  get pendingMs(): number {
    return this.#options.sides.some(({ emitsUnmatched }) => emitsUnmatched) ? this.#expiredBeforeMs : Infinity;
  }

  /** Deletes records that no later record can match. In an outer join, emits those without a match. */
  async expire(): Promise<void> {
    const { sides } = this.#options;
    this.#bound.save();
    const expiredBeforeMs = this.#expiredBeforeMs;
    if (expiredBeforeMs <= 0) return;
    const unmatched: { readonly side: number; readonly key: K; readonly kept: WaitingRecord }[] = [];
    // The keys of pages begin with the start of their interval, so the scan finds the pages that start before `expiredBeforeMs`.
    for (const [side, { store }] of this.#pagesBySide.entries())
      for await (const [pageKey, page] of store.scan(null, windowKeyPrefix(expiredBeforeMs))) {
        store.set(pageKey, null);
        if (sides[side]?.emitsUnmatched !== true) continue;
        for (const kept of page) if (!kept.isMatched) unmatched.push({ side, key: pageKey.key as K, kept });
      }
    // Sorted, so that the order does not depend on where transactions end.
    for (const { side, key, kept } of unmatched.sort((one, other) => one.kept.timestamp - other.kept.timestamp))
      this.#context.attempt(() =>
        this.#context.forward(this.#alone(side, { key, value: this.#valueOf(side, kept), timestamp: kept.timestamp, headers: [] })),
      );
  }

  /** The stream time at which the first record without a match is emitted; Infinity if there is none. */
  async nextDueMs(): Promise<number> {
    const { sides, withinMs, graceMs } = this.#options;
    let firstMs = Infinity;
    for (const [side, { store }] of this.#pagesBySide.entries())
      if (sides[side]?.emitsUnmatched === true)
        for await (const [{ start }, page] of store.scan()) {
          if (start >= firstMs) break;
          if (page.some(({ isMatched }) => !isMatched)) firstMs = start;
        }
    return firstMs + retentionMs(withinMs, graceMs) + 1;
  }

  /** Pages whose interval starts before this time have expired. */
  get #expiredBeforeMs(): number {
    const { withinMs, graceMs } = this.#options;
    return this.#time.streamMs - retentionMs(withinMs, graceMs);
  }

  /** Finds the records of the other side that match, and marks them as matched. */
  #match(pages: Pages, key: K, timestamp: number): WaitingRecord[] {
    const { withinMs } = this.#options;
    const isMatch = (kept: WaitingRecord): boolean => Math.abs(kept.timestamp - timestamp) <= withinMs;
    const matches: WaitingRecord[] = [];
    for (const [pageKey, page] of pages.between(key, timestamp - withinMs, timestamp + withinMs)) {
      const found = page.filter(isMatch);
      matches.push(...found);
      if (found.some(({ isMatched }) => !isMatched))
        pages.store.set(
          pageKey,
          page.map((kept) => (isMatch(kept) ? { ...kept, isMatched: true } : kept)),
        );
    }
    return matches;
  }

  /** The result for a record without a match. */
  #alone(side: number, record: StreamRecord<V | W, K>): StreamRecord {
    return side === 0 ? this.#paired(record, record.value as V, null) : this.#paired(record, null, record.value as W);
  }

  #valueOf(side: number, { value }: WaitingRecord): V | W {
    return (this.#options.sides[side === 0 ? 0 : 1].values as Codec<V | W>).decode(fromLatin1(value));
  }

  #paired(record: StreamRecord<unknown, K>, left: V | null, right: W | null): StreamRecord {
    return withValue(record, checkedSync(this.#options.pair(left, right), this.#options.kind));
  }
}
