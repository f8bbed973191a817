import { Fifo } from "./fifo.ts";

/** Runs at most `limit` jobs at a time, in the order in which they were added. */
export class Limiter {
  readonly #limit: number;
  #running = 0;
  readonly #waiting = new Fifo<() => void>();

  constructor(limit: number) {
    this.#limit = limit;
  }

  async run<T>(job: () => Promise<T>): Promise<T> {
    if (this.#running >= this.#limit) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    else this.#running++;
    try {
      return await job();
    } finally {
      // The slot passes directly to the next waiting job, so `#running` stays the same and no new job can overtake that one.
      const next = this.#waiting.shift();
      if (next === undefined) this.#running--;
      else next();
    }
  }
}
