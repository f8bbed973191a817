import { idleMs } from "./latency-tracker.ts";

/** For this long after a write or a sync has ended, the disk counts as answering. */
const ANSWER_LASTS_MS = 5;
/** The disk may hang if it has been silent for this long. */
const OVERDUE_MS = 20;
/** A busy event loop sees the disk's answers late, and can least afford the thread pool. So its time counts only with this weight. */
const BUSY_WEIGHT = 0.02;

/**
 * Keeps the event loop from blocking on a disk that may hang: a process that stands still cannot tell its clients to go elsewhere. Writes
 * may be synchronous only while the disk has just answered and no sync is overdue. On most file systems syncs hang before writes to the page
 * cache do (docs/internals/adr/0034).
 */
export class HangGuard {
  #answeredAtMs = -Infinity;
  #runningSyncs = 0;
  /** Since when syncs have been running and none has ended. */
  #syncAwaitedSinceMs = 0;
  /** When the write began that finds out whether the disk still answers; null while none runs. */
  #probingSinceMs: number | null = null;
  #nextAnswer: PromiseWithResolvers<void> | null = null;

  /** No operation may block the event loop while the disk owes an answer. */
  get allowsBlocking(): boolean {
    const sinceMs = Math.min(this.#runningSyncs > 0 ? this.#syncAwaitedSinceMs : Infinity, this.#probingSinceMs ?? Infinity);
    return sinceMs === Infinity || nowMs() - sinceMs <= OVERDUE_MS;
  }

  get hasJustAnswered(): boolean {
    return nowMs() - this.#answeredAtMs <= ANSWER_LASTS_MS;
  }

  /** Resolves at the next answer of the disk; null unless a {@link probe} runs. */
  get nextAnswer(): Promise<void> | null {
    return this.#probingSinceMs === null ? null : (this.#nextAnswer ??= Promise.withResolvers()).promise;
  }

  /** Call this when a write has ended. */
  onAnswered(): void {
    this.#answeredAtMs = nowMs();
    this.#nextAnswer?.resolve();
    this.#nextAnswer = null;
  }

  /** Runs the first write after a pause, which must use the thread pool. The others can wait for {@link nextAnswer}, which costs less. */
  async probe(write: () => Promise<void>): Promise<void> {
    this.#probingSinceMs = nowMs();
    try {
      await write();
    } finally {
      this.#probingSinceMs = null;
      this.onAnswered();
    }
  }

  async watchSync(sync: Promise<void>): Promise<void> {
    if (this.#runningSyncs++ === 0) this.#syncAwaitedSinceMs = nowMs();
    try {
      await sync;
    } finally {
      this.#runningSyncs--;
      this.onAnswered();
      this.#syncAwaitedSinceMs = this.#answeredAtMs;
    }
  }
}

function nowMs(): number {
  return idleMs() + performance.now() * BUSY_WEIGHT;
}
