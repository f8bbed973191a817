import { backoffMs, type Clock, type Random, type Timer } from "@ottla/runtime";
import type { PartitionQueue } from "./partition-queue.ts";

const RETRY = { firstMs: 20, maxMs: 1_000 };

/** Delays the producer's next attempt for a partition after an error, with exponential backoff. Calls `onEnd` when the delay is over. */
export class RetryBackoff {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #onEnd: (queue: PartitionQueue) => void;
  readonly #delayed = new Map<PartitionQueue, { readonly timer: Timer; readonly untilMs: number }>();

  constructor(clock: Clock, random: Random, onEnd: (queue: PartitionQueue) => void) {
    this.#clock = clock;
    this.#random = random;
    this.#onEnd = onEnd;
  }

  /**
   * Delays the queue. If a delay is already running, its end time applies again, even if an acknowledgement has reset `queue.retryAtMs`
   * meanwhile.
   */
  start(queue: PartitionQueue): void {
    const delay = this.#delayed.get(queue);
    if (delay !== undefined) {
      queue.retryAtMs = delay.untilMs;
      return;
    }
    const pauseMs = backoffMs(this.#random, ++queue.failures, RETRY);
    const untilMs = this.#clock.monotonicMs() + pauseMs;
    queue.retryAtMs = untilMs;
    const timer = this.#clock.after(pauseMs, () => {
      this.#delayed.delete(queue);
      queue.retryAtMs = Number.NEGATIVE_INFINITY;
      this.#onEnd(queue);
    });
    this.#delayed.set(queue, { timer, untilMs });
  }

  /** Ends the delay, because the reason for it is gone. */
  cancel(queue: PartitionQueue): void {
    const delay = this.#delayed.get(queue);
    if (delay === undefined) return;
    delay.timer.cancel();
    this.#delayed.delete(queue);
    queue.retryAtMs = Number.NEGATIVE_INFINITY;
  }

  close(): void {
    for (const { timer } of this.#delayed.values()) timer.cancel();
  }
}
