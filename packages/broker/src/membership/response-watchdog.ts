import { type Clock, patienceLeftMs, type Traffic } from "@ottla/host";

/**
 * After this long without a byte from a nearby controller, the broker switches to another controller. If the silent controller is frozen and is also the source
 * of the broker's metadata, the broker has no other way to learn of the new controller leader. The broker must reach the new leader before
 * it gets fenced, so this timeout is shorter than an election plus the broker's session timeout.
 */
const RESPONSE_TIMEOUT_MS = 1000;
/**
 * The timeout grows up to this value while controllers respond late: on an overloaded machine all of them do, and each switch to another
 * controller would add to the load.
 */
const RESPONSE_TIMEOUT_MAX_MS = 8 * RESPONSE_TIMEOUT_MS;

/**
 * Detects that a controller has not responded in time. Time during which this process was paused does not count. After each timeout the
 * limit doubles for the next controller, until a controller responds in time again.
 */
export class ResponseWatchdog {
  readonly #clock: Clock;
  readonly #intervalMs: number;
  #limitMs = RESPONSE_TIMEOUT_MS;
  /** When the oldest unanswered request was sent; null if there is none. */
  #sinceMs: number | null = null;
  #checkedMs: number;

  /** @param intervalMs the time between two calls of {@link checkTimedOut} */
  constructor(clock: Clock, intervalMs: number) {
    this.#clock = clock;
    this.#intervalMs = intervalMs;
    this.#checkedMs = clock.monotonicMs();
  }

  /** Call this when a session with another controller begins. */
  restart(): void {
    this.#sinceMs = null;
    this.#checkedMs = this.#clock.monotonicMs();
  }

  requestSent(): void {
    this.#sinceMs ??= this.#clock.monotonicMs();
  }

  responseReceived(): void {
    if (this.#sinceMs !== null && this.#clock.monotonicMs() - this.#sinceMs < RESPONSE_TIMEOUT_MS) this.#limitMs = RESPONSE_TIMEOUT_MS;
    this.#sinceMs = null;
  }

  /**
   * Whether the controller has for too long neither sent nor confirmed any bytes. If so, the limit for the next controller is doubled. Must be called at regular
   * intervals.
   */
  checkTimedOut(traffic: Traffic): boolean {
    const nowMs = this.#clock.monotonicMs();
    const elapsedMs = nowMs - this.#checkedMs;
    this.#checkedMs = nowMs;
    if (this.#sinceMs === null) return false;
    // Far more than one interval has passed since the last call, so this process was paused. That time does not count against the
    // controller.
    if (elapsedMs > 2 * this.#intervalMs) this.#sinceMs = Math.min(nowMs, this.#sinceMs + elapsedMs);
    if (patienceLeftMs(traffic, this.#limitMs, nowMs - this.#sinceMs) > 0) return false;
    this.#limitMs = Math.min(RESPONSE_TIMEOUT_MAX_MS, 2 * this.#limitMs);
    return true;
  }
}
