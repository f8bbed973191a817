import type { Timer } from "../clock.ts";

interface Entry {
  /** The earliest time at which the timer may run, on the monotonic clock of the callers. */
  readonly earliestMs: number;
  /** Runs the timer at its latest time, if nothing has woken the process before. */
  readonly timeout: NodeJS.Timeout;
  readonly run: () => void;
}

/**
 * Timers that may run at any moment between an earliest and a latest time. They wait until something else wakes the process, so that an
 * idle process wakes up less often.
 */
export class CoalescedTimers {
  readonly #entries = new Set<Entry>();
  /** The smallest `earliestMs` of all entries. */
  #earliestMs = Infinity;

  /** Calls `run` between `minDelayMs` and `maxDelayMs` from now. */
  add(nowMs: number, minDelayMs: number, maxDelayMs: number, run: () => void): Timer {
    const entry: Entry = {
      earliestMs: nowMs + minDelayMs,
      timeout: setTimeout(() => {
        this.#run(entry);
        // This timeout has woken the process, at about this time, so other timers can run as well.
        this.runDue(nowMs + maxDelayMs);
      }, Math.ceil(maxDelayMs)),
      run,
    };
    this.#entries.add(entry);
    this.#earliestMs = Math.min(this.#earliestMs, entry.earliestMs);
    return { cancel: () => void this.#remove(entry) };
  }

  /** Runs the timers whose earliest time has passed. Call it whenever the process is awake. */
  runDue(nowMs: number): void {
    if (nowMs < this.#earliestMs) return;
    // Infinity makes further calls return at once until the immediate has run: this method is called on every read of the clock.
    this.#earliestMs = Infinity;
    setImmediate(() => {
      for (const entry of [...this.#entries]) {
        if (entry.earliestMs <= nowMs) this.#run(entry);
        else this.#earliestMs = Math.min(this.#earliestMs, entry.earliestMs);
      }
    });
  }

  #run(entry: Entry): void {
    if (this.#remove(entry)) entry.run();
  }

  #remove(entry: Entry): boolean {
    clearTimeout(entry.timeout);
    return this.#entries.delete(entry);
  }
}
