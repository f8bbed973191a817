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
export function storedLatestMs(store: Pick<Store<number, string>, "get">): number {
  return Math.max(store.get(NOW) ?? 0, store.get(LATEST) ?? 0);
}

/** Whether a time is beyond the whole numbers of JavaScript, as today is in nanoseconds. */
export function isImpossibleTime(ms: number): boolean {
  return ms > Number.MAX_SAFE_INTEGER;
}

/** The record that a task is processing. */
export interface CurrentRecord {
  /** Its source time; 0 for a result that is emitted because time has advanced, whose timestamp is its source time. */
  sourceMs: number;
  /** Whether it has got as far as a step that needs its source time. */
  hasReachedTimedStep: boolean;
}

export interface StepTimeRules {
  /** Returns the stream time at which all results of records up to `latestMs` have been emitted. */
  settledMs(latestMs: number): number;
  /**
   * Whether stream time advances beyond the latest record, towards the limit that {@link StepTime.holdAt} has set. Stopping once all
   * results are emitted spares an idle task its transactions.
   */
  readonly withoutRecords: "never" | "until settled" | "always";
  /** null if only the timestamps of records count. */
  readonly current: CurrentRecord | null;
}

/**
 * The stream time of one step: the latest time that has reached it, but no later than its slowest writer. Stream time is stored, so that
 * late records are still late after a restart.
 */
export class StepTime {
  readonly #store: Store<number, string>;
  readonly #rules: StepTimeRules;
  #streamMs: number;
  /** The value of `#streamMs` at the last call of {@link storeIfAdvanced}. */
  #storedMs: number;
  /** The time of the latest record. */
  #latestMs: number;
  #limitMs = Infinity;

  constructor(store: Store<number, string>, rules: StepTimeRules) {
    this.#store = store;
    this.#rules = rules;
    this.#streamMs = store.get(NOW) ?? 0;
    this.#storedMs = this.#streamMs;
    this.#latestMs = storedLatestMs(store);
  }

  get streamMs(): number {
    return this.#streamMs;
  }

  get latestMs(): number {
    return this.#latestMs;
  }

  /** The time up to which the step's input is complete; Infinity if nothing holds stream time back. */
  get limitMs(): number {
    return this.#limitMs;
  }

  /**
   * Called with the timestamp of each record.
   * @returns the record's arrival time, at which its windows must still be open. That is its source time, unless stream time has passed it
   */
  receive(timestamp: number): number {
    const { current } = this.#rules;
    if (current !== null) current.hasReachedTimedStep = true;
    const sourceMs = Math.max(timestamp, current?.sourceMs ?? 0);
    this.observe(sourceMs);
    return Math.max(sourceMs, this.#streamMs);
  }

  /** Advances as if a record with this time had arrived.
   * @throws RangeError for an impossible time, which would make all further records late */
  observe(ms: number): void {
    if (ms <= this.#latestMs) return;
    if (isImpossibleTime(ms)) throw new RangeError(`Cannot use the time ${ms}: it must be in milliseconds since 1970, not in nanoseconds`);
    this.#latestMs = ms;
    this.#streamMs = this.#streamMsAt(this.#limitMs);
  }

  /** Lets stream time advance up to `limitMs`, but not beyond. */
  holdAt(limitMs: number): void {
    this.#limitMs = limitMs;
    this.#streamMs = this.#streamMsAt(limitMs);
  }

  /** Whether, with this limit, time would have advanced since the last call of {@link storeIfAdvanced}. */
  advancesAt(limitMs: number): boolean {
    return this.#streamMsAt(limitMs) !== this.#storedMs;
  }

  /** Stores the stream time, and the time of the latest record if that is ahead.
   * @returns whether stream time has advanced since the last call */
  storeIfAdvanced(): boolean {
    if (this.#latestMs > this.#streamMs && this.#store.get(LATEST) !== this.#latestMs) this.#store.set(LATEST, this.#latestMs);
    if (this.#streamMs === this.#storedMs) return false;
    this.#storedMs = this.#streamMs;
    this.#store.set(NOW, this.#streamMs);
    return true;
  }

  /** Reads a progress marker that the step has stored with {@link setDone}, such as the time up to which it has deleted windows. */
  doneUntil(marker: string): number {
    return this.#store.get(marker) ?? 0;
  }

  setDone(marker: string, until: number): void {
    this.#store.set(marker, until);
  }

  #streamMsAt(limitMs: number): number {
    return Math.max(this.#streamMs, Math.min(limitMs, limitMs < Infinity ? this.#wantedMs : this.#latestMs));
  }

  /** How far stream time would advance if its input were known to be complete. */
  get #wantedMs(): number {
    const { withoutRecords } = this.#rules;
    if (withoutRecords === "always") return Infinity;
    return withoutRecords === "until settled" && this.#latestMs > 0 ? this.#rules.settledMs(this.#latestMs) : this.#latestMs;
  }
}
