import type { DeliveryTracker } from "./delivery-tracker.ts";

export interface LoopIteratorOptions {
  /** Hands out the fetched records, and tracks which of them the program has processed. */
  readonly delivery: DeliveryTracker;
  /** Takes the next record or batch from `delivery`; undefined if none is available yet. */
  readonly take: () => unknown;
  /** Aborts when the consumer closes. */
  readonly closing: AbortSignal;
  /** Does the final commit of a closed consumer. Called once the last record is processed. */
  readonly finishClose: () => Promise<void>;
  /** Wakes a pending `delivery.waitForRecords`, so that it notices that its signal has aborted. */
  readonly wake: () => void;
  /** Called once, when the loop has ended. */
  readonly onEnd: () => void;
  /** Called after `onEnd`, unless reading has failed. The loop waits for it. */
  readonly afterEnd: () => Promise<void>;
}

/**
 * The iterator behind a `for await` loop over the records or batches of a consumer. Requesting the next one marks the last one as
 * processed.
 */
export class LoopIterator<T> implements AsyncIterator<T> {
  readonly #options: LoopIteratorOptions;
  readonly #calls = new CallQueue();
  /** Aborts when the program leaves the loop. */
  readonly #exited = new AbortController();
  #isOpen = true;

  constructor(options: LoopIteratorOptions) {
    this.#options = options;
  }

  next(): Promise<IteratorResult<T>> {
    return this.#calls.run(this.#next);
  }

  /** Called when the program leaves the loop. */
  return(): Promise<IteratorResult<T>> {
    this.#exited.abort();
    this.#options.wake();
    return this.#calls.run(async () => {
      const result = this.#end();
      await (this.#options.closing.aborted ? this.#options.finishClose() : this.#options.afterEnd());
      return result;
    });
  }

  /** A field rather than a method, so that `next` does not allocate a closure per call. */
  readonly #next = (): IteratorResult<T> | Promise<IteratorResult<T>> => {
    const { delivery, take, closing, finishClose } = this.#options;
    delivery.markProcessed(); // marks the previous record or batch as processed
    if (!this.#isOpen) return this.#end();
    if (closing.aborted) return finishClose().then(() => this.#end());
    try {
      const next = take();
      return next === undefined ? this.#wait() : toResult(next);
    } catch (error) {
      this.#end();
      throw error;
    }
  };

  async #wait(): Promise<IteratorResult<T>> {
    const { delivery, take } = this.#options;
    try {
      while (await delivery.waitForRecords(this.#exited.signal)) {
        const next = take();
        if (next !== undefined) return toResult(next);
      }
      const result = this.#end();
      await this.#options.afterEnd();
      return result;
    } catch (error) {
      this.#end();
      throw error;
    }
  }

  #end(): IteratorResult<T> {
    if (this.#isOpen) this.#options.onEnd();
    this.#isOpen = false;
    return { done: true, value: undefined };
  }
}

/**
 * Wraps a record or batch as an iterator result. The cast is safe: the topics' codecs have decoded the records, and `T` is derived from
 * those codecs.
 */
function toResult<T>(next: unknown): IteratorResult<T> {
  return { done: false, value: next as T };
}

/** Runs asynchronous calls one after the other, as an async generator does with its `next`. */
class CallQueue {
  /** The last call that has not finished; null if there is none. */
  #last: Promise<unknown> | null = null;

  /** Runs the call at once if no other one is waiting, without the cost of a queue. */
  run<T>(call: () => T | Promise<T>): Promise<T> {
    if (this.#last !== null) return this.#track(this.#last.then(call, call));
    try {
      const result = call();
      return result instanceof Promise ? this.#track(result) : Promise.resolve(result);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #track<T>(result: Promise<T>): Promise<T> {
    this.#last = result;
    const onSettled = (): void => {
      if (this.#last === result) this.#last = null;
    };
    result.then(onSettled, onSettled);
    return result;
  }
}
