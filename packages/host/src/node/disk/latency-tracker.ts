/**
 * Up to this delay a synchronous call is cheaper than a trip through the thread pool. A longer one would block the event loop noticeably.
 */
const SLOW_MS = 2;
/** The time that copying the data takes by itself, which does not count as delay of the disk. */
const MS_PER_BYTE = 1 / (1 << 20);
/** The weight of the latest sample in the exponential moving average. */
const WEIGHT = 0.2;
/** The most of an operation's time that is put down to a busy event loop. */
const MAX_BUSY_MS = 50;
/** More than a kernel reads ahead. */
const STEADY_BYTES = 64 << 20;

/**
 * Tells whether one kind of disk operation is at present fast enough to be done synchronously on the event loop. Operations on the thread
 * pool are measured too, so that a disk that has become fast again is noticed.
 */
export class LatencyTracker {
  #averageMs = 0;
  #bytesSinceSlow = 0;

  get isFast(): boolean {
    return this.#averageMs < SLOW_MS;
  }

  /** Whether no recent operation was slow. With read-ahead a disk looks fast on average, while every few large reads wait for it. */
  get isSteady(): boolean {
    return this.#bytesSinceSlow >= STEADY_BYTES;
  }

  /**
   * @param busyMs how long the event loop did other work meanwhile. If that counted, a busy node would never leave the thread pool, which
   *   keeps it busy
   */
  record(ms: number, bytes: number, busyMs = 0): void {
    const delayMs = Math.max(0, ms - Math.min(busyMs, MAX_BUSY_MS) - bytes * MS_PER_BYTE);
    this.#averageMs += (delayMs - this.#averageMs) * WEIGHT;
    this.#bytesSinceSlow = delayMs < SLOW_MS ? this.#bytesSinceSlow + bytes : 0;
  }
}
