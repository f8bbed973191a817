import { messageOf } from "@ottla/runtime";
import { type BatchHeader, DecodeLimitError, type RecordCursor, type RecordView } from "@ottla/protocol";
import { ConsumeError } from "../../errors.ts";
import { KeyValueDecoder } from "./key-value-decoder.ts";
import type { Partition } from "../partitions/partition.ts";
import { bufferView } from "./record.ts";
import { type SharedBatchFields, UnreadRecord } from "./unread-record.ts";

/**
 * A lazily decoded batch: {@link next} creates one record at a time. Until then the records are bytes, which the garbage collector need not
 * visit. For
 * @ottla/streams and the HTTP API.
 */
export class UnreadBatch {
  /** The offset of the last record. */
  readonly offset: number;
  readonly recordCount: number;
  /** The memory that the batch takes until all of its records are read. */
  readonly sizeBytes: number;
  readonly #partition: Partition;
  readonly #header: BatchHeader;
  readonly #recordCursor: RecordCursor;
  /** The consumer's position: records before this offset are skipped. */
  readonly #from: number;
  /** The consumer's group, which skips the records that are addressed to another one. */
  readonly #group: string | null;
  /** The fields that all records of the batch share. */
  readonly #origin: SharedBatchFields;

  /** @internal */
  constructor(partition: Partition, header: BatchHeader, recordCursor: RecordCursor, group: string | null) {
    const { bytes } = recordCursor;
    this.offset = header.lastOffset;
    this.recordCount = header.recordCount;
    this.sizeBytes = bytes.length;
    this.#partition = partition;
    this.#header = header;
    this.#recordCursor = recordCursor;
    this.#from = partition.position;
    this.#group = group;
    this.#origin = {
      topic: partition.topic.name,
      partition: partition.partition,
      leaderEpoch: header.leaderEpoch,
      showsAddress: group === null,
      decoder: new KeyValueDecoder(bufferView(bytes, 0, bytes.length), header.recordCount),
    };
  }

  /** -1 unless the producer is idempotent. */
  get producerId(): number {
    return this.#header.producerId;
  }

  /** Returns the next record; null after the last one.
   * @throws ConsumeError CORRUPT_MESSAGE */
  next(): UnreadRecord | null {
    if (!this.#advance()) return null;
    const recordCursor = this.#recordCursor;
    try {
      return new UnreadRecord(this.#origin, recordCursor);
    } catch (cause) {
      throw unreadableRecordError(this.#partition, recordCursor.offset, cause);
    }
  }

  /** As {@link next}, but creates no objects for the headers.
   * @throws ConsumeError CORRUPT_MESSAGE */
  nextView(): RecordView | null {
    if (!this.#advance()) return null;
    const { topic, partition } = this.#origin;
    const { bytes, offset, timestamp, keyFrom, keyUntil, valueFrom, valueUntil } = this.#recordCursor;
    const key = keyFrom < 0 ? null : bufferView(bytes, keyFrom, keyUntil);
    const value = valueFrom < 0 ? null : bufferView(bytes, valueFrom, valueUntil);
    try {
      return { topic, partition, offset, timestamp, key, value, headers: this.#recordCursor.lazyHeaders() };
    } catch (cause) {
      throw unreadableRecordError(this.#partition, offset, cause);
    }
  }

  /** @returns false after the last record */
  #advance(): boolean {
    const recordCursor = this.#recordCursor;
    try {
      do if (!recordCursor.next()) return false;
      while (recordCursor.offset < this.#from || (this.#group !== null && recordCursor.isSkippedBy(this.#group, this.#origin.topic)));
      return true;
    } catch (cause) {
      throw corruptBatchError(this.#partition, this.#header, cause);
    }
  }
}

export function corruptBatchError(
  { topic, partition, label }: Partition,
  { baseOffset, lastOffset }: BatchHeader,
  cause: unknown,
): ConsumeError {
  const raise = cause instanceof DecodeLimitError ? "raise the option maxDecompressedBytes, or " : "";
  const why = `Cannot read ${label} at offset ${baseOffset}: ${messageOf(cause)}; ${raise}seek to offset ${lastOffset + 1} to skip the batch`;
  return new ConsumeError("CORRUPT_MESSAGE", topic.name, partition, why, cause);
}

/** The error for a record that cannot be decoded, although the rest of its batch can. */
export function unreadableRecordError({ topic, partition, label }: Partition, offset: number, cause: unknown): ConsumeError {
  const why = `Cannot read ${label} at offset ${offset}: ${messageOf(cause)}; seek to offset ${offset + 1} to skip the record`;
  return new ConsumeError("CORRUPT_MESSAGE", topic.name, partition, why, cause);
}
