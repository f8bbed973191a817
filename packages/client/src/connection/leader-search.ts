import type { Clock, Timer } from "@ottla/runtime";

const FIRST_INTERVAL_MS = 100;
/** The interval grows only after this many refreshes: most elections are over by then. */
const FAST_REFRESHES = 20;
const MAX_INTERVAL_MS = 500;
const GROWTH = 1.5;
/** After this many refreshes the search stops until `restart` is called. */
const MAX_REFRESHES = 35;

/**
 * Refreshes the metadata repeatedly while a partition has no reachable leader, so that waiting producers and consumers find the new leader
 * soon.
 */
export class LeaderSearch {
  readonly #clock: Clock;
  readonly #refresh: () => void;
  #timer: Timer | null = null;
  #refreshesLeft = 0;
  #intervalMs = FIRST_INTERVAL_MS;

  constructor(clock: Clock, refresh: () => void) {
    this.#clock = clock;
    this.#refresh = refresh;
  }

  /** Called when a request found no leader, or the wrong one. */
  restart(): void {
    this.#refreshesLeft = MAX_REFRESHES;
    this.#intervalMs = FIRST_INTERVAL_MS;
  }

  /** Called when a refresh found a partition without a reachable leader. */
  scheduleNext(): void {
    if (this.#timer !== null || this.#refreshesLeft === 0) return;
    this.#refreshesLeft--;
    this.#timer = this.#clock.after(this.#intervalMs, () => {
      this.#timer = null;
      this.#refresh();
    });
    if (this.#refreshesLeft <= MAX_REFRESHES - FAST_REFRESHES) this.#intervalMs = Math.min(MAX_INTERVAL_MS, this.#intervalMs * GROWTH);
  }

  stop(): void {
    this.#refreshesLeft = 0;
    this.#timer?.cancel();
    this.#timer = null;
  }
}
