import type { Timeouts } from "../timeouts.ts";

/**
 * How far this broker has applied the controllers' log: every change up to `value` is in the metadata image, and the partitions that it
 * affects are open.
 */
export class AppliedIndex {
  #value = 0;
  readonly #timeouts: Timeouts;
  readonly #onAdvance: () => void;
  /** The changes that are being applied, in order. */
  readonly #running: { readonly index: number; done: boolean }[] = [];
  #waiting: { readonly index: number; readonly resolve: () => void }[] = [];

  constructor(timeouts: Timeouts, onAdvance: () => void) {
    this.#timeouts = timeouts;
    this.#onAdvance = onAdvance;
  }

  get value(): number {
    return this.#value;
  }

  /**
   * Registers the work that applies the change at `index`. The applied index reaches `index` when this work and that of all earlier changes
   * are done.
   */
  track(index: number, work: Promise<void>): void {
    const step = { index, done: false };
    this.#running.push(step);
    void work.finally(() => {
      step.done = true;
      this.#advance();
    });
  }

  /** Counts the changes so far as applied without waiting for their partitions to open, which takes forever on a disk that hangs. */
  stopWaiting(): void {
    for (const step of this.#running) step.done = true;
    this.#advance();
  }

  /** Resolves once `index` is applied, or after `timeoutMs` at the latest. */
  whenApplied(index: number, timeoutMs: number): Promise<void> {
    if (index <= this.#value) return Promise.resolve();
    return new Promise((resolve) => {
      const entry = { index, resolve: () => (timer.cancel(), resolve()) };
      const timer = this.#timeouts.after(timeoutMs, () => {
        this.#waiting = this.#waiting.filter((each) => each !== entry);
        resolve();
      });
      this.#waiting.push(entry);
    });
  }

  #advance(): void {
    const before = this.#value;
    while (this.#running[0]?.done) this.#value = this.#running.shift()?.index ?? this.#value;
    if (this.#value === before) return;
    const due = this.#waiting.filter(({ index }) => index <= this.#value);
    if (due.length > 0) this.#waiting = this.#waiting.filter(({ index }) => index > this.#value);
    for (const { resolve } of due) resolve();
    this.#onAdvance();
  }
}
