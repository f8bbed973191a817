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
/** A busy event loop hides a slow disk from the thread pool's measurements. So slow synchronous calls get only this share of the time. */
const BLOCKED_SHARE = 0.1;
/** How far they may exceed that share, and the most of it that is remembered after one long stall. */
const ALLOWED_BLOCKED_MS = 50;
const MAX_BLOCKED_MS = 1000;
/** More than a kernel reads ahead. */
const STEADY_BYTES = 64 << 20;

/**
 * Tells whether one kind of disk operation is at present fast enough to be done synchronously on the event loop. Operations on the thread
 * pool are measured too, so that a disk that has become fast again is noticed.
 */
export class LatencyTracker {
  readonly #countBlocks: (() => number) | undefined;
  #blocks: number;
  #averageMs = 0;
  #bytesSinceWait = 0;
  #blockedMs = 0;
  #forgottenAtMs = 0;

  /** @param countBlocks how many blocks the disk has transferred so far. Without it, every delay counts as a wait for the disk */
  constructor(countBlocks?: () => number) {
    this.#countBlocks = countBlocks;
    this.#blocks = countBlocks?.() ?? 0;
  }

  get isFast(): boolean {
    return this.#averageMs < SLOW_MS && this.#blockedMs < ALLOWED_BLOCKED_MS;
  }

  /** Whether no recent operation waited for the disk. With read-ahead it looks fast on average, while every few large reads wait. */
  get isSteady(): boolean {
    return this.#bytesSinceWait >= STEADY_BYTES;
  }

  recordBlocking(startedMs: number, endedMs: number, bytes: number): void {
    const delayMs = delayOf(endedMs - startedMs, bytes);
    const isSlow = delayMs >= SLOW_MS;
    this.#forgetBlocking(endedMs);
    if (isSlow) this.#blockedMs = Math.min(this.#blockedMs + delayMs, MAX_BLOCKED_MS);
    this.#record(delayMs, bytes, isSlow && this.#wasDiskUsed());
  }

  /**
   * @param busyMs how long the event loop did other work meanwhile. If that counted, a busy node would never leave the thread pool, which
   *   keeps it busy
   */
  recordInPool(startedMs: number, endedMs: number, bytes: number, busyMs: number): void {
    const delayMs = delayOf(endedMs - startedMs - Math.min(busyMs, MAX_BUSY_MS), bytes);
    const hasWaitedForDisk = delayMs >= SLOW_MS && this.#wasDiskUsed();
    // Any other wait was for a thread, which a synchronous call does not need.
    this.#record(hasWaitedForDisk ? delayMs : 0, bytes, hasWaitedForDisk);
    this.#forgetBlocking(endedMs);
  }

  #record(delayMs: number, bytes: number, hasWaitedForDisk: boolean): void {
    this.#averageMs += (delayMs - this.#averageMs) * WEIGHT;
    this.#bytesSinceWait = hasWaitedForDisk ? 0 : this.#bytesSinceWait + bytes;
  }

  #forgetBlocking(nowMs: number): void {
    this.#blockedMs = Math.max(0, this.#blockedMs - (nowMs - this.#forgottenAtMs) * BLOCKED_SHARE);
    this.#forgottenAtMs = nowMs;
  }

  /** Since the previous delay. If not, the operation only waited for a processor or a thread. */
  #wasDiskUsed(): boolean {
    if (this.#countBlocks === undefined) return true;
    const before = this.#blocks;
    this.#blocks = this.#countBlocks();
    return this.#blocks > before;
  }
}

function delayOf(ms: number, bytes: number): number {
  return Math.max(0, ms - bytes * MS_PER_BYTE);
}

/** How long the event loop has been idle so far. Runtimes that do not measure it count as always idle. */
export function idleMs(): number {
  return performance.nodeTiming?.idleTime ?? performance.now();
}

/** Only Node.js on Linux is known to count the reads that miss the page cache. */
export function readLatencyTracker(): LatencyTracker {
  const isCounted = process.platform === "linux" && !("bun" in process.versions || "deno" in process.versions);
  return new LatencyTracker(isCounted ? () => process.resourceUsage().fsRead : undefined);
}
