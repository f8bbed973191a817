import type { Clock } from "@ottla/runtime";

/** After a conflict, a transaction gets the records of the failed one divided by this. */
const DIVISOR = 8;
/** Each quiet period without a further conflict multiplies the limit by this. */
const GROWTH = 4;
/** A quiet period lasts this many times as long as the failed transaction did, so conflicts waste about a tenth of the time. */
const QUIET_FACTOR = 10;
const MAX_QUIET_MS = 10_000;

/**
 * Limits the records in a consumer's transactions after a deadlock or a serialization failure. Two consumers whose records update the same
 * rows lock them in different orders, which gets likelier with each record in a transaction. Postgres needs a second to find a deadlock,
 * and without a limit the records that arrive meanwhile would cause the next one.
 */
export class Contention {
  readonly #clock: Clock;
  #last: { readonly limit: number; readonly atMs: number; readonly quietMs: number } | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The maximum number of records that the next transaction may have. */
  get limit(): number {
    if (this.#last === null) return Infinity;
    const { limit, atMs, quietMs } = this.#last;
    return limit * GROWTH ** Math.floor((this.#clock.monotonicMs() - atMs) / quietMs);
  }

  /** Notes that the database has ended a transaction of that many records, which began at `startedMs`. */
  onConflict(recordCount: number, startedMs: number): void {
    // A smaller transaction would not have helped.
    if (recordCount === 1) return;
    const atMs = this.#clock.monotonicMs();
    const quietMs = Math.min(QUIET_FACTOR * Math.max(1, atMs - startedMs), MAX_QUIET_MS);
    this.#last = { limit: Math.max(1, Math.floor(recordCount / DIVISOR)), atMs, quietMs };
  }
}
