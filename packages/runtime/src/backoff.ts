import type { Random } from "./random.ts";

export interface BackoffBounds {
  readonly firstMs: number;
  readonly maxMs: number;
}

const JITTER_STEPS = 1024;
/** The first attempts are at most `FAST_MS` apart, because a restarted process, or a new cluster, is ready within a second or two. */
const FAST_ATTEMPTS = 20;
const FAST_MS = 100;

/** A wait that doubles with each failure, without jitter.
 * @param failures the number of failed attempts, from 1 */
export function doublingMs(failures: number, { firstMs, maxMs }: BackoffBounds): number {
  return Math.min(maxMs, firstMs * 2 ** Math.min(failures - 1, 31));
}

/**
 * The wait before the next attempt. It doubles up to 100 ms, stays there until the 20th attempt, and then doubles up to `maxMs`. A jitter
 * of 20 % keeps clients that lost the same broker from retrying at the same time.
 * @param failures the number of failed attempts, from 1
 */
export function backoffMs(random: Random, failures: number, { firstMs, maxMs }: BackoffBounds): number {
  const fastMs = doublingMs(failures, { firstMs, maxMs: FAST_MS });
  return withJitter(random, doublingMs(1 + Math.max(0, failures - FAST_ATTEMPTS), { firstMs: fastMs, maxMs }));
}

/** Lengthens or shortens a time randomly by up to 20 %. */
export function withJitter(random: Random, ms: number): number {
  return ms * (0.8 + (0.4 * random.below(JITTER_STEPS)) / JITTER_STEPS);
}
