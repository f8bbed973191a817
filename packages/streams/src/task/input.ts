import type { ConsumerBatch, ConsumerRecord, TopicPartition } from "@ottla/client";
import { asOriginal, type UnreadBatch } from "@ottla/client/internal";
import type { WriterQueues } from "./writer-queues.ts";

/**
 * Fetching a partition pauses when this many of its records or bytes are buffered, and resumes at half of that. While a program catches up,
 * each partition takes this much memory.
 */
const MAX_BUFFERED_RECORDS = 20_000;
const MAX_BUFFERED_BYTES = 4 << 20;

/** The name of a partition, such as `orders-3`. These names also appear in the progress notes that processes exchange (see `TaskNote`). */
export function partitionName({ topic, partition }: TopicPartition): string {
  return `${topic}-${partition}`;
}

/** A fetched batch whose `next` returns its records one by one, and null at the end. */
export type BufferedBatch = Pick<UnreadBatch, "recordCount" | "sizeBytes"> & { next(): ConsumerRecord | null };

/** Makes a batch of dead letters that were sent back return them with the topic, time and headers of their originals. */
export function withOriginals(batch: ConsumerBatch<UnreadBatch>): ConsumerBatch<BufferedBatch> {
  const records = batch.records.map((unread) => ({
    recordCount: unread.recordCount,
    sizeBytes: unread.sizeBytes,
    next() {
      const copy = unread.next();
      return copy && asOriginal(copy);
    },
  }));
  return { ...batch, records };
}

/** What an input needs to yield its records in time order. */
export interface Sorting {
  readonly queues: WriterQueues;
  /** Yields the partition's records from an offset on. */
  readFrom(offset: number): AsyncIterable<readonly ConsumerRecord[]>;
  onFailed(error: unknown): void;
}

/** Buffers the fetched records of one partition until their task processes them. */
export class Input implements TopicPartition {
  /** The full name of the topic. */
  readonly topic: string;
  readonly partition: number;
  readonly #batches: BufferedBatch[] = [];
  /** The next record, from the first batch. */
  #record: ConsumerRecord | null = null;
  /** How many records of the first batch were processed. */
  #processedInBatch = 0;
  /**
   * How many records are buffered. This includes any records at the start of a batch that precede the consumer's position, which `next`
   * skips.
   */
  #bufferedRecords = 0;
  #bufferedBytes = 0;
  /** The end offset of the partition when it was assigned, or when its latest records arrived. */
  endOffset: number;
  /** The offset before which all records are processed; -1 until the consumer knows the start offset or the first record arrives. */
  position: number;
  /**
   * The offset that this process has committed; -1 before its first commit. The first commit includes idle inputs too. That makes the
   * cluster retain their offsets as long as those of active inputs.
   */
  committed = -1;
  /**
   * How many times {@link add} has added batches. A caller compares it before and after a wait, to learn whether records arrived meanwhile.
   */
  arrivalCount = 0;
  /**
   * Whether the other inputs wait while this one is empty, because records with earlier timestamps may arrive here shortly; see
   * `BacklogWait`.
   */
  isAwaited = false;
  /** If the records wait for a table, those before this offset may be processed; see `TableWaits`. */
  admittedUntil = 0;
  /** Rises whenever the topics for which the records wait make progress. */
  upstreamProgress = 0;
  /** Returns a promise if a record cannot be decoded yet. Until that resolves, the record counts as not fetched. */
  prepare: ((record: ConsumerRecord) => Promise<void> | null) | null = null;
  #isPreparing = false;
  /** null if records are processed in the order of their offsets. */
  #sorting: Sorting | null = null;
  /** A sorted input has no next record until it has fetched this far, because the earliest one may be the last. */
  #requiredUntil = 0;
  #isRefilling = false;

  constructor({ topic, partition }: TopicPartition, position: number, end: number) {
    this.topic = topic;
    this.partition = partition;
    this.position = position;
    this.endOffset = end;
  }

  /** Whether the input is empty only because its next record waits for {@link prepare}. */
  get isPreparing(): boolean {
    return this.#isPreparing;
  }

  /** A field for the metadata of the committed offset, which says what is processed after {@link position}; null unless sorted. */
  get sortingMetadata(): string | null {
    return this.#sorting?.queues.metadata ?? null;
  }

  get isEmpty(): boolean {
    return this.#record === null;
  }

