import { abortable, onAbort } from "@ottla/runtime";

export { abortable, onAbort };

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
