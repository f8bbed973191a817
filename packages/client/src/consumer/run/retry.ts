// The rules for attempts, which ordinary consumers and share consumers have in common.
import { abortable, type Clock, deadline, doublingMs, type Logger, messageOf } from "@ottla/runtime";
import { ClosedError, OptionError } from "../../errors.ts";
import { describeValue, rejectUnknownOptions, wholeNumberOption } from "../../options.ts";
import type { RetryOptions } from "../api.ts";

const DEFAULT_BACKOFF_MS = 1_000;
const DEFAULT_MAX_BACKOFF_MS = 60_000;
/** The limit for backoffs and timeouts: 20 days, which even with jitter is below the longest timer of Node. */
const LONGEST_MS = 20 * 86_400_000;
const MAX_CAUSES = 10;
/** In BullMQ, a backoff function ends the retries by returning this. */
const BULLMQ_STOP = -1;

export const FAILED_WHILE_STALLED = "processing failed while a send waited for its codec; this attempt does not count";

/** {@link RetryOptions} after validation, with the defaults filled in. */
export type RetrySettings = Required<RetryOptions>;

/** @throws OptionError */
export function retrySettings(retry: RetryOptions | undefined, defaultAttempts: number): RetrySettings {
  if (retry !== undefined && (typeof retry !== "object" || retry === null))
    throw new OptionError("retry", `Cannot use retry: ${describeValue(retry)}: it must be an object, such as retry: { attempts: 3 }`);
  if (retry !== undefined) rejectUnknownOptions("retry", retry, ["attempts", "backoffMs", "maxBackoffMs"]);
  const range = { min: 0, max: LONGEST_MS, unit: "ms" } as const;
  const given = retry?.backoffMs;
  const backoffMs = typeof given === "function" ? given : wholeNumberOption("backoffMs", given, DEFAULT_BACKOFF_MS, range);
  const defaultMaxMs = typeof backoffMs === "function" ? LONGEST_MS : Math.max(backoffMs, DEFAULT_MAX_BACKOFF_MS);
  return {
    attempts: wholeNumberOption("attempts", retry?.attempts, defaultAttempts, { min: 1, max: 1_000_000 }),
    backoffMs,
    maxBackoffMs: wholeNumberOption("maxBackoffMs", retry?.maxBackoffMs, defaultMaxMs, range),
  };
}

/** @returns null for no timeout
 * @throws OptionError */
export function timeoutSetting(timeoutMs: number | undefined): number | null {
  return timeoutMs === undefined ? null : wholeNumberOption("timeoutMs", timeoutMs, 0, { min: 1, max: LONGEST_MS, unit: "ms" });
}

/**
 * The whole milliseconds to wait after a failed attempt. If the application's function fails, that is logged and the default applies, so
 * that the record is still retried.
 * @param attempt the attempt that has failed, from 1
 */
export function backoffAfter({ backoffMs, maxBackoffMs }: RetrySettings, attempt: number, error: unknown, logger: Logger): number {
  const doubled = (firstMs: number): number => doublingMs(attempt, { firstMs, maxMs: maxBackoffMs });
  if (typeof backoffMs === "number") return doubled(backoffMs);
  let problem: string;
  try {
    const chosenMs: unknown = backoffMs(attempt, error);
    // A Retry-After date that has just passed gives a negative time.
    if (typeof chosenMs === "number" && !Number.isNaN(chosenMs) && chosenMs !== BULLMQ_STOP)
      return Math.min(Math.max(0, Math.ceil(chosenMs)), maxBackoffMs);
    problem =
      chosenMs === BULLMQ_STOP
        ? "returned -1, which does not end the retries (to end them, throw UnrecoverableError from the callback)"
        : `returned ${describeValue(chosenMs)} instead of a number of milliseconds`;
  } catch (failure) {
    problem = `threw: ${messageOf(failure)}`;
  }
  const fallbackMs = Math.min(doubled(DEFAULT_BACKOFF_MS), DEFAULT_MAX_BACKOFF_MS);
  logger.error({ attempt, error: messageOf(error) }, `retry.backoffMs ${problem}; the next attempt follows in ${fallbackMs} ms`);
  return fallbackMs;
}

/**
 * Calls a function with a signal that aborts after `timeoutMs`. It then stops waiting, so that a function that ignores its signal holds
 * nothing up.
 * @throws the error of the function, or a DOMException named TimeoutError
 */
export async function withTimeout(clock: Clock, timeoutMs: number, run: (signal: AbortSignal) => Promise<void>): Promise<void> {
  const limit = deadline(clock, timeoutMs, "The callback");
  try {
    await abortable(run(limit.signal), limit.signal);
  } finally {
    limit.cancel();
  }
}

/**
 * Whether a callback has failed because it used a producer or client that is closed. During a shutdown, that says nothing about its record.
 */
export function isCausedByClose(error: unknown): boolean {
  for (let cause = error, depth = 0; cause instanceof Error && depth < MAX_CAUSES; cause = cause.cause, depth++)
    if (cause instanceof ClosedError) return true;
  return false;
}
