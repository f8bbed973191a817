import type { Clock } from "./clock.ts";
import { onAbort } from "./on-abort.ts";

/** An `AbortSignal.timeout` that runs on the host's clock. Call `cancel` when the wait is over; otherwise the timer stays scheduled. */
export interface Deadline {
  readonly signal: AbortSignal;
  cancel(): void;
}

/** The signal aborts after `delayMs` with a TimeoutError that says `what` took too long, or earlier if `parent` aborts. */
export function deadline(clock: Clock, delayMs: number, what: string, parent?: AbortSignal): Deadline {
  const controller = new AbortController();
  const abort = (): void => controller.abort(parent?.reason);
  const removeAbortListener = parent === undefined || parent.aborted ? undefined : onAbort(parent, abort);
  const timer = clock.after(delayMs, () => {
    removeAbortListener?.();
    controller.abort(timeoutError(`${what} took longer than ${delayMs} ms`));
  });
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
  return typeof DOMException === "undefined" ? Object.assign(new Error(message), { name }) : new DOMException(message, name);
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
