import type { Clock, Logger } from "@ottla/runtime";

/** Enough for the async frames between a call of `close` and the callback that awaits it. */
const MAX_FRAMES = 200;
/** A callback may begin to await `close` at any time after it has called it. */
const CHECK_INTERVAL_MS = 100;
/** A `close` that a callback has called is reported after this many checks. */
const CHECKS_BEFORE_ERROR = 10;
const WAITS_FOR_ITSELF =
  "close() was called in a callback, and waits until that callback has finished. If the callback waits for close() in turn, as through Promise.race or a shared promise, it hangs: write await ottla.close() or void ottla.close() there";

let lastId = 0;

type Awaiter = <T>(result: T | PromiseLike<T>) => Promise<T>;

/** A call of `close`. */
interface CloseCall {
  isFromCallback: boolean;
  /** Whether anybody awaits its promise, or has added a handler. */
  hasListener: boolean;
}

/**
 * The application's callbacks of one client or consumer. `close` waits for them, so a callback that awaits `close` would wait for itself.
 *
 * An async stack trace lists the functions that await the current one. Each callback is awaited by a function with the scope's name, so
 * that `close` can look for that name. AsyncLocalStorage cannot tell `await close()` from `close().then(exit)`, and it slows down every
 * promise of the process.
 *
 * The trace ends at a promise that has more than one listener, or a listener that resolves another promise by hand. Such a wait looks like
 * `close().then(exit)`, which must not resolve early, so `close` keeps waiting and logs an error.
 */
export class CallbackScope {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #parent: CallbackScope | null;
  /** The name of a child begins with that of its parent. */
  readonly #name: string;
  readonly #awaiter: Awaiter;
  /** The call of `close` that the code which is running now has made, if any. */
  #justCalled: CloseCall | null = null;

  constructor(clock: Clock, logger: Logger, parent: CallbackScope | null = null) {
    this.#clock = clock;
    this.#logger = logger;
    this.#parent = parent;
    this.#name = `${parent === null ? "ottla_callback_" : parent.#name}${++lastId}_`;
    this.#awaiter = awaiterNamed(this.#name);
  }

  /** A scope whose callbacks also belong to this one. */
  child(): CallbackScope {
    return new CallbackScope(this.#clock, this.#logger, this);
  }

  /** Settles like the result of a callback, which belongs to this scope meanwhile. */
  track<T>(result: T | PromiseLike<T>): Promise<T> {
    this.#onCallbackReturned();
    return this.#awaiter(result);
  }

  /** Settles like `closed`, but resolves without waiting for it if a callback of this scope awaits the result. */
  waitUnlessAwaitedByCallback(closed: Promise<void>): Promise<void> {
    const call: CloseCall = { isFromCallback: this.#isOnStack(), hasListener: false };
    this.#justCalled = call;
    queueMicrotask(() => (this.#justCalled = null));
    // Both `await` and `then` read the constructor of a promise.
    return Object.defineProperty(this.#wait(closed, call), "constructor", {
      get: () => {
        call.hasListener = true;
        return Promise;
      },
    });
  }

  /** Before its first `await`, a callback is not in any stack trace of the scope yet. */
  #onCallbackReturned(): void {
    if (this.#justCalled !== null) this.#justCalled.isFromCallback = true;
    if (this.#parent !== null) this.#parent.#onCallbackReturned();
  }

  async #wait(closed: Promise<void>, call: CloseCall): Promise<void> {
    let isSettled = false;
    let wake = (): void => {};
    const onSettled = (): void => {
      isSettled = true;
      wake();
    };
    closed.then(onSettled, onSettled);
    let isReported = false;
    // The callers begin to await only after this function has returned its promise.
    for (let checks = 0; ; checks++) {
      await new Promise<void>((resolve) => {
        const timer = checks === 0 ? this.#clock.soon(resolve) : this.#clock.after(CHECK_INTERVAL_MS, resolve);
        wake = () => {
          timer.cancel();
          resolve();
        };
      });
      if (this.#isOnStack()) return;
      if (isSettled) return closed;
      if (isReported || checks < CHECKS_BEFORE_ERROR || !call.isFromCallback || !call.hasListener) continue;
      isReported = true;
      this.#logger.error({}, WAITS_FOR_ITSELF);
    }
  }

  #isOnStack(): boolean {
    return namesOnStack().some((name) => name.startsWith(this.#name));
  }
}

/** @param name an identifier */
function awaiterNamed(name: string): Awaiter {
  // Bun's stack traces have only the names that stand in the source. Other runtimes may forbid code from strings.
  // oxlint-disable-next-line typescript/no-implied-eval
  if ("Bun" in globalThis) return new Function(`return async function ${name}(result) { return await result; }`)() as Awaiter;
  const awaiter: Awaiter = async (result) => await result;
  return Object.defineProperty(awaiter, "name", { value: name });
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
