/** With `eachRecord` the program cannot tell how its records are grouped, so the first transaction is small enough for any link. */
const FIRST_RECORDS = 100;
const GROWTH = 4;
/** The limit grows only after a transaction that took at most this share of its timeout, so that the next one takes at most half. */
const QUICK_SHARE = 1 / (2 * GROWTH);
/** A run ends after a few timeouts, so the limit must fall steeply. */
const DIVISOR_AFTER_TIMEOUT = 16;

/**
 * Limits the input records of a transaction. They are processed much faster than a slow link carries their results, so the transaction
 * would otherwise time out, and again at each attempt.
 */
export class TransactionRecords {
  limit: number;
  readonly #timeoutMs: number;

  constructor(each: "record" | "batch", timeoutMs: number) {
    this.limit = each === "record" ? FIRST_RECORDS : Number.POSITIVE_INFINITY;
    this.#timeoutMs = timeoutMs;
  }

  onCommitted(records: number, elapsedMs: number): void {
    if (elapsedMs <= QUICK_SHARE * this.#timeoutMs) this.limit = Math.max(this.limit, GROWTH * records);
  }

  onTimedOut(records: number): void {
    this.limit = Math.max(1, Math.floor(records / DIVISOR_AFTER_TIMEOUT));
  }
}
