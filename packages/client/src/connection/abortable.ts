import { abortable, onAbort } from "@ottla/runtime";

export { abortable, onAbort };

/**
 * Creates a child signal for one call, which aborts when `signal` does. The call adds its listeners to the child, so that many calls can
 * share `signal`. The child also belongs in `AbortSignal.any`, which on Node.js 20 leaves an entry in its sources for ever.
 */
export function createChildSignal(signal: AbortSignal): Disposable & { readonly signal: AbortSignal };
export function createChildSignal(signal: AbortSignal | undefined): Disposable & { readonly signal: AbortSignal | undefined };
export function createChildSignal(signal: AbortSignal | undefined): Disposable & { readonly signal: AbortSignal | undefined } {
  if (signal === undefined) return { signal, [Symbol.dispose]: () => {} };
  const own = new AbortController();
  const abort = (): void => own.abort(signal.reason);
  if (signal.aborted) abort();
  return { signal: own.signal, [Symbol.dispose]: onAbort(signal, abort) };
}
