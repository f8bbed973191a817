/** A callback that a {@link Clock} has scheduled. */
export interface Timer {
  /** Idempotent; after it the callback does not run. */
  cancel(): void;
  /** Lets the process exit while the timer is pending. Only the timers of the real clock's `after` have it. */
  unref?(): void;
}

/** Tells the time and runs timers. Measure durations with `monotonicMs`; the wall clock only stamps records and decides retention. */
export interface Clock {
  /** Milliseconds since an arbitrary point; fractional, never goes back. */
  monotonicMs(): number;
  /** Whole milliseconds since the Unix epoch. The operator or NTP may set it forward or back. */
  wallMs(): number;
  /** How many milliseconds this thread has spent running code instead of waiting. Only the real clock has it. */
  busyMs?(): number;
  /** Runs `run` once, `delayMs` or more from now. */
  after(delayMs: number, run: () => void): Timer;
  /**
   * Runs `run` once, between `fromMs` and `untilMs` from now: as soon as the process wakes up for other work, at the latest after
   * `untilMs`. This way an idle node wakes up less often.
   */
  between(fromMs: number, untilMs: number, run: () => void): Timer;
  /**
   * Runs `run` once after the current turn of the event loop, as `setImmediate` does: for work that is collected during a turn and done in
   * one go.
   */
  soon(run: () => void): Timer;
}

/** The fraction of its delay after which a coalesced timer may run. */
const EARLIEST_FRACTION = 0.8;

/**
 * Runs `run` once, `delayMs` from now, or up to a fifth earlier if the process is awake anyway: for repeated work that need not be
 * punctual.
 */
export function coalescedTimer(clock: Clock, delayMs: number, run: () => void): Timer {
  return clock.between(EARLIEST_FRACTION * delayMs, delayMs, run);
}
