import type { Clock, Timer } from "@ottla/runtime";
import type { BatchOptions } from "../api.ts";
import type { RecordBudget } from "./delivery-tracker.ts";
import type { FetchedBatch, Partition } from "../partitions/partition.ts";

/** A consumer with a small `prefetchBytes` may still decode this much for one batch, because compressed records expand. */
const MIN_DECODED_BYTES = 32 << 20;
/**
 * How long a rebalance or a close waits until the reader has taken the incomplete batches. The remaining records are not committed, so the
 * next owner of their partition gets them.
 */
const EARLY_DELIVERY_MS = 10_000;

export interface BatchFillOptions {
  readonly batch: BatchOptions;
  readonly budget: RecordBudget;
  readonly prefetchBytes: number;
  readonly clock: Clock;
  /** The first offset in the partition's buffer that is not decoded yet. */
  readonly firstUndecoded: (partition: Partition) => number;
  /** Wakes the reader if it waits for records. */
  readonly wake: () => void;
}

/** How many records a partition's buffer had when it held `length` fetched batches and ended with `last`. */
interface Count {
  length: number;
  last: FetchedBatch | undefined;
  records: number;
}

/** A rebalance or a close that waits for incomplete batches. */
interface EarlyDelivery {
  readonly partitions: readonly Partition[];
  readonly timer: Timer;
  readonly onDone: () => void;
}

/**
 * Implements the option `batch` for one run: decides when a partition has waited long enough for more records.
 *
 * The records wait in the partition's buffer, neither decoded nor delivered. So `prefetchBytes` bounds them, no commit covers them, no
 * transaction is open meanwhile, and a pause or a seek treats them like any prefetched records.
 */
export class BatchFill {
  readonly #options: BatchFillOptions;
  /** A buffer may hold thousands of fetched batches with one record each, so each is counted only once. */
  readonly #counts = new WeakMap<Partition, Count>();
  /** The partitions whose next batch is delivered however small it is. */
  readonly #urgent = new Set<Partition>();
  readonly #earlyDeliveries = new Set<EarlyDelivery>();
  #timer: Timer | null = null;

  constructor(options: BatchFillOptions) {
    this.#options = options;
  }

  /** The most that is decoded for one batch. */
  get limits(): { readonly records: number; readonly decodedBytes: number } {
    const { batch, budget, prefetchBytes } = this.#options;
    return { records: Math.max(1, Math.min(batch.records, budget.left)), decodedBytes: Math.max(MIN_DECODED_BYTES, 2 * prefetchBytes) };
  }

  /** Whether the partition's buffer has too few records for a whole batch. */
  needsMore(partition: Partition): boolean {
    return this.#bufferedRecords(partition) < this.limits.records;
  }

  #bufferedRecords(partition: Partition): number {
    const { batches } = partition;
    const first = batches[0]?.header;
    if (first === undefined) return 0;
    let count = this.#counts.get(partition);
    // The count is still valid if the buffer has only grown.
    if (count === undefined || batches[count.length - 1] !== count.last) count = { length: 0, last: undefined, records: 0 };
    for (const { header } of batches.slice(count.length)) count.records += header.recordCount;
    count.length = batches.length;
    count.last = batches.at(-1);
    this.#counts.set(partition, count);
    const leftOfFirst = Math.min(first.recordCount, first.lastOffset + 1 - this.#options.firstUndecoded(partition));
    return count.records - first.recordCount + leftOfFirst;
  }

  /**
   * Sets `isFilling` of each partition, and wakes the reader when the first wait is over. Called whenever the reader asks for records.
   * @param isFailing whether reading is about to fail, so that no more records will come
   */
  update(all: readonly Partition[], isFailing: boolean): void {
    const { batch, budget, clock, prefetchBytes, wake } = this.#options;
    const nowMs = clock.monotonicMs();
    let wakeMs = Number.POSITIVE_INFINITY;
    let fillingBytes = 0;
    let fillingRecords = 0;
    let largest: Partition | undefined;
    for (const partition of all) {
      const dueMs = (partition.batches[0]?.receivedMs ?? Number.NEGATIVE_INFINITY) + batch.waitMs;
      partition.isFilling = nowMs < dueMs && !isFailing && this.#mayWait(partition) && this.needsMore(partition);
      if (!partition.isFilling) continue;
      wakeMs = Math.min(wakeMs, dueMs);
      fillingBytes += partition.bufferedBytes;
      fillingRecords += this.#bufferedRecords(partition);
      if (partition.bufferedBytes > (largest?.bufferedBytes ?? 0)) largest = partition;
    }
    // Waiting is pointless if the buffer is full, because nothing more is fetched, or if it has all the records that `count` allows.
    if (largest !== undefined && (fillingBytes >= prefetchBytes || fillingRecords >= budget.left)) largest.isFilling = false;
    this.#timer?.cancel();
    this.#timer = wakeMs === Number.POSITIVE_INFINITY ? null : clock.after(Math.ceil(wakeMs - nowMs), wake);
  }

  /** Called when the reader takes records of the partition. */
  onTaken(partition: Partition): void {
    this.#urgent.delete(partition);
    this.#counts.delete(partition);
  }

  /**
   * Delivers the incomplete batches of the partitions now.
   * @param onDone called once the reader has taken them and asks for more, or has ended, or after `withinMs`
   * @returns false if there are none; `onDone` is not called then
   */
  deliverEarly(chosen: readonly Partition[], onDone: () => void, withinMs = EARLY_DELIVERY_MS): boolean {
    const partitions = chosen.filter((each) => (each.isFilling || this.#urgent.has(each)) && !each.stopped && each.batches.length > 0);
    if (partitions.length === 0) return false;
    for (const partition of partitions) this.#urgent.add(partition);
    const timer = this.#options.clock.after(Math.min(withinMs, EARLY_DELIVERY_MS), () => this.#finish(delivery));
    const delivery: EarlyDelivery = { partitions, timer, onDone };
    this.#earlyDeliveries.add(delivery);
    this.#options.wake();
    return true;
  }

  /** Ends the early deliveries of which nothing is left. Called whenever the reader asks for records. */
  finishEarlyDeliveries(): void {
    const hasRest = (partition: Partition): boolean =>
      (this.#urgent.has(partition) && !partition.isDrained) || partition.undelivered !== null || partition.codecWait !== null;
    for (const delivery of this.#earlyDeliveries)
      if (delivery.partitions.every((partition) => partition.stopped || !hasRest(partition))) this.#finish(delivery);
  }

  /** Called when the run has ended. */
  end(all: readonly Partition[]): void {
    this.#timer?.cancel();
    for (const partition of all) partition.isFilling = false;
    for (const delivery of this.#earlyDeliveries) this.#finish(delivery);
  }

  #mayWait(partition: Partition): boolean {
    // Records that are decoded already are the rest of a batch, which has had its wait.
    if (partition.undelivered !== null || partition.codecWait !== null) return false;
    return !partition.stopped && !partition.isFullyFetched && partition.failure === null && !this.#urgent.has(partition);
  }

  #finish(delivery: EarlyDelivery): void {
    if (!this.#earlyDeliveries.delete(delivery)) return;
    delivery.timer.cancel();
    for (const partition of delivery.partitions) this.#urgent.delete(partition);
    delivery.onDone();
  }
}
