import type { Clock, Timer } from "@ottla/runtime";
import type { Batch } from "./batch.ts";
import type { PartitionQueue } from "./partition-queue.ts";

interface Lingering {
  readonly queue: PartitionQueue;
  readonly batch: Batch;
  readonly dueMs: number;
}

/** Without `lingerMs`, the longest that a batch waits for the requests in flight. So a slow broker does not hold up the others. */
const MAX_WAIT_FOR_REQUESTS_MS = 5;

/**
 * Open batches that wait for more records: for `lingerMs`, or without that option while the producer has a request in flight. One timer is
 * enough, because all wait equally long and the oldest is due first.
 */
export class LingerTimer {
  readonly #clock: Clock;
  readonly #lingerMs: number;
  readonly #waitsOnlyForRequests: boolean;
  readonly #onDue: (queue: PartitionQueue) => void;
  #waiting: Lingering[] = [];
  #timer: Timer | null = null;
  /** How many flushes are running. */
  #flushes = 0;
  #requestsInFlight = 0;

  /** @param onDue called when the open batch of a queue has waited long enough */
  constructor(clock: Clock, lingerMs: number | null, onDue: (queue: PartitionQueue) => void) {
    this.#clock = clock;
    this.#lingerMs = lingerMs ?? MAX_WAIT_FOR_REQUESTS_MS;
    this.#waitsOnlyForRequests = lingerMs === null;
    this.#onDue = onDue;
  }

  add(queue: PartitionQueue, batch: Batch): void {
    if (this.#lingerMs === 0 || this.#flushes > 0 || this.#hasNothingToWaitFor) {
      batch.hasLingered = true;
      this.#onDue(queue);
      return;
    }
    this.#waiting.push({ queue, batch, dueMs: this.#clock.monotonicMs() + this.#lingerMs });
    this.#timer ??= this.#clock.after(this.#lingerMs, () => this.#run());
  }

  /** Called with true when a flush begins, and with false when it ends. While any flush is running, batches do not linger. */
  setFlushing(on: boolean): void {
    this.#flushes += on ? 1 : -1;
    if (on) this.#releaseAll();
  }

  onRequestSent(): void {
    this.#requestsInFlight++;
  }

  onRequestEnded(): void {
    this.#requestsInFlight--;
    if (this.#hasNothingToWaitFor) this.#releaseAll();
  }

  close(): void {
    this.#timer?.cancel();
    this.#waiting = [];
  }

  get #hasNothingToWaitFor(): boolean {
    return this.#waitsOnlyForRequests && this.#requestsInFlight === 0;
  }

  #releaseAll(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#release(this.#waiting.splice(0));
  }

  #run(): void {
    this.#timer = null;
    const nowMs = this.#clock.monotonicMs();
    // The first batch that must wait longer. A batch that is no longer open for records needs no timer, even if it is not due yet.
    const later = this.#waiting.findIndex(({ dueMs, queue, batch }) => dueMs > nowMs && queue.openBatch === batch);
    this.#release(this.#waiting.splice(0, later < 0 ? this.#waiting.length : later));
    const next = this.#waiting[0];
    if (next !== undefined) this.#timer = this.#clock.after(Math.max(0, next.dueMs - nowMs), () => this.#run());
  }

  #release(waiting: readonly Lingering[]): void {
    for (const { queue, batch } of waiting) {
      batch.hasLingered = true;
      if (queue.openBatch === batch) this.#onDue(queue);
    }
  }
}
