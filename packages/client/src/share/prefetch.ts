import type { Clock, Timer } from "@ottla/runtime";

/**
 * The longest that a record should wait for a callback here, while another member could process it. Records are prefetched only if
 * callbacks typically take less than this.
 */
export const MAX_WAIT_MS = 100;
/** Very quick callbacks get this much work in advance, so that many records share the cost of a fetch and of an acknowledgement. */
const WORK_MS = 5;
/**
 * The most records that are prefetched for that reason. Finished records count until their acknowledgements are confirmed, because they
 * run again after a kill.
 */
const MAX_RECORDS = 50;
/** How long a worker stops fetching to await confirmations. After that it prefetches one record for each callback until they arrive. */
const CONFIRMATION_WAIT_MS = 100;
/** Several brokers are fetched from in parallel, and each may fill all the room. So the queue keeps this multiple of the prefetch. */
const MAX_RESPONSES = 4;

/** Decides from the duration of a worker's callbacks how many records may wait for one. */
export class Prefetch {
  readonly #concurrency: number;
  readonly #clock: Clock;
  readonly #onRoom: () => void;
  #maxRecords = MAX_RECORDS;
  /** The moving average of a callback's duration. It begins as slow, so the prefetch grows only as callbacks prove fast. */
  #averageMs = MAX_WAIT_MS;
  /** The timer of {@link CONFIRMATION_WAIT_MS}; "over" once it has fired; null while unconfirmed records do not hold up fetching. */
  #wait: Timer | "over" | null = null;
  #isWakeScheduled = false;

  /** @param onRoom called when there may be room again, although no callback has ended */
  constructor(concurrency: number, clock: Clock, onRoom: () => void) {
    this.#concurrency = concurrency;
    this.#clock = clock;
    this.#onRoom = onRoom;
  }

  /** Called when a broker answers that it has stored this worker's acknowledgement of a record. */
  onConfirmed(): void {
    if (this.#wait === null || this.#isWakeScheduled) return;
    this.#isWakeScheduled = true;
    // One response confirms many records, and the next fetch should use all of that room.
    this.#clock.soon(() => {
      this.#isWakeScheduled = false;
      this.#onRoom();
    });
  }

  endWait(): void {
    if (this.#wait !== "over") this.#wait?.cancel();
    this.#wait = null;
  }

  onCallbackEnded(durationMs: number): void {
    this.#averageMs = 0.9 * this.#averageMs + 0.1 * durationMs;
  }

  /** Prefetches nothing until callbacks have proved fast again. */
  reset(): void {
    this.#averageMs = Math.max(this.#averageMs, MAX_WAIT_MS);
  }

  /** From now on, prefetches at most one record for each callback. */
  keepSmall(): void {
    this.#maxRecords = 0;
  }

  /** How many records to fetch for a worker that has `heldCount` running or queued, and `unconfirmedCount` finished. */
  room(heldCount: number, unconfirmedCount: number): number {
    const size = this.#size;
    const idleCount = this.#concurrency - heldCount;
    if (size <= this.#concurrency) return idleCount + size;
    // A large prefetch is refilled only once half of it is used, or every other fetch would bring a single record.
    const minRoom = (size - this.#concurrency) / 2;
    if (idleCount + size < minRoom) return 0;
    const room = idleCount + Math.min(size, MAX_RECORDS - unconfirmedCount);
    if (room >= minRoom) {
      this.endWait();
      return room;
    }
    this.#wait ??= this.#clock.after(CONFIRMATION_WAIT_MS, () => {
      this.#wait = "over";
      this.#onRoom();
    });
    return this.#wait === "over" ? idleCount + this.#concurrency : 0;
  }

  /** How many of the records that have arrived may wait for a callback. */
  get maxQueued(): number {
    return Math.min(MAX_RESPONSES * this.#size, this.#recordsIn(MAX_WAIT_MS));
  }

  /** Whether callbacks have become too slow for this many queued records. */
  isTooMany(queuedCount: number): boolean {
    return queuedCount > this.#concurrency + this.#recordsIn(MAX_WAIT_MS);
  }

  get #size(): number {
    if (this.#averageMs >= MAX_WAIT_MS) return 0;
    return Math.max(this.#concurrency, Math.min(this.#maxRecords, this.#recordsIn(WORK_MS)));
  }

  /** How many records the worker processes in that time; Infinity if callbacks take no time that the clock can measure. */
  #recordsIn(ms: number): number {
    return Math.floor((ms * this.#concurrency) / this.#averageMs);
  }
}
