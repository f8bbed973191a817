import { onAbort } from "@ottla/host";

/**
 * Aborts a request when a longer-lived signal aborts, until the result is disposed. With `AbortSignal.any`, Node.js 20 would keep an entry
 * in that signal for every request.
 */
export function forwardAbort(signal: AbortSignal, request: AbortController): Disposable {
  const abort = (): void => request.abort(signal.reason);
  if (signal.aborted) abort();
  return { [Symbol.dispose]: onAbort(signal, abort) };
}
