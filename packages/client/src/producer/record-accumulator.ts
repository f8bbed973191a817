import { BATCH_HEADER_BYTES } from "@ottla/protocol";
import type { Clock } from "@ottla/runtime";
import { Batch } from "./batch.ts";
import { BatchMemory } from "./batch-memory.ts";
import type { PartitionQueue } from "./partition-queue.ts";
import type { PendingRecords } from "./pending-records.ts";
import { LingerTimer } from "./linger.ts";
import type { SerializedRecord } from "./outgoing.ts";
import { maxBatchBytesIn } from "./request-size.ts";
import type { SendCall } from "./send-call.ts";
import type { ProducerSettings } from "./settings.ts";

/** The memory for batches, shared by all producers of the process. */
const memory = new BatchMemory();
/** A new batch starts with as much memory as the previous batch needed, but no more than this: there may be thousands of partitions. */
const MAX_EXPECTED_BYTES = 32 << 10;

export interface RecordAccumulatorOptions {
  readonly clock: Clock;
  readonly settings: ProducerSettings;
  readonly pendingRecords: PendingRecords;
  /** The size of the largest request that the brokers accept. */
  readonly maxRequestBytes: () => number;
  /** Called when a batch of the queue is full or has lingered long enough. */
  readonly onBatchReady: (queue: PartitionQueue) => void;
}

/** Adds records to the open batches of their partitions, within `maxBufferedBytes`. */
export class RecordAccumulator {
  readonly #pendingRecords: PendingRecords;
  readonly #linger: LingerTimer;
  readonly #ready: (queue: PartitionQueue) => void;
  readonly #batchBytes: number;
  readonly #maxBufferedBytes: number;
  readonly #maxRequestBytes: () => number;

  constructor({ clock, settings, pendingRecords, maxRequestBytes, onBatchReady }: RecordAccumulatorOptions) {
    this.#pendingRecords = pendingRecords;
    this.#ready = onBatchReady;
    this.#linger = new LingerTimer(clock, settings.lingerMs, onBatchReady);
    this.#batchBytes = settings.batchBytes;
    this.#maxBufferedBytes = settings.maxBufferedBytes;
    this.#maxRequestBytes = maxRequestBytes;
  }

  get bufferedBytes(): number {
    return this.#pendingRecords.bytes;
  }

  /** Whether the buffer has room. An empty buffer accepts a record of any size. */
  hasRoom(bytes: number): boolean {
    return this.bufferedBytes === 0 || this.bufferedBytes + bytes <= this.#maxBufferedBytes;
  }

  /** Adds the next record of a `send` or `sendAll` call. A full batch is sealed: it accepts no more records and is ready to be sent.
   * @param outgoing the record; `call.nextIndex` is its index among the records of the call */
  append(queue: PartitionQueue, outgoing: SerializedRecord, call: SendCall): void {
    const maxBytes =
      Math.min(this.#batchBytes, queue.topic.maxBatchBytes, queue.maxBatchBytes, maxBatchBytesIn(this.#maxRequestBytes())) -
      BATCH_HEADER_BYTES;
    const open = queue.openBatch;
    if (open !== null && (!open.canAdd(outgoing, maxBytes) || open.overrides?.compression !== call.overrides?.compression))
      this.#seal(queue);
    const batch =
      queue.openBatch ?? new Batch(call.startedMs, memory, Math.max(outgoing.bytes, Math.min(queue.lastBatchBytes, MAX_EXPECTED_BYTES)));
    const before = batch.bytes;
    batch.add(outgoing, call, call.nextIndex, call.startedMs);
    this.#pendingRecords.add(batch.bytes - before);
    if (queue.openBatch === null) {
      batch.overrides = call.overrides;
      queue.openBatch = batch;
      this.#linger.add(queue, batch);
    }
    if (batch.bytes >= maxBytes) this.#seal(queue);
  }

  /** While `on`, open and new batches are sent without lingering. */
  setFlushing(on: boolean): void {
    this.#linger.setFlushing(on);
  }

  onRequestSent(): void {
    this.#linger.onRequestSent();
  }

  onRequestEnded(): void {
    this.#linger.onRequestEnded();
  }

  close(): void {
    this.#linger.close();
  }

  #seal(queue: PartitionQueue): void {
    queue.seal();
    this.#ready(queue);
  }
}
