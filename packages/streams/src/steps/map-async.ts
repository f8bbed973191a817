import type { Codec } from "@ottla/client";
import { deadline, Limiter } from "@ottla/host";
import { type StreamRecord, withValue } from "../record.ts";
import type { StepContext, StepProcessor } from "../program/step.ts";
import { retainedText } from "../state/latin1.ts";

export interface AsyncOptions<V, K, W> {
  readonly keys: Codec<K>;
  /** The user's function.
   * @param signal aborts when the call takes too long */
  readonly change: (value: V, record: StreamRecord<V, K>, signal: AbortSignal) => Promise<W>;
  readonly concurrency: number;
  readonly timeoutMs: number;
}

/**
 * Calls an asynchronous function for each record. Calls for the same key run one after the other. Results are forwarded in the order of the
 * records, so that a slow call does not make its record late for a downstream window.
 */
export function mapAsync<V, K, W>(
  { later, forward, clock }: StepContext,
  { keys, change, concurrency, timeoutMs }: AsyncOptions<V, K, W>,
): StepProcessor {
  /** The last call for each key. */
  const calls = new Map<string, Promise<unknown>>();
  let lastForwarded: Promise<unknown> = Promise.resolve();
  const limiter = new Limiter(concurrency);

  async function call(record: StreamRecord<V, K>, earlier: Promise<unknown> | undefined): Promise<W> {
    await earlier?.catch(() => {}); // the earlier record reports its own error
    return await limiter.run(() => callWithTimeout(record));
  }

  async function callWithTimeout(record: StreamRecord<V, K>): Promise<W> {
    const limit = deadline(clock, timeoutMs, "The call for a record");
    const timedOut = new Promise<never>((_, reject) =>
      limit.signal.addEventListener("abort", () => reject(limit.signal.reason), { once: true }),
    );
    try {
      return await Promise.race([change(record.value, record, limit.signal), timedOut]);
    } finally {
      limit.cancel();
    }
  }

  /** Settles like `calling`, but not before the previous record has been forwarded or has failed. */
  async function inRecordOrder(calling: Promise<W>, before: Promise<unknown>): Promise<W> {
    await before;
    return await calling;
  }

  return {
    take(record: StreamRecord<V, K>) {
      // Records without a key share the empty key, so their calls also run one after the other. `retainedText` encodes a key as a string
      // that is safe to keep in a Map.
      const key = record.key === null ? "" : retainedText(keys, record.key);
      const calling = call(record, calls.get(key));
      calls.set(key, calling);
      const forget = (): void => void (calls.get(key) === calling && calls.delete(key));
      calling.then(forget, forget);
      // `later` forwards the result once the promise resolves, and makes the next commit wait for that.
      lastForwarded = later(inRecordOrder(calling, lastForwarded), (value) => forward(withValue(record, value)));
    },
  };
}
