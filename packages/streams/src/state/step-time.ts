import { json, string } from "@ottla/client";
import type { Store, StoreDefinition } from "./store.ts";

/** Defines the store for the stream time of a step (a processor node in Kafka Streams). */
export function streamTimeStore(step: string): StoreDefinition<number, string> {
  return { name: `${step}-times`, meaning: STREAM_TIME_MEANING, key: string(), value: json() };
}

/** The description of a store's values ({@link StoreDefinition.meaning}) by which stores of stream time are recognized. */
export const STREAM_TIME_MEANING = "times";

/** The store keys of the stream time, and of the latest record timestamp, which is stored only while it is ahead of the stream time. */
const [NOW, LATEST] = ["now", "latest"];

/** The time of the latest record that has reached a step, from the store that {@link streamTimeStore} defines. */
export function latestRecordTime(store: Pick<Store<number, string>, "get">): number {
  return Math.max(store.get(NOW) ?? 0, store.get(LATEST) ?? 0);
}

/** The stream time of one step: the latest timestamp that has reached it. If the step reads an internal topic, stream time is held back while
 * other processes may still write earlier records to that topic. Stream time is stored, so that late records are still late after a restart. */
export class StepTime {
  readonly #store: Store<number, string>;
  #now: number;
  /** The value of `#now` at the last call of {@link storeIfAdvanced}. */
  #stored: number;
  /** The time of the latest record. */
  #latest: number;
  /** The time up to which the step's input is complete, as set by {@link holdAt}; Infinity if nothing holds stream time back. */
  #completeMs = Infinity;
  readonly #settledMs: (latestMs: number) => number;
  readonly #readsOnlyInternalTopics: boolean;

  /** @param settledMs returns the stream time at which all results of records up to `latestMs` have been emitted
   * @param readsOnlyInternalTopics whether all input comes from internal topics, whose writers report the time up to which they have written everything */
  constructor(
    store: Store<number, string>,
    settledMs: (latestMs: number) => number = (latestMs) => latestMs,
    readsOnlyInternalTopics = false,
  ) {
    this.#store = store;
    this.#settledMs = settledMs;
    this.#readsOnlyInternalTopics = readsOnlyInternalTopics;
    this.#now = store.get(NOW) ?? 0;
    this.#stored = this.#now;
    this.#latest = latestRecordTime(store);
  }

  get now(): number {
    return this.#now;
  }

  get latest(): number {
    return this.#latest;
  }

  /** Whether the results of all records have been emitted. */
  get isSettled(): boolean {
    return this.#latest === 0 || this.#now >= this.#settledMs(this.#latest);
  }

  /** Called with the time of each record. */
  observe(timestamp: number): void {
    if (timestamp <= this.#latest) return;
    this.#latest = timestamp;
    this.#advance();
  }

  /** Lets stream time advance up to `ms`, but not beyond: the input is complete only up to that time. */
  holdAt(ms: number): void {
    this.#completeMs = ms;
    this.#advance();
  }

  /** Whether time has advanced since the last call of {@link storeIfAdvanced}. */
  get hasAdvanced(): boolean {
    return this.#now !== this.#stored;
  }

  /** Stores the stream time, and the time of the latest record if that is ahead.
   * @returns whether stream time has advanced since the last call */
  storeIfAdvanced(): boolean {
    if (this.#latest > this.#now && this.#store.get(LATEST) !== this.#latest) this.#store.set(LATEST, this.#latest);
    if (!this.hasAdvanced) return false;
    this.#stored = this.#now;
    this.#store.set(NOW, this.#now);
    return true;
  }

  /** Reads a progress marker that the step has stored with {@link setDone}, such as the time up to which it has deleted windows. */
  doneUntil(marker: string): number {
    return this.#store.get(marker) ?? 0;
  }

  setDone(marker: string, until: number): void {
    this.#store.set(marker, until);
  }

  #advance(): void {
    // Stream time normally follows the latest record. But if the writers of all input topics report how far the input is complete, there is no need to wait
    // for another record: once the step has had a record, stream time may move on to the time at which all results are emitted.
    // In both cases it stops at `#completeMs`.
    const advancesWithoutRecords = this.#readsOnlyInternalTopics && this.#completeMs < Infinity && this.#latest > 0;
    const now = Math.min(advancesWithoutRecords ? this.#settledMs(this.#latest) : this.#latest, this.#completeMs);
    if (now > this.#now) this.#now = now;
  }
}
