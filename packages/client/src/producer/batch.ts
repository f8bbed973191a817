import { advanceSequence, BATCH_HEADER_BYTES, type BatchOptions, BatchWriter, decodeBatchSync, type ProtocolError } from "@ottla/protocol";
import type { ProduceError } from "../errors.ts";
import type { BatchOverrides } from "./api.ts";
import type { BatchMemory } from "./batch-memory.ts";
import type { SerializedRecord } from "./outgoing.ts";

/** Receives the outcomes of the records of one `send` or `sendAll` call, each with the record's index in the call. */
export interface DeliveryListener {
  /** Takes the fields of a `RecordMetadata` as arguments, because not every call needs the object. */
  delivered(index: number, topic: string, partition: number, offset: number, timestamp: number): void;
  failed(error: ProduceError, index: number): void;
}

/**
 * Records of one partition that are sent together. A batch is open while it accepts records, then sealed (closed to further records), then
 * sent, then settled (acknowledged or failed).
 */
export class Batch {
  readonly #writer: BatchWriter;
  /** The producer's pool of buffers. */
  readonly #memory: BatchMemory;
  /** The timestamp of each record. */
  readonly timestamps: number[] = [];
  /** For each record, the receiver of its outcome. */
  readonly deliveries: DeliveryListener[] = [];
  /** The index of each record in its call. */
  readonly indexesInCall: number[] = [];
  /** Those of its first record. */
  overrides: BatchOverrides | undefined;
  /** The size of the records before compression. */
  bytes = 0;
  /** The monotonic time from which the delivery timeout counts. */
  startedMs: number;
  /** Whether the batch has waited long enough for more records, so that it may be sent before it is full. */
  hasLingered = false;
  /** The sequence of the first record; -1 until the batch is sent, and always without idempotence. */
  sequence = -1;
  /** Orders the batches of a queue, also those without a sequence. */
  queueOrder = 0;
  /** The bytes to send; null until the batch is encoded with its present sequence. */
  encoded: Uint8Array | null = null;
  /** Whether the batch is being compressed in the background. */
  isCompressing = false;
  inFlight = false;
  /** Whether the batch has been sent with its present sequence. */
  wasSent = false;
  sentMs = 0;
  /** Numbers the attempts, so that an answer to an earlier one is ignored. */
  attempt = 0;
  /** Set when the broker has refused this batch as out of order: the earlier batch that must be settled before this one is sent again. */
  waitsFor: Batch | null = null;
  /** Whether the batch may already be in the log, because the outcome of an attempt is unknown. */
  maybeAppended = false;
  /** When the first attempt with an unknown outcome was sent. A new sequence resets it. */
  unconfirmedSinceMs = Number.POSITIVE_INFINITY;
  /** Whether the batch was split from one that may be in the log. */
  isPartOfUnconfirmed = false;
  /** Whether an earlier sequence is certainly missing in the log, so that no attempt of this batch can have been appended. */
  followsGap = false;
  lastError: ProtocolError | null = null;
  acknowledged = false;
  settled = false;
  /** Those who wait until this batch and others are settled, such as a call of `flush`. */
  readonly watchers: BatchWatcher[] = [];

  /** @param recordBytes the expected size of its records */
  constructor(startedMs: number, memory: BatchMemory, recordBytes: number) {
    this.startedMs = startedMs;
    this.#memory = memory;
    this.#writer = new BatchWriter(recordBytes, memory);
  }

  get recordCount(): number {
    return this.timestamps.length;
  }

  /** Whether the record can be added without exceeding `maxBytes`, and its timestamp is close enough to those of the other records. */
  canAdd(outgoing: SerializedRecord, maxBytes: number): boolean {
    return this.bytes + outgoing.bytes <= maxBytes && this.#writer.acceptsTimestamp(outgoing.timestamp);
  }

  add(outgoing: SerializedRecord, delivery: DeliveryListener, index: number, startedMs: number): void {
    this.#writer.append(outgoing);
    this.timestamps.push(outgoing.timestamp);
    this.deliveries.push(delivery);
    this.indexesInCall.push(index);
    this.bytes = this.#writer.sizeBytes - BATCH_HEADER_BYTES;
    this.startedMs = Math.min(this.startedMs, startedMs);
  }

  /** Returns the batch without compression. */
  encode(options: BatchOptions): Uint8Array {
    return this.#writer.finish(options);
  }

  /**
   * Called when the batch is acknowledged. Returns its buffer to the pool, but only if the first attempt succeeded: after a retry, the
   * connection of an earlier attempt may still be sending from that buffer.
   */
  release(): void {
    this.encoded = null;
    if (this.attempt === 1) this.#writer.release();
  }

  /** Prepares the batch to be encoded with another producer id. */
  resetSequence(): void {
    this.sequence = -1;
    this.encoded = null;
    this.inFlight = false;
    this.wasSent = false;
    this.unconfirmedSinceMs = Number.POSITIVE_INFINITY;
    this.waitsFor = null;
    this.followsGap = false;
    this.attempt++;
  }

  /** Splits a batch that is too large for the topic or the link into two halves. Each record keeps its sequence number. */
  split(): [Batch, Batch] {
    const half = this.recordCount >> 1;
    const records = decodeBatchSync(this.encode({}));
    const parts: [Batch, Batch] = [this.#part(records, 0, half), this.#part(records, half, this.recordCount)];
    parts[1].bytes = this.bytes - parts[0].bytes; // the halves must add up to what the producer has counted as buffered for this batch
    for (const watcher of this.watchers) {
      watcher.remaining++; // the watcher now waits for two batches in place of this one
      for (const part of parts) part.watchers.push(watcher);
    }
    return parts;
  }

  #part(records: ReturnType<typeof decodeBatchSync>, from: number, until: number): Batch {
    const part = new Batch(this.startedMs, this.#memory, Math.ceil(this.bytes / 2));
    for (const record of records.slice(from, until)) part.#writer.append(record);
    // One by one, because `push(...items)` accepts only about a hundred thousand arguments.
    for (const timestamp of this.timestamps.slice(from, until)) part.timestamps.push(timestamp);
    for (const delivery of this.deliveries.slice(from, until)) part.deliveries.push(delivery);
    for (const index of this.indexesInCall.slice(from, until)) part.indexesInCall.push(index);
    part.bytes = Math.min(this.bytes, part.#writer.sizeBytes - BATCH_HEADER_BYTES);
    part.overrides = this.overrides;
    part.hasLingered = true;
    part.sequence = this.sequence === -1 ? -1 : advanceSequence(this.sequence, from);
    part.maybeAppended = this.maybeAppended;
    part.unconfirmedSinceMs = this.unconfirmedSinceMs;
    part.isPartOfUnconfirmed = this.maybeAppended;
    part.wasSent = this.maybeAppended; // so that it keeps its sequence
    part.lastError = this.lastError;
    return part;
  }
}

/** Calls `done` once all batches that it was added to are settled. */
export interface BatchWatcher {
  /** How many of those batches are not settled yet. */
  remaining: number;
  readonly done: () => void;
}
