import { onAbort } from "@ottla/runtime";

/** Runs a limited number of jobs at a time. A caller can give up at once, but a job that has begun keeps its slot until it ends. */
export class Slots {
  #free: number;
  readonly #waiting = new Set<() => void>();

  constructor(count: number) {
    this.#free = count;
  }

  run<T>(signal: AbortSignal, job: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const begin = (): void => {
        this.#waiting.delete(begin);
        this.#free--;
        void job()
          .then(resolve, reject)
          .finally(() => {
            removeAbortListener();
            this.#free++;
            const [next] = this.#waiting;
            next?.();
          });
      };
      const removeAbortListener = onAbort(signal, () => {
        this.#waiting.delete(begin);
        reject(signal.reason);
      });
      if (this.#free > 0) begin();
      else this.#waiting.add(begin);
    });
  }
}
