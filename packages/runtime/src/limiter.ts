import { Fifo } from "./fifo.ts";
import { abortable } from "./on-abort.ts";

interface Waiter {
  readonly begin: () => void;
  readonly signal: AbortSignal | undefined;
}

/** Runs at most `limit` jobs at a time, in the order in which they were added. */
export class Limiter {
  readonly #limit: number;
  #running = 0;
  readonly #waiting = new Fifo<Waiter>();

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** @param signal lets the caller stop waiting immediately. A job that has begun keeps its slot until it ends */
  run<T>(job: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    return abortable(this.#run(job, signal), signal);
  }

  async #run<T>(job: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    signal?.throwIfAborted();
    this.#dropAbandoned();
    if (this.#running >= this.#limit) await new Promise<void>((begin) => this.#waiting.push({ begin, signal }));
    else this.#running++;
    try {
      signal?.throwIfAborted();
      return await job();
    } finally {
      // The slot passes directly to the next waiting job, so `#running` stays the same and no new job can overtake that one.
      this.#dropAbandoned();
      const next = this.#waiting.shift();
      if (next === undefined) this.#running--;
      else next.begin();
    }
  }

  /** Callers mostly stop waiting in the order in which they came. Removing each from the middle would cost a pass over the queue. */
  #dropAbandoned(): void {
    while (this.#waiting.first?.signal?.aborted === true) this.#waiting.shift();
  }
}

/** Runs `job` for each item, at most `limit` at a time. After a failure it starts no more, and throws once the running ones have ended. */
export async function forEachConcurrently<T>(items: Iterable<T>, limit: number, job: (item: T) => Promise<void>): Promise<void> {
  const iterator = items[Symbol.iterator]();
  const failures: unknown[] = [];
  const work = async (): Promise<void> => {
    for (let next = iterator.next(); next.done !== true && failures.length === 0; next = iterator.next())
      await job(next.value).catch((error: unknown) => failures.push(error));
  };
  await Promise.all(Array.from({ length: limit }, work));
  if (failures.length > 0) throw failures[0];
}
