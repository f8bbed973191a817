/** The callbacks registered for a signal, and the listener that calls them. */
interface Waiting {
  readonly callbacks: Set<() => void>;
  readonly listener: () => void;
}

const waitingFor = new WeakMap<AbortSignal, Waiting>();

/**
 * Calls `run` when the signal aborts. The returned function unregisters it. All callbacks of a signal share one listener, because Node
 * warns of a leak when a signal has more than ten listeners.
 */
export function onAbort(signal: AbortSignal, run: () => void): () => void {
  const { callbacks, listener } = waitingFor.get(signal) ?? listen(signal);
  callbacks.add(run);
  return () => {
    if (!callbacks.delete(run) || callbacks.size > 0 || signal.aborted) return;
    // Node never collects a signal from `AbortSignal.any` while it has a listener.
    signal.removeEventListener("abort", listener);
    waitingFor.delete(signal);
  };
}

function listen(signal: AbortSignal): Waiting {
  const callbacks = new Set<() => void>();
  const waiting: Waiting = { callbacks, listener: () => callbacks.forEach((run) => run()) };
  waitingFor.set(signal, waiting);
  signal.addEventListener("abort", waiting.listener, { once: true });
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

/** Aborts `target` when a longer-lived signal aborts, until the result is disposed. */
export function forwardAbort(signal: AbortSignal, target: AbortController): Disposable {
  const abort = (): void => target.abort(signal.reason);
  if (signal.aborted) abort();
  return { [Symbol.dispose]: onAbort(signal, abort) };
}

/** A signal for one call, which aborts when `signal` does. The call adds its listeners to it, so that many calls can share `signal`. */
export function createChildSignal(signal: AbortSignal): Disposable & { readonly signal: AbortSignal };
export function createChildSignal(signal: AbortSignal | undefined): Disposable & { readonly signal: AbortSignal | undefined };
export function createChildSignal(signal: AbortSignal | undefined): Disposable & { readonly signal: AbortSignal | undefined } {
  if (signal === undefined) return { signal, [Symbol.dispose]: () => {} };
  const own = new AbortController();
  return { signal: own.signal, [Symbol.dispose]: forwardAbort(signal, own)[Symbol.dispose] };
}
