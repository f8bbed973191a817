import { abortable } from "@ottla/runtime";
import { RecordDecodeError } from "../../errors.ts";
import { transactionClock } from "../../producer/transactions/transaction-clock.ts";
import type { ConsumerBatch, ReceivedRecord } from "../../records.ts";
import type { BadRecords } from "./bad-records.ts";
import { decodeRecord, decodeRecords } from "../decode/decode.ts";
import type { Cursor, Partition, RawRecord } from "../partitions/partition.ts";
import type { PartitionSource } from "../partitions/partition-source.ts";

type AnyRecord = ReceivedRecord<unknown, unknown>;

/** A reader that gets this many deliveries into a turn is fast, and reading the clock for each would slow it down. */
const TURN_CHECK_STRIDE = 32;

/** No further batch joins those in progress once they take this much memory. That also bounds a transaction of large records. */
const MAX_SHARED_BYTES = 2 << 20;

/** How many records may still be delivered, to all readers of a consumer together. */
export interface RecordBudget {
  left: number;
}

/** The last record or batch that was delivered, and that the reader is still processing. */
interface UnfinishedDelivery {
  /** Decoded records of one partition. Those before `cursor.index` have been delivered. */
  readonly cursor: Cursor;
  /** The cursor's index before this delivery. */
  readonly fromIndex: number;
  /** The partition's position before this delivery. */
  readonly fromOffset: number;
  /** The partition is processed up to this offset once the reader has finished. */
  readonly nextOffset: number;
}

interface BadRecord {
  readonly cursor: Cursor;
  readonly record: RawRecord;
  readonly error: RecordDecodeError;
}

/**
 * Delivers records to the reader (the application's `for await` loop or `run` callback) and tracks which are processed: a record or batch
 * counts as processed when the reader requests the next one. Only a reader with transactions has several batches in progress, see
 * {@link DeliveryTracker.addBatch}.
 */
export class DeliveryTracker {
  readonly #source: PartitionSource;
  readonly #budget: RecordBudget;
  /**
   * The decoded records being delivered. They are obsolete once the `generation` of their partition has risen, by a seek or by its removal.
   */
  #cursor: Cursor | null = null;
  #unfinished: UnfinishedDelivery | null = null;
  /** The batches in progress before `#unfinished`. Each is of another partition, and has all the remaining records of its cursor. */
  readonly #earlier: UnfinishedDelivery[] = [];
  /** The partition whose record or batch the reader is processing. */
  #processing: Partition | null = null;
  readonly #badRecords: Pick<BadRecords, "handle"> | null;
  readonly #closing: AbortSignal;
  /** The next record, if it cannot be decoded and `#badRecords` has to handle it before the reader gets another one. */
  #bad: BadRecord | null = null;
  /** Set after a batch has ended early. A callback that does so again and again without any I/O would block the event loop. */
  #mustYield = false;
  #deliveriesInTurn = 0;

  constructor(source: PartitionSource, budget: RecordBudget, badRecords: Pick<BadRecords, "handle"> | null, closing: AbortSignal) {
    this.#badRecords = badRecords;
    this.#closing = closing;
    this.#source = source;
    this.#budget = budget;
  }

  /** The partition of the record or batch in progress, if the group gave it to another consumer meanwhile. */
  get lostPartition(): Partition | null {
    const partition = this.#processing;
    // Both conditions are needed. A revoked partition still belongs to this consumer until it is removed, which raises its generation.
    // A new generation without a revocation may be just a seek.
    return partition !== null && partition.revokedSignal.aborted && this.#unfinished?.cursor.generation !== partition.generation
      ? partition
      : null;
  }

