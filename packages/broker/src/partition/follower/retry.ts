import { doublingMs, type Timer } from "@ottla/host";
import type { Replica } from "../replica.ts";

const BACKOFF = { firstMs: 300, maxMs: 10_000 };
/** A follower counts as stuck once its backoff has grown to this. */
const STUCK_FROM_PAUSE_MS = 2_000;

/**
 * Retries a follower's attach request (its request that the leader start sending the partition) with exponential backoff. Logs one warning
 * for each reason once the backoff has reached its maximum.
 */
export class AttachRetry {
  readonly #replica: Replica;
  readonly #leader: number;
  readonly #run: () => void;
  #timer: Timer | null = null;
  #failures = 0;
  /** The reason of the last warning. */
  #lastWarnedReason = "";
  /** Why the last attempt failed. */
  #why = "";

  constructor(replica: Replica, leader: number, run: () => void) {
    this.#replica = replica;
    this.#leader = leader;
    this.#run = run;
  }

  get waiting(): boolean {
    return this.#timer !== null;
  }

  /** Why the follower is stuck, once the backoff has reached STUCK_FROM_PAUSE_MS; null before that, and while no retry is pending. */
  get whyStuck(): string | null {
    return this.waiting && doublingMs(this.#failures, BACKOFF) >= STUCK_FROM_PAUSE_MS ? this.#why : null;
  }

  /** Schedules the next attempt.
   * @param why why the last attempt failed */
  schedule(why: string): void {
    this.#why = why;
    const { environment, name } = this.#replica;
    const pauseMs = doublingMs(++this.#failures, BACKOFF);
    // The first refusals are logged at debug level, because a leader that was just elected refuses some requests.
    const shouldWarn = pauseMs === BACKOFF.maxMs && this.#lastWarnedReason !== why;
    if (shouldWarn) this.#lastWarnedReason = why;
    environment.logger[shouldWarn ? "warn" : "debug"](
      { partition: name, leader: this.#leader, reason: why },
      `${name} cannot follow broker ${this.#leader}, trying again: ${why}`,
    );
    this.cancel();
    this.#timer = environment.clock.after(pauseMs, () => {
      this.#timer = null;
      this.#run();
    });
  }

  /** Call this when the follower has made progress. */
  resetBackoff(): void {
    this.#failures = 0;
    this.#lastWarnedReason = "";
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }
}
