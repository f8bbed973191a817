import type { Clock } from "./clock.ts";
import { messageOf } from "./message-of.ts";
import { onAbort } from "./on-abort.ts";
import { patienceLeftMs, type Traffic } from "./traffic.ts";

/** An `AbortSignal.timeout` that runs on the host's clock. Call `cancel` when the wait is over; otherwise the timer stays scheduled. */
export interface Deadline {
  readonly signal: AbortSignal;
  cancel(): void;
}

/** A deadline that starts again whenever the work advances. */
export interface StallDeadline extends Deadline {
  /** Call this when a step of the work is done. It needs no `this`. */
  readonly onProgress: () => void;
  /** From now on, bytes that move on this stream are progress too, and its round trip is allowed for. */
  watch(traffic: Pick<Traffic, "silentMs" | "roundTripMs">): void;
}

/** The signal aborts after `delayMs` with a TimeoutError that says `what` took too long, or earlier if `parent` aborts. */
export function deadline(clock: Clock, delayMs: number, what: string, parent?: AbortSignal): Deadline {
  return extensibleDeadline(clock, delayMs, `${what} took longer than ${delayMs} ms`, parent, () => 0);
}

/** The signal aborts with a TimeoutError after `silenceMs` without progress, however long the work takes, or earlier if `parent` aborts. */
export function stallDeadline(clock: Clock, silenceMs: number, what: string, parent?: AbortSignal): StallDeadline {
  let progressMs = clock.monotonicMs();
  let watched: Pick<Traffic, "silentMs" | "roundTripMs"> = { silentMs: Infinity, roundTripMs: 0 };
  const leftMs = (): number => patienceLeftMs(watched, silenceMs, clock.monotonicMs() - progressMs);
  const limit = extensibleDeadline(clock, silenceMs, `${what} made no progress for ${silenceMs} ms`, parent, leftMs);
  return {
    signal: limit.signal,
    cancel: () => limit.cancel(),
    onProgress: () => void (progressMs = clock.monotonicMs()),
    watch: (traffic) => void (watched = traffic),
  };
}

/** @param leftMs called whenever the timer expires; returns how much longer to wait */
function extensibleDeadline(
  clock: Clock,
  delayMs: number,
  message: string,
  parent: AbortSignal | undefined,
  leftMs: () => number,
): Deadline {
  const controller = new AbortController();
  const abort = (): void => controller.abort(parent?.reason);
  const removeAbortListener = parent === undefined || parent.aborted ? undefined : onAbort(parent, abort);
  const onTimer = (): void => {
    const extraMs = leftMs();
    // Timers have a resolution of a millisecond, so a smaller rest has passed.
    if (extraMs >= 1 && !controller.signal.aborted) return void (timer = clock.after(extraMs, onTimer));
    removeAbortListener?.();
    controller.abort(timeoutError(message));
  };
  let timer = clock.after(delayMs, onTimer);
  if (parent?.aborted) abort();
  return {
    signal: controller.signal,
    cancel() {
      timer.cancel();
      removeAbortListener?.();
    },
  };
}

/** Jest 27 runs tests without the global DOMException. */
function timeoutError(message: string): Error {
  const name = "TimeoutError";
  const error = typeof DOMException === "undefined" ? Object.assign(new Error(message), { name }) : new DOMException(message, name);
  unexplained.add(error);
  return error;
}

/** The errors of deadlines that name no cause yet. The reason of any other signal belongs to the application, and is never changed. */
const unexplained = new WeakSet<Error>();

/**
 * Appends `lastError`, the last error that was retried during a wait, to the message of that wait's timeout. Without such an error, the
 * message is unchanged.
 */
export function withLastError(message: string, lastError: unknown): string {
  if (lastError === null || lastError === undefined) return message;
  const text = messageOf(lastError);
  return message.includes(text) ? message : `${message}; last error: ${text}`;
}

/**
 * Makes a timeout name the last error of a loop that retries until `signal` aborts. If a deadline aborts the signal, the loop's last error
 * is added to the deadline's error, in its message and as its `cause`. Dispose of the result when the loop ends. The deadline's error is
 * changed in place, because the owner of the deadline gets it from the signal, often without waiting for the loop. If several loops share a
 * deadline, the first loop that has an error explains the timeout.
 */
export function explainTimeout(signal: AbortSignal | undefined, lastError: () => unknown): Disposable {
  if (signal === undefined) return { [Symbol.dispose]: () => {} };
  const explain = (): void => {
    const cause = unexplained.has(signal.reason) ? lastError() : null;
    if (cause === null || cause === undefined) return;
    const timeout: Error = signal.reason;
    unexplained.delete(timeout);
    // The message of a DOMException cannot be assigned.
    Object.defineProperties(timeout, {
      message: { value: withLastError(timeout.message, cause), configurable: true, writable: true },
      cause: { value: cause, configurable: true, writable: true },
    });
  };
  return { [Symbol.dispose]: onAbort(signal, explain) };
}

/** Resolves after `delayMs`; rejects with the signal's reason when aborted. */
export function delay(clock: Clock, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) return reject(signal.reason);
    const timer = clock.after(delayMs, () => {
      removeAbortListener?.();
      resolve();
    });
    const removeAbortListener =
      signal &&
      onAbort(signal, () => {
        timer.cancel();
        reject(signal.reason);
      });
  });
}
