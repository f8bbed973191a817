import type { Clock } from "@ottla/runtime";

/** Enough for the async frames between a call of `close` and the callback that awaits it. */
const MAX_FRAMES = 200;

let lastId = 0;

/**
 * The application's callbacks of one client or consumer. `close` waits for them, so a callback that awaits `close` would wait for itself.
 *
 * V8's async stack trace lists the functions that await the current one. Each callback is awaited by a function with the scope's name, so
 * that `close` can look for that name. AsyncLocalStorage cannot tell `await close()` from `close().then(exit)`, and it slows down every
 * promise of the process.
 *
 * The trace ends at a promise that has no listener yet or more than one, and Bun ignores names that are set at run time. `close` then waits
 * for the callback.
 */
export class CallbackScope {
  readonly #clock: Clock;
  /** The name of a child begins with that of its parent. */
  readonly #name: string;
  /** Settles like the result of a callback, which belongs to this scope meanwhile. */
  readonly track = async <T>(result: T | PromiseLike<T>): Promise<T> => await result;

  constructor(clock: Clock, parentName = "ottla callback ") {
    this.#clock = clock;
    this.#name = `${parentName}${++lastId}/`;
    Object.defineProperty(this.track, "name", { value: this.#name });
  }

  /** A scope whose callbacks also belong to this one. */
  child(): CallbackScope {
    return new CallbackScope(this.#clock, this.#name);
  }

  /** Settles like `closed`, but resolves without waiting for it if a callback of this scope awaits the result. */
  async waitUnlessAwaitedByCallback(closed: Promise<void>): Promise<void> {
    // The callers begin to await only after this function has returned its promise.
    await new Promise<void>((resolve) => {
      const timer = this.#clock.soon(resolve);
      const stopWaiting = (): void => {
        timer.cancel();
        resolve();
      };
      closed.then(stopWaiting, stopWaiting);
    });
    if (!namesOnStack().some((name) => name.startsWith(this.#name))) await closed;
  }
}

/** The names of the functions that have called the current one, or await it. */
function namesOnStack(): string[] {
  const { prepareStackTrace, stackTraceLimit } = Error;
  // `Reflect.set` does not throw if Error is frozen (--frozen-intrinsics). No names are found then.
  Reflect.set(Error, "stackTraceLimit", MAX_FRAMES);
  Reflect.set(Error, "prepareStackTrace", (_: Error, frames: NodeJS.CallSite[]) => frames.map((frame) => frame.getFunctionName() ?? ""));
  const names: unknown = new Error("a stack trace").stack;
  Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
  Reflect.set(Error, "prepareStackTrace", prepareStackTrace);
  return Array.isArray(names) ? names : [];
}
