// oxlint-disable-next-line no-restricted-imports -- it is deterministic, so it need not come through Host
import { AsyncLocalStorage } from "node:async_hooks";
import type { Clock, Logger } from "@ottla/runtime";

/** Enough for the async frames between a call of `close` and the callback that awaits it. */
const MAX_FRAMES = 200;
/** A callback may begin to await `close` at any time after it has called it. */
const CHECK_INTERVAL_MS = 100;
/** Leaves the callback time to finish within the 30 s for which its consumer or producer waits. */
const MAX_WAIT_FOR_CALLER_MS = 20_000;
const WAITS_FOR_ITSELF = `close() has waited ${MAX_WAIT_FOR_CALLER_MS} ms for the callback that called it. It resolves now, in case that callback waits for it in turn, and closing completes after the callback. In a callback, write await ottla.close() or void ottla.close(), without a wrapper`;
const IS_BUN = "Bun" in globalThis;

type Awaiter = <T>(callback: () => T | PromiseLike<T>) => Promise<T>;

interface Job {
  readonly scopeName: string;
  isRunning: boolean;
}

const currentJob = new AsyncLocalStorage<Job>();
let runningJobs = 0;
let lastId = 0;

/**
 * The application's callbacks of one client or consumer. `close` waits for them, so a callback that awaits `close` would wait for itself.
 *
 * An async stack trace lists the functions that await the current one. Each callback is awaited by a function with the scope's name. If
 * `close` finds that name, it resolves immediately.
 *
 * The trace ends at a listener that resolves another promise by hand. Nothing tells such a wait from `close().then(exit)`, which should not
 * resolve early, so the wait for the callback that has called `close` has a deadline.
 */
export class CallbackScope {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #parent: CallbackScope | null;
  /** The name of a child begins with that of its parent. */
  readonly #name: string;
  readonly #awaiter: Awaiter;
  /** The running callbacks of this scope and its children, except jobs. */
  #running = 0;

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

  /** Runs a callback, which belongs to this scope until its result settles. */
  async run<T>(callback: () => T | PromiseLike<T>): Promise<T> {
    this.#countRunning(1);
    try {
      return await this.#awaiter(callback);
    } finally {
      this.#countRunning(-1);
    }
  }

  /**
   * Like {@link run}, and also recognizes a `close` that the callback calls through a timer or a shared promise. Only jobs need that, because
   * nothing else limits the wait for them. Before Node 24 AsyncLocalStorage slows down every promise of the process while it is enabled.
   */
  async runJob<T>(callback: () => T | PromiseLike<T>): Promise<T> {
    const job: Job = { scopeName: this.#name, isRunning: true };
    runningJobs++;
    try {
      return await currentJob.run(job, () => this.#awaiter(callback));
    } finally {
      job.isRunning = false;
      if (--runningJobs === 0) currentJob.disable();
    }
  }

  /** Settles like `closed`, but resolves without waiting for it if a callback of this scope awaits the result. */
  waitUnlessAwaitedByCallback(closed: Promise<void>): Promise<void> {
    const caller = this.#findCaller();
    const wait = (): Promise<void> => this.#wait(closed, this.#findCaller() ?? caller);
    // Node's stack traces end at a promise with two listeners, and Bun's at a subclass of Promise.
    return IS_BUN ? wait() : new PromisePerListener(closed, wait);
  }

  #countRunning(change: number): void {
    this.#running += change;
    if (this.#parent !== null) this.#parent.#countRunning(change);
  }

  /** @returns a function that tells whether the current callback may still be running; null outside the callbacks of this scope */
  #findCaller(): (() => boolean) | null {
    const job = currentJob.getStore();
    if (job?.isRunning && job.scopeName.startsWith(this.#name)) return () => job.isRunning;
    return this.#isOnStack() ? () => this.#running > 0 : null;
  }

  async #wait(closed: Promise<void>, isCallerRunning: (() => boolean) | null): Promise<void> {
    let isSettled = false;
    let wake = (): void => {};
    const onSettled = (): void => {
      isSettled = true;
      wake();
    };
    closed.then(onSettled, onSettled);
    // The callers begin to await only after this function has returned its promise.
    for (let waitedMs = 0; ; waitedMs += CHECK_INTERVAL_MS) {
      await new Promise<void>((resolve) => {
        const timer = waitedMs === 0 ? this.#clock.soon(resolve) : this.#clock.after(CHECK_INTERVAL_MS, resolve);
        wake = () => {
          timer.cancel();
          resolve();
        };
      });
      if (this.#isOnStack()) return;
      if (isSettled) return closed;
      if (waitedMs >= MAX_WAIT_FOR_CALLER_MS && isCallerRunning?.()) return this.#logger.error({}, WAITS_FOR_ITSELF);
    }
  }

  #isOnStack(): boolean {
    return namesOnStack().some((name) => name.startsWith(this.#name));
  }
}

/** Starts a separate wait for each `await` and each handler, so that one can end before the others. */
class PromisePerListener extends Promise<void> {
  static override readonly [Symbol.species] = Promise;
  readonly #wait: () => Promise<void>;

  constructor(closed: Promise<void>, wait: () => Promise<void>) {
    // For code that bypasses `then`, which reports the errors.
    super((resolve) => void closed.then(resolve, () => resolve()));
    this.#wait = wait;
  }

  // oxlint-disable-next-line unicorn/no-thenable
  override then<A = void, B = never>(
    onResolved?: ((value: void) => A | PromiseLike<A>) | null,
    onRejected?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    return this.#wait().then(onResolved, onRejected);
  }
}

/** @param name an identifier */
function awaiterNamed(name: string): Awaiter {
  // Bun's stack traces have only the names that stand in the source. Other runtimes may forbid code from strings.
  // oxlint-disable-next-line typescript/no-implied-eval
  if (IS_BUN) return new Function(`return async function ${name}(callback) { return await callback(); }`)() as Awaiter;
  const awaiter: Awaiter = async (callback) => await callback();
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
