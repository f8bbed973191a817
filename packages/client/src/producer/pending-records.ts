import type { ErrorName } from "@ottla/protocol";
import type { Batch, BatchWatcher } from "./batch.ts";
import type { PartitionQueue } from "./partition-queue.ts";
import { deliveryError } from "./produce-response.ts";

/** The first record of a batch, as the log has it. */
export interface BatchStart {
  readonly offset: number;
  readonly timestamp: number;
}

type OnAcknowledged = (queue: PartitionQueue, batch: BatchStart) => void;

/** Counts the bytes of records that are buffered or in flight, and passes the outcome of a batch on to its records. */
export class PendingRecords {
  readonly #onSettled: () => void;
  readonly #onAcknowledged: OnAcknowledged | null;
  #bytes = 0;

  /** @param onSettled called after a batch is settled (acknowledged or failed), which frees room in the buffer */
  constructor(onSettled: () => void, onAcknowledged: OnAcknowledged | null) {
    this.#onAcknowledged = onAcknowledged;
    this.#onSettled = onSettled;
  }

  get bytes(): number {
    return this.#bytes;
  }

  add(bytes: number): void {
    this.#bytes += bytes;
  }

  /** Reports each record of the batch as delivered.
   * @param baseOffset -1 if the broker did not return it
   * @param appendTimeMs -1 if records keep their own timestamps */
  acknowledge(queue: PartitionQueue, batch: Batch, baseOffset: number, appendTimeMs: number): void {
    queue.markAcknowledged(batch);
    const { name: topic } = queue.topic;
    const { partition } = queue;
    // The batch has three arrays with one element for each record: `deliveries` (the receiver of its outcome), `timestamps`, and
    // `indexesInCall` (its position among the records that were passed to the producer in one call).
    for (let index = 0; index < batch.deliveries.length; index++) {
      const ownTimestamp = batch.timestamps[index];
      const indexInCall = batch.indexesInCall[index];
      if (ownTimestamp === undefined || indexInCall === undefined) break;
      const offset = baseOffset < 0 ? -1 : baseOffset + index;
      const timestamp = appendTimeMs < 0 ? ownTimestamp : appendTimeMs;
      if (index === 0 && offset >= 0) this.#onAcknowledged?.(queue, { offset, timestamp });
      batch.deliveries[index]?.delivered(indexInCall, topic, partition, offset, timestamp);
    }
    this.#settle(batch);
    batch.release(); // lets its memory be reused
  }

  /** Reports each record of the batch as failed.
   * @param maybeAppended whether the last attempt may have been appended */
  fail(queue: PartitionQueue, batch: Batch, error: ErrorName, why: string, maybeAppended: boolean, cause: unknown): void {
    if (batch.settled) return;
    const isOutcomeUnknown = maybeAppended || batch.maybeAppended;
    const isCertainlyNotAppended = !isOutcomeUnknown;
    queue.removeFailed(batch, isCertainlyNotAppended);
    // In a transaction the failure causes an abort, so consumers with read_committed never get the records.
    const mayBeRead = isOutcomeUnknown && queue.producerId?.isTransactional !== true;
    const failure = deliveryError(queue, batch, error, why, mayBeRead, cause);
    for (const [at, delivery] of batch.deliveries.entries()) delivery.failed(failure, batch.indexesInCall[at] ?? 0);
    this.#settle(batch);
  }

  #settle(batch: Batch): void {
    batch.settled = true;
    // A batch in V8's old generation would keep the calls and their results alive until a full collection, which makes the heap grow.
    batch.deliveries.length = 0;
    this.#bytes -= batch.bytes;
    // A watcher waits for several batches: see `allSettled`.
    for (const watcher of batch.watchers) if (--watcher.remaining === 0) watcher.done();
    this.#onSettled();
  }
}

/** Resolves once every batch that is in the queues now is settled. */
export function allSettled(queues: Iterable<PartitionQueue>): Promise<void> {
  return new Promise((resolve) => {
    // The count starts at 1 and is decremented after the loop, so that the promise resolves at once if there is no batch.
    const watcher: BatchWatcher = { remaining: 1, done: resolve };
    for (const queue of queues) {
      for (const batch of queue.batches()) {
        batch.watchers.push(watcher);
        watcher.remaining++;
      }
    }
    if (--watcher.remaining === 0) resolve();
  });
}
