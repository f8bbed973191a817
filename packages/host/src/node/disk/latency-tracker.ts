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
  readonly #countBlocks: (() => number) | undefined;
  #blocks = 0;
  #averageMs = 0;
  #bytesSinceWait = 0;

  /** @param countBlocks how many blocks the disk has transferred so far. Without it, every delay counts as a wait for the disk */
  constructor(countBlocks?: () => number) {
    this.#countBlocks = countBlocks;
  }

  get isFast(): boolean {
    return this.#averageMs < SLOW_MS;
  }

  /** Whether no recent operation waited for the disk. With read-ahead it looks fast on average, while every few large reads wait. */
  get isSteady(): boolean {
    return this.#bytesSinceWait >= STEADY_BYTES;
  }

  /**
   * @param busyMs how long the event loop did other work meanwhile. If that counted, a busy node would never leave the thread pool, which
   *   keeps it busy
   */
  record(ms: number, bytes: number, busyMs = 0): void {
    const delayMs = Math.max(0, ms - Math.min(busyMs, MAX_BUSY_MS) - bytes * MS_PER_BYTE);
    this.#averageMs += (delayMs - this.#averageMs) * WEIGHT;
    this.#bytesSinceWait = delayMs >= SLOW_MS && this.#wasDiskUsed() ? 0 : this.#bytesSinceWait + bytes;
  }

  /** Since the previous delay. If not, the thread only waited for a processor, and the thread pool would wait too. */
  #wasDiskUsed(): boolean {
    if (this.#countBlocks === undefined) return true;
    const before = this.#blocks;
    this.#blocks = this.#countBlocks();
    return this.#blocks > before;
  }
}

/** Only Node.js on Linux is known to count the reads that miss the page cache. */
export function readLatencyTracker(): LatencyTracker {
  const isCounted = process.platform === "linux" && !("bun" in process.versions || "deno" in process.versions);
  return new LatencyTracker(isCounted ? () => process.resourceUsage().fsRead : undefined);
}
