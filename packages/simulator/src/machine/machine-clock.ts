import type { Clock, Timer } from "@ottla/host";

/** The clock of one simulated process. The process can be frozen, as by SIGSTOP, and its wall clock can be wrong. */
export class MachineClock implements Clock {
  readonly #clock: Clock;
  readonly #wallOffsetMs: () => number;
  readonly #onRun: () => void;
  /** While the process is frozen, the callbacks to run when it resumes; otherwise null. */
  #deferred: (() => void)[] | null = null;

  /** @param onRun called whenever the process does something */
  constructor(clock: Clock, wallOffsetMs: () => number, onRun: () => void) {
    this.#clock = clock;
    this.#wallOffsetMs = wallOffsetMs;
    this.#onRun = onRun;
  }

  monotonicMs(): number {
    return this.#clock.monotonicMs();
  }

  wallMs(): number {
    return this.#clock.wallMs() + this.#wallOffsetMs();
  }

  after(delayMs: number, run: () => void): Timer {
    let cancelled = false;
    const timer = this.#clock.after(delayMs, () =>
      this.whenThawed(() => {
        if (!cancelled) run();
      }),
    );
    return {
      cancel() {
        cancelled = true;
        timer.cancel();
      },
    };
  }

  /** A clock may call `run` at any time between the two delays. This one always waits for the longer. */
  between(_fromMs: number, untilMs: number, run: () => void): Timer {
    return this.after(untilMs, run);
  }

  soon(run: () => void): Timer {
    return this.after(0, run);
  }

  /** Resolves when the frozen process continues; null if it is not frozen. */
  get whenResumed(): Promise<void> | null {
    this.#onRun();
    return this.#deferred === null ? null : new Promise((resolve) => this.#deferred?.push(resolve));
  }

  /** Calls `run` now, or if the process is frozen, when it continues. Calls that were held back are made in order. */
  whenThawed(run: () => void): void {
    this.#onRun();
    if (this.#deferred === null) run();
    else this.#deferred.push(run);
  }

  freeze(): void {
    this.#deferred ??= [];
  }

  thaw(): void {
    const deferred = this.#deferred ?? [];
    this.#deferred = null;
    for (const run of deferred)
      this.#clock.soon(() => {
        this.#onRun();
        run();
      });
  }
}
