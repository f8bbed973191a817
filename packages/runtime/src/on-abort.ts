/** The callbacks registered for each signal. */
const waitingFor = new WeakMap<AbortSignal, Set<() => void>>();

/**
 * Calls `run` when the signal aborts. The returned function unregisters it. All callbacks of a signal share one listener, because Node
 * warns of a leak when a signal has more than ten listeners.
 */
export function onAbort(signal: AbortSignal, run: () => void): () => void {
  const waiting = waitingFor.get(signal) ?? listen(signal);
  waiting.add(run);
  return () => void waiting.delete(run);
}

function listen(signal: AbortSignal): Set<() => void> {
  const waiting = new Set<() => void>();
  waitingFor.set(signal, waiting);
  signal.addEventListener("abort", () => waiting.forEach((run) => run()), { once: true });
  return waiting;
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