  /** The cursor of the record or batch in progress. */
  get inProgress(): Readonly<Cursor> {
    if (this.#unfinished === null) throw new Error("Invariant broken: nothing is in progress");
    return this.#unfinished.cursor;
  }

  /** Keeps only the first `count` records of the batch in progress. The others are delivered again. */
  truncateBatch(count: number): void {
    const { cursor, fromIndex, fromOffset } = this.#unfinished ?? {};
    if (cursor === undefined || fromIndex === undefined || fromOffset === undefined) return;
    const last = cursor.records[fromIndex + count - 1];
    if (last === undefined || fromIndex + count === cursor.index) return;
    this.#budget.left += cursor.index - fromIndex - count;
    cursor.index = fromIndex + count;
    cursor.partition.apply({ kind: "redeliver", offset: last.offset + 1 });
    this.#unfinished = { cursor, fromIndex, fromOffset, nextOffset: last.offset + 1 };
  }

  /**
   * Delivers a batch of another partition, if one is ready, for the transaction of the batches in progress. {@link markProcessed} and
   * {@link undo} apply to all of them. A partition that has decoded records left keeps its turn, so no batch follows its batch.
   */
  async addBatch(maxRecords: number, accepts?: (partition: Partition) => boolean): Promise<ConsumerBatch<AnyRecord> | undefined> {
    const { partition, generation, index, records } = this.inProgress;
    if (partition.isSuspect || partition.generation !== generation) return undefined;
    if (index < records.length || partition.openBatch.redeliverFrom !== null) return undefined;
    const bytes = this.#earlier.reduce((sum, { cursor }) => sum + cursor.partition.decodedBytes, partition.decodedBytes);
    if (bytes >= MAX_SHARED_BYTES) return undefined;
    return await this.#readyBatch(maxRecords, (each) => !each.isSuspect && !each.processing.isActive && accepts?.(each) !== false);
  }

  /** Returns a batch of this partition, out of turn, if it has one ready. Nothing may be in progress. */
  batchOf(partition: Partition, maxRecords: number): Promise<ConsumerBatch<AnyRecord> | undefined> {
    this.release();
    return this.#readyBatch(maxRecords, (each) => each === partition);
  }

  async #readyBatch(maxRecords: number, accepts: (partition: Partition) => boolean): Promise<ConsumerBatch<AnyRecord> | undefined> {
    const { partitions } = this.#source;
    const cursor = this.#budget.left > 0 ? await partitions.nextReady(accepts) : null;
    if (cursor === null) return undefined;
    const previous = this.#unfinished;
    let batch: ConsumerBatch<AnyRecord> | undefined;
    try {
      if (isDeliverable(cursor)) batch = this.#deliverBatch(cursor, maxRecords);
    } catch {
      // The first record cannot be decoded. `nextBatch` meets it next, when no other batch is in progress.
    }
    if (batch === undefined) partitions.giveBackFirst([cursor]);
    else {
      if (previous !== null) this.#earlier.push(previous);
      this.#cursor = cursor;
    }
    return batch;
  }

  /** Keeps only the first `count` batches in progress, because the reader has not got the others. Those are delivered next. */
  keepBatches(count: number): void {
    this.#takeBackBatches(count, "redeliver");
  }

  #takeBackBatches(keptCount: number, kind: "redeliver" | "failed"): void {
    const [kept, ...others] = this.#earlier.splice(keptCount - 1);
    if (kept === undefined || this.#unfinished === null) return;
    others.push(this.#unfinished);
    for (const each of others) {
      this.#takeBack(each, kind);
      endProcessing(each.cursor.partition);
    }
    this.#source.partitions.giveBackFirst(others.map(({ cursor }) => cursor));
    this.#unfinished = kept;
    this.#cursor = kept.cursor;
    this.#processing = kept.cursor.partition;
  }

  #takeBack({ cursor, fromIndex, fromOffset }: UnfinishedDelivery, kind: "redeliver" | "failed"): void {
    const { partition } = cursor;
    const isCurrent = cursor.generation === partition.generation;
    if (isCurrent || kind === "redeliver") this.#budget.left += cursor.index - fromIndex;
    if (kind === "failed") partition.isSuspect = true;
    if (!isCurrent) return;
    cursor.index = fromIndex;
    partition.apply({ kind, offset: fromOffset });
  }

