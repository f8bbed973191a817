/** The first transaction is small enough for any link. */
const FIRST_RECORDS = 100;
const MAX_GROWTH = 4;
/** The limit grows only so far that the next transaction takes this share of its timeout, if its time rises with its records. */
const TARGET_SHARE = 1 / 2;
/** A run ends after a few timeouts, so the limit must fall steeply. */
const DIVISOR_AFTER_TIMEOUT = 16;

/**
 * Limits the input records of a transaction. They are processed much faster than a slow link carries their results, so the transaction
 * would otherwise time out, and again at each attempt.
 */
export class TransactionRecords {
  limit = FIRST_RECORDS;
  #cutsFirstBatch: boolean;
  readonly #timeoutMs: number;

  constructor(each: "record" | "batch", timeoutMs: number) {
    this.#cutsFirstBatch = each === "record";
    this.#timeoutMs = timeoutMs;
  }

  /** An `eachBatch` callback sees how its records are grouped, so it gets a whole batch unless a transaction has timed out. */
  get batchLimit(): number {
    return this.#cutsFirstBatch ? this.limit : Number.POSITIVE_INFINITY;
  }

  onCommitted(records: number, elapsedMs: number): void {
    // Round trips alone can make every transaction take seconds, so the limit must also grow after one that was not quick.
    const growth = Math.min(MAX_GROWTH, (TARGET_SHARE * this.#timeoutMs) / elapsedMs);
    // Rounding down would keep a limit of one record until a transaction takes a quarter of its timeout or less.
    this.limit = Math.max(this.limit, Math.round(growth * records));
  }

  onTimedOut(records: number): void {
    this.#cutsFirstBatch = true;
    this.limit = Math.max(1, Math.floor(records / DIVISOR_AFTER_TIMEOUT));
  }
}
