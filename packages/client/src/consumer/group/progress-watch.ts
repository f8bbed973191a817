import type { Clock, Timer } from "@ottla/runtime";
import type { GroupSettings } from "./settings.ts";

/** The longest time between two checks. */
const MAX_INTERVAL_MS = 10_000;

export interface ProgressWatchOptions {
  readonly clock: Clock;
  readonly group: GroupSettings;
  /** Called when no `for await` loop or `consumer.run` has read from the consumer for `rebalanceTimeoutMs`. */
  readonly onNoReader: () => void;
}

/** Detects a group member that holds partitions although no `for await` loop or `run` reads from it. */
export class ProgressWatch {
  readonly #options: ProgressWatchOptions;
  #timer: Timer | null = null;
  #noReaderSinceMs: number | null = null;
  /** Whether a loop or `run` is active. */
  isReaderActive = false;

  constructor(options: ProgressWatchOptions) {
    this.#options = options;
  }

  start(): void {
    const { clock, group } = this.#options;
    this.#timer?.cancel();
    this.#timer = clock.after(Math.min(MAX_INTERVAL_MS, group.rebalanceTimeoutMs / 4), () => {
      this.start();
      this.#check(clock.monotonicMs());
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#noReaderSinceMs = null;
  }

  #check(nowMs: number): void {
    const { group, onNoReader } = this.#options;
    this.#noReaderSinceMs = this.isReaderActive ? null : (this.#noReaderSinceMs ?? nowMs);
    if (this.#noReaderSinceMs !== null && nowMs - this.#noReaderSinceMs >= group.rebalanceTimeoutMs) onNoReader();
  }
}
