import { Fifo } from "./fifo.ts";
import { abortable, onAbort } from "./on-abort.ts";

/** Runs at most `limit` jobs at a time, in the order in which they were added. */
export class Limiter {
  readonly #limit: number;
  #running = 0;
  readonly #waiting = new Fifo<() => void>();

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** @param signal lets the caller give up at once. A job that has begun keeps its slot until it ends */
  run<T>(job: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    return abortable(this.#run(job, signal), signal);
  }

  async #run<T>(job: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    signal?.throwIfAborted();
    if (this.#running >= this.#limit) await this.#waitForSlot(signal);
    else this.#running++;
    try {
      signal?.throwIfAborted();
      return await job();
    } finally {
      // The slot passes directly to the next waiting job, so `#running` stays the same and no new job can overtake that one.
      const next = this.#waiting.shift();
      if (next === undefined) this.#running--;
      else next();
    }
  }

  #waitForSlot(signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      if (signal === undefined) return this.#waiting.push(resolve);
      const begin = (): void => {
        stopListening();
        resolve();
      };
      const stopListening = onAbort(signal, () => {
        this.#waiting.remove(begin);
        reject(signal.reason);
      });
      this.#waiting.push(begin);
    });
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