  /**
   * Whether the buffer is empty but more records are expected: the input is awaited, or its partition has unfetched records. The other
   * inputs then wait, because the expected records may have earlier timestamps than theirs.
   */
  get isBehind(): boolean {
    return this.isEmpty && (this.isAwaited || this.#isPreparing || this.position < this.endOffset);
  }

  get isFull(): boolean {
    return this.#bufferedRecords >= MAX_BUFFERED_RECORDS || this.#bufferedBytes >= MAX_BUFFERED_BYTES;
  }

  /** Whether the buffer is at most half full, so that paused fetching may resume. */
  get hasRoom(): boolean {
    return this.#bufferedRecords <= MAX_BUFFERED_RECORDS / 2 && this.#bufferedBytes <= MAX_BUFFERED_BYTES / 2;
  }

  add({ records: batches, highWatermark }: { readonly records: readonly BufferedBatch[]; readonly highWatermark: number }): void {
    if (batches.length === 0) return;
    for (const batch of batches) {
      this.#batches.push(batch);
      this.#bufferedRecords += batch.recordCount;
      this.#bufferedBytes += batch.sizeBytes;
    }
    this.endOffset = Math.max(this.endOffset, highWatermark);
    this.arrivalCount++;
    if (this.#sorting !== null) this.#findEarliest(this.#sorting);
    else if (this.#record === null && !this.#isPreparing) this.#findNext();
  }

  /** Makes an input of which no record is processed yet yield its records in time order. */
  sort(sorting: Sorting): void {
    this.#sorting = sorting;
    if (this.#record !== null) sorting.queues.add(this.#record);
    this.#findEarliest(sorting);
  }

  /** Makes the task wait for the records before this offset. */
  expectUntil(offset: number): void {
    this.endOffset = Math.max(this.endOffset, offset);
    this.#requiredUntil = Math.max(this.#requiredUntil, offset);
    if (this.#sorting !== null) this.#findEarliest(this.#sorting);
  }

  /** Tells an empty input that all records before this offset have been added. */
  skipTo(offset: number): void {
    const sorting = this.#sorting;
    if (sorting === null) return void (this.position = Math.max(this.position, offset));
    sorting.queues.fetchedUntil = Math.max(sorting.queues.fetchedUntil, offset);
    this.#findEarliest(sorting);
  }

  peek(): ConsumerRecord | null {
    return this.#record;
  }

  /** Removes the record that {@link peek} returns. */
  shift(): void {
    if (this.#record === null) return;
    if (this.#sorting !== null) {
      this.#sorting.queues.remove(this.#record);
      return this.#findEarliest(this.#sorting);
    }
    this.position = this.#record.offset + 1;
    this.#processedInBatch++;
    this.#bufferedRecords--;
    this.#findNext();
  }

  #holdUntil(prepared: Promise<void> | null): void {
    if (prepared === null) return;
    const record = this.#record;
    [this.#record, this.#isPreparing] = [null, true];
    const release = (): void => void ([this.#record, this.#isPreparing] = [record, false]);
    prepared.then(release, () => {}); // the owner of `prepare` reports the error
  }

  /** Moves all fetched records to the queues, which bound their memory by themselves, and advances to the earliest record. */
  #findEarliest(sorting: Sorting): void {
    const { queues, readFrom, onFailed } = sorting;
    for (let batch = this.#batches.shift(); batch !== undefined; batch = this.#batches.shift())
      for (let record = batch.next(); record !== null; record = batch.next()) queues.add(record);
    this.#bufferedRecords = this.#bufferedBytes = 0;
    this.position = queues.position;
    this.#record = null;
    if (this.#isRefilling || queues.fetchedUntil < this.#requiredUntil) return;
    if (!queues.isStarved) return void (this.#record = queues.earliest());
    this.#isRefilling = true;
    queues.refill(readFrom).then(() => {
      this.#isRefilling = false;
      this.#findEarliest(sorting);
    }, onFailed);
  }

  /** Advances to the next record, and discards exhausted batches. */
  #findNext(): void {
    for (let [batch] = this.#batches; batch !== undefined; [batch] = this.#batches) {
      this.#record = batch.next();
      if (this.#record !== null) {
        if (this.position < 0) this.position = this.#record.offset;
        if (this.prepare !== null) this.#holdUntil(this.prepare(this.#record));
        return;
      }
      this.#batches.shift();
      // Processed records were subtracted one by one. Subtract those that `next` has skipped.
      this.#bufferedRecords -= batch.recordCount - this.#processedInBatch;
      this.#processedInBatch = 0;
      this.#bufferedBytes -= batch.sizeBytes;
    }
    this.#record = null;
  }
}
