// How old a polled value is, and until when it may be taken for the present.

/** How long a poll may be overdue. */
const GRACE_MS = 10_000;
/** A load that took longer than this was held up, for example by a computer that slept. It says nothing about the next one. */
const LOAD_MAX_MS = 15_000;

export interface Freshness {
  /** False without a value, after a failed attempt, and once the next value is overdue. */
  readonly isFresh: boolean;
  /** The time since the value was requested; null without a value. */
  ageMs(): number | null;
}

/** Returns a function that tells the time since this call. It takes the later of two clocks: the monotonic one stops while the computer
 * sleeps, and the other can be set back. */
export function stopwatch(): () => number {
  const [wallMs, monotonicMs] = [Date.now(), performance.now()];
  return () => Math.max(Date.now() - wallMs, performance.now() - monotonicMs);
}

/** The age at which a value stops being fresh. Its own load, the pause and the next load pass before it is replaced. */
export function freshForMs(loadMs: number, pauseMs: number): number {
  return 2 * Math.min(loadMs, LOAD_MAX_MS) + pauseMs + GRACE_MS;
}
