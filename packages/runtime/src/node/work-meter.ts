import type { Clock } from "../clock.ts";

/** The meter of the task that has created a promise. What runs when the promise continues belongs to that task. */
const meters = new WeakMap<Promise<unknown>, WorkMeter>();

/**
 * Measures how long a task occupies the event loop: its first step, and every later one that follows an `await` or a `then`. Its waits do
 * not count, and neither does what other tasks do meanwhile. The hooks for this slow down all promises of the thread, so they are installed
 * only while a meter is in use.
 */
export class WorkMeter {
  static #running: WorkMeter | null = null;
  static #inUse = 0;
  static #removeHooks: (() => void) | null = null;
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #onWork: (ms: number) => void;
  #stepBeganMs = 0;
  #isStopped = false;

  /** Call {@link stop} when the task has ended.
   * @param onWork called after each step with its duration. It must not throw. */
  constructor(clock: Pick<Clock, "monotonicMs">, onWork: (ms: number) => void) {
    this.#clock = clock;
    this.#onWork = onWork;
    WorkMeter.#removeHooks ??= WorkMeter.#installHooks();
    WorkMeter.#inUse++;
  }

  /** Runs the first step of the task. */
  run(begin: () => void): void {
    const outer = WorkMeter.#running;
    WorkMeter.#switchTo(this);
    try {
      begin();
    } finally {
      WorkMeter.#switchTo(outer);
    }
  }

  /** Ends the measurement, also of background work that the task has started and that outlives it. Idempotent. */
  stop(): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    if (WorkMeter.#running === this) WorkMeter.#switchTo(null);
    if (--WorkMeter.#inUse > 0) return;
    WorkMeter.#removeHooks?.();
    WorkMeter.#removeHooks = null;
  }

  static #installHooks(): () => void {
    // Loaded only here, because clients import this package also in runtimes that lack these hooks.
    const remove = process.getBuiltinModule("node:v8").promiseHooks.createHook({
      init(promise) {
        if (WorkMeter.#running !== null) meters.set(promise, WorkMeter.#running);
      },
      before: (promise) => WorkMeter.#switchTo(meters.get(promise) ?? null),
      after: () => WorkMeter.#switchTo(null),
    });
    return () => void remove();
  }

  static #switchTo(next: WorkMeter | null): void {
    const previous = WorkMeter.#running;
    WorkMeter.#running = null;
    if (previous !== null) previous.#onWork(previous.#clock.monotonicMs() - previous.#stepBeganMs);
    if (next === null || next.#isStopped) return;
    next.#stepBeganMs = next.#clock.monotonicMs();
    WorkMeter.#running = next;
  }
}
