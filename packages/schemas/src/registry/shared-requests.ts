import { abortable } from "@ottla/runtime";

interface Running<R> {
  readonly result: Promise<R>;
  readonly abort: AbortController;
  waiting: number;
}

/** Lets callers who want the same thing at the same time share one request. It ends when the last of them has stopped waiting. */
export class SharedRequests<K, R> {
  readonly #running = new Map<K, Running<R>>();

  async run(key: K, request: (signal: AbortSignal) => Promise<R>, signal: AbortSignal | undefined): Promise<R> {
    signal?.throwIfAborted();
    let running = this.#running.get(key);
    if (running === undefined) {
      const abort = new AbortController();
      running = { result: request(abort.signal), abort, waiting: 0 };
      this.#running.set(key, running);
    }
    running.waiting++;
    try {
      return await (signal === undefined ? running.result : abortable(running.result, signal));
    } finally {
      if (--running.waiting === 0) {
        this.#running.delete(key);
        running.abort.abort();
      }
    }
  }
}
