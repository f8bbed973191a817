import { onAbort } from "@ottla/runtime";

export { onAbort };

/**
 * Creates a child signal for one call, which aborts when `signal` does. The call adds its listeners to the child, so that many calls can
 * share `signal`.
 */
export function createChildSignal(signal: AbortSignal | undefined): Disposable & { readonly signal: AbortSignal | undefined } {
  if (signal === undefined) return { signal, [Symbol.dispose]: () => {} };
  const own = new AbortController();
  const abort = (): void => own.abort(signal.reason);
  if (signal.aborted) abort();
  return { signal: own.signal, [Symbol.dispose]: onAbort(signal, abort) };
}

/**
 * Settles like the promise, or rejects with the signal's reason if that aborts first. The promise itself goes on, and its result is then
 * ignored.
 */
export function abortable<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return promise;
  return new Promise((resolve, reject) => {
    if (signal.aborted) reject(signal.reason);
    const removeListener = onAbort(signal, () => reject(signal.reason));
    promise.then(resolve, reject).finally(removeListener);
  });
}
