// Which tick comes next. All times are in milliseconds since the Unix epoch, by the cluster's clock.
import type { NextTick } from "./options.ts";

/** The whole state of a schedule. `sentMs <= afterMs < dueMs` always holds, and `sentMs` never decreases, so no tick is sent twice. */
export interface Plan {
  /** The time of the last tick that was sent; null before the first. */
  readonly sentMs: number | null;
  /** The time from which `dueMs` was computed. The ticks between `sentMs` and this time were missed, and are skipped. */
  readonly afterMs: number;
  /** The time of the next tick; null if there is none. */
  readonly dueMs: number | null;
}

/**
 * The plan of a process that takes over. The stored plan may come from another version of the schedule. If its next tick is overdue, that
 * tick stays due. Otherwise this version computes the next tick anew.
 */
export function planAtTakeover(stored: Plan | null, next: NextTick, nowMs: number): Plan {
  if (stored === null) return { sentMs: null, afterMs: nowMs, dueMs: next(nowMs) };
  if (stored.dueMs !== null && stored.dueMs <= nowMs) return stored;
  return { sentMs: stored.sentMs, ...firstFutureTick(stored.afterMs, next, nowMs) };
}

/** The plan that is stored together with the records of the tick at `sentMs`. */
export function planAfterTick(sentMs: number, next: NextTick, nowMs: number): Plan {
  return { sentMs, ...firstFutureTick(sentMs, next, nowMs) };
}

/**
 * The plan after the cluster's clock has gone back. Ticks that were skipped because a wrong clock had passed them are due again.
 */
export function planFromLastTick({ sentMs }: Plan, next: NextTick, nowMs: number): Plan {
  const afterMs = sentMs ?? nowMs;
  return { sentMs, afterMs, dueMs: next(afterMs) };
}

/**
 * Computes the next tick from `afterMs`, and from `nowMs` only if that tick has already passed. So delays and restarts do not shift a
 * schedule such as "90 minutes after the last tick".
 */
function firstFutureTick(afterMs: number, next: NextTick, nowMs: number): Omit<Plan, "sentMs"> {
  const dueMs = next(afterMs);
  return dueMs === null || dueMs > nowMs ? { afterMs, dueMs } : { afterMs: nowMs, dueMs: next(nowMs) };
}