  /** Marks the last record, or the batches in progress, as processed. */
  markProcessed(): void {
    if (this.#unfinished === null) return;
    if (this.#earlier.length > 0) this.#markEarlierProcessed();
    const { cursor } = this.#unfinished;
    const { partition } = cursor;
    const { redeliverFrom } = partition.openBatch;
    const nextOffset = redeliverFrom ?? this.#unfinished.nextOffset;
    if (redeliverFrom !== null) {
      const index = cursor.records.findIndex(({ offset }) => offset >= redeliverFrom);
      this.#budget.left += cursor.index - index;
      cursor.index = index;
    }
    if (cursor.generation === partition.generation) partition.onProcessed(nextOffset);
    partition.isSuspect = false;
    this.#unfinished = null;
    this.#stopProcessing();
    if (redeliverFrom === null) return this.#endTurnIfDue();
    // The other partitions go first.
    this.#mustYield = true;
    this.release();
  }

  #markEarlierProcessed(): void {
    for (const { cursor, nextOffset } of this.#earlier.splice(0)) {
      if (cursor.generation === cursor.partition.generation) cursor.partition.onProcessed(nextOffset);
      endProcessing(cursor.partition);
    }
  }

  #endTurnIfDue(): void {
    const count = ++this.#deliveriesInTurn;
    if (count > TURN_CHECK_STRIDE && count % TURN_CHECK_STRIDE !== 0) return;
    const cursor = this.#currentCursor();
    if (cursor === undefined || !this.#source.partitions.tryEndTurn()) return;
    cursor.partition.isInterrupted = true;
    this.release();
  }

  /** Undoes the deliveries in progress, because the reader failed: the record or the batches will be delivered again, in the same order. */
  undo(): void {
    this.#takeBackBatches(1, "failed");
    if (this.#unfinished === null) return;
    this.#takeBack(this.#unfinished, "failed");
    this.#unfinished = null;
    this.#stopProcessing();
  }

  /** Returns the next record if one is available without waiting.
   * @throws RecordDecodeError; the record stays the next one */
  nextRecord(): AnyRecord | undefined {
    const cursor = this.#currentCursor();
    const raw = cursor?.records[cursor.index];
    if (cursor === undefined || raw === undefined) return undefined;
    try {
      const record = cursor.partition.codecs === null ? raw : decodeRecord(cursor.partition, raw);
      this.#delivered(cursor, cursor.index + 1);
      return record;
    } catch (error) {
      this.#noteBadRecord(cursor, error);
      return undefined;
    }
  }

  /** Returns all records of one partition that are available without waiting.
   * @throws RecordDecodeError when the first of them cannot be read */
  nextBatch(maxRecordsOf?: (partition: Partition) => number): ConsumerBatch<AnyRecord> | undefined {
    const cursor = this.#currentCursor();
    if (cursor === undefined) return undefined;
    try {
      return this.#deliverBatch(cursor, maxRecordsOf?.(cursor.partition) ?? Infinity);
    } catch (error) {
      this.#noteBadRecord(cursor, error);
      return undefined;
    }
  }

  #deliverBatch(cursor: Cursor, maxRecords: number): ConsumerBatch<AnyRecord> {
    const { partition, index, highWatermark } = cursor;
    const left = Math.min(this.#budget.left, maxRecords);
    const raw = cursor.records.slice(index, left < cursor.records.length - index ? index + left : undefined);
    const records = partition.codecs === null ? raw : decodeRecords(partition, raw);
    this.#delivered(cursor, index + records.length);
    const [firstOffset, lastOffset] = [raw[0]?.offset ?? 0, raw[records.length - 1]?.offset ?? -1];
    partition.openBatch.begin({ generation: cursor.generation, firstOffset, lastOffset });
    return { topic: partition.shown.topic, partition: partition.shown.partition, records, highWatermark };
  }

  /** Waits for records.
   * @returns false at the end, or when the signal has aborted
   * @throws ConsumeError */
  async waitForRecords(signal?: AbortSignal): Promise<boolean> {
    if (this.#budget.left <= 0) return false;
    if (this.hasBadRecord) {
      const isHandled = await this.handleBadRecord(signal);
      this.markProcessed();
      return isHandled && !this.#isEnded(signal);
    }
    if (this.#mustYield) {
      this.#mustYield = false;
      await this.#source.partitions.waitForWake(1);
    }
    this.#cursor = await this.#source.next(signal);
    this.#deliveriesInTurn = 0;
    return this.#cursor !== null;
  }

  #noteBadRecord(cursor: Cursor, error: unknown): void {
    const record = cursor.records[cursor.index];
    if (this.#badRecords === null || !(error instanceof RecordDecodeError) || record === undefined) throw error;
    this.#bad = { cursor, record, error };
  }

  /** Whether the last call for a record or batch returned nothing because the next record cannot be decoded. */
  get hasBadRecord(): boolean {
    return this.#bad !== null;
  }

  /** Applies `onDecodeError` to that record. It is in progress from now on, so that a rebalance waits for its dead letter.
   * @returns false if the signal has aborted first; the record then stays the next one, as after an error
   * @throws RecordDecodeError; ConsumeError */
  async handleBadRecord(signal: AbortSignal | undefined): Promise<boolean> {
    if (this.#bad === null || this.#badRecords === null) throw new Error("Invariant broken: there is no bad record");
    const { cursor, record, error } = this.#bad;
    this.#bad = null;
    this.#delivered(cursor, cursor.index + 1);
    try {
      await abortable(abortable(this.#badRecords.handle(record, error), this.#closing), signal);
      return true;
    } catch (failure) {
      this.undo();
      if (this.#isEnded(signal)) return false;
      throw failure;
    }
  }

  #isEnded(signal: AbortSignal | undefined): boolean {
    return this.#closing.aborted || signal?.aborted === true;
  }

  /** Called when the reader stops: records that were not delivered are kept for the next reader. */
  release(): void {
    // A loop that is left after `redeliver` continues there.
    if ((this.#processing?.openBatch.redeliverFrom ?? null) !== null) this.markProcessed();
    if (this.#cursor !== null) this.#source.partitions.giveBack(this.#cursor);
    this.#cursor = null;
    this.#bad = null;
    this.#stopProcessing();
  }

  #currentCursor(): Cursor | undefined {
    const cursor = this.#cursor;
    if (cursor === null || this.#budget.left <= 0) return undefined;
    if (isDeliverable(cursor)) return cursor;
    this.release();
    return undefined;
  }

  /** Notes that the cursor's records before `index` are handed to the reader, and moves the partition's position past them. */
  #delivered(cursor: Cursor, index: number): void {
    const { partition, records } = cursor;
    const last = records[index - 1];
    // After the cursor's last record, move to `cursor.nextOffset`. That also skips trailing offsets without a record (compaction,
    // transaction markers).
    const nextOffset = index === records.length || last === undefined ? cursor.nextOffset : last.offset + 1;
    this.#unfinished = { cursor, fromIndex: cursor.index, fromOffset: partition.position, nextOffset };
    this.#budget.left -= index - cursor.index;
    this.#processing = partition;
    partition.processing.began();
    cursor.index = index;
    partition.onDelivered(last?.offset ?? -1, nextOffset);
  }

  #stopProcessing(): void {
    const partition = this.#processing;
    this.#processing = null;
    if (partition !== null) endProcessing(partition);
  }
}

function isDeliverable({ partition, generation, index, records }: Cursor): boolean {
  return generation === partition.generation && !partition.stopped && index < records.length;
}

function endProcessing(partition: Partition): void {
  partition.lastFinishedAt = transactionClock.now;
  partition.openBatch.end();
  partition.processing.ended();
}
