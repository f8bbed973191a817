import type { Clock } from "@ottla/host";
import { type BatchHeader, compactedBatch, MAX_DECODED_HEADERS, murmur2, RecordCursor } from "@ottla/protocol";
import { walkRecords } from "../../partition/reading/walk-batch.ts";
import type { FoundRecord } from "../jobs/deliveries.ts";

/**
 * Selected records are sent uncompressed. Beyond this size the stored batch is sent instead, if it is smaller; members ignore the records
 * that they have not acquired.
 */
const REBUILT_BYTES_MAX = 1024 * 1024;

/**
 * A decompressed batch of the log with the position of each record, so that a member of a share group can be sent some records without the
 * others. A small compressed batch may hold millions of records, so there is no object for each.
 */
export class DecompressedBatch {
  readonly header: BatchHeader;
  readonly #clock: Clock;
  readonly #batch: Uint8Array;
  /** The decompressed bytes of all records. */
  readonly #records: Uint8Array;
  /** Where each record begins in `#records`. One more entry holds the end of the last record. */
  readonly #starts: Uint32Array;
  /** The offset of each record, from the base offset of the batch. */
  readonly #offsetDeltas: Uint32Array;
  readonly #headerCounts: Uint32Array;

  /** @param batch is not copied, so the caller must not change it afterwards
   * @param cursor before the first record of the batch
   * @throws ProtocolError CORRUPT_MESSAGE */
  static async index(clock: Clock, header: BatchHeader, batch: Uint8Array, cursor: RecordCursor): Promise<DecompressedBatch> {
    const opened = new DecompressedBatch(clock, header, batch, cursor.bytes);
    let at = 0;
    await walkRecords(clock, cursor, () => {
      opened.#starts[at] = cursor.from;
      opened.#offsetDeltas[at] = cursor.offset - header.baseOffset;
      opened.#headerCounts[at++] = cursor.headerCount;
      return false;
    });
    opened.#starts[header.recordCount] = cursor.until;
    return opened;
  }

  private constructor(clock: Clock, header: BatchHeader, batch: Uint8Array, records: Uint8Array) {
    const { recordCount } = header;
    this.header = header;
    this.#clock = clock;
    this.#batch = batch;
    this.#records = records;
    const index = new Uint32Array(3 * recordCount + 1);
    this.#offsetDeltas = index.subarray(0, recordCount);
    this.#headerCounts = index.subarray(recordCount, 2 * recordCount);
    this.#starts = index.subarray(2 * recordCount);
  }

  /** The memory that this batch uses. */
  get bytes(): number {
    return this.#batch.length + (this.#records === this.#batch ? 0 : this.#records.length) + this.#starts.buffer.byteLength;
  }

  /** Adds the records from offset `from` on to `found`, at most `max` of them. Leaves out those for other groups than `reader`.
   * @returns the first offset that was not scanned */
  async scan(from: number, max: number, found: FoundRecord[], reader: GroupInTopic): Promise<number> {
    const { header } = this;
    const first = this.#indexOf(from);
    const end = Math.min(header.recordCount, first + max);
    const cursor = new RecordCursor({ ...header, recordCount: end - first }, this.#records, this.#startOf(first), this.#startOf(end));
    await walkRecords(this.#clock, cursor, () => {
      if (cursor.isSkippedBy(reader.group, reader.topic)) return false;
      const { offset, bytes, keyFrom, keyUntil, deliverAtMs } = cursor;
      found.push({ offset, key: keyFrom < 0 ? null : murmur2(bytes.subarray(keyFrom, keyUntil)), notBeforeMs: deliverAtMs });
      return false;
    });
    return end === header.recordCount ? header.lastOffset + 1 : this.#offsetOf(end);
  }

  /**
   * Builds a batch with the records at these offsets. It stops before a record that would bring the total number of headers above
   * MAX_DECODED_HEADERS, so that the member need not decode more headers for a whole fetch than for one record.
   * @param offsets ascending
   * @param headersBefore how many headers the member gets from earlier batches; if none, the first record is selected in any case
   */
  select(offsets: readonly number[], headersBefore: number): Selection {
    const runs: Uint8Array[] = [];
    let [count, recordCount, recordBytes, headerCount] = [0, 0, 0, 0];
    // `at` is an index in the batch, and `first` the index at which the current run of adjacent records began.
    let [first, at] = [0, 0];
    const endRun = (): void => {
      if (at > first) runs.push(this.#records.subarray(this.#startOf(first), this.#startOf(at)));
    };
    for (const offset of offsets) {
      if (this.#offsetOf(at) !== offset) {
        endRun();
        first = at = this.#indexOf(offset);
      }
      if (this.#offsetOf(at) === offset) {
        const headers = this.#headerCounts[at] ?? 0;
        if (headersBefore + headerCount > 0 && headersBefore + headerCount + headers > MAX_DECODED_HEADERS) break;
        headerCount += headers;
        recordBytes += this.#startOf(at + 1) - this.#startOf(at);
        recordCount++;
        at++;
      }
      count++;
    }
    endRun();
    if (recordCount === this.header.recordCount || recordBytes > Math.max(REBUILT_BYTES_MAX, this.#batch.length))
      return { batch: this.#batch, count, expandedBytes: this.#records.length, headerCount };
    // The result looks like a batch after compaction: it keeps its range of offsets, but has only the selected records.
    const { maxTimestamp } = this.header;
    const batch = compactedBatch(this.#batch, { bytes: Buffer.concat(runs), codec: "none", count: recordCount, maxTimestamp });
    return { batch, count, expandedBytes: batch.length, headerCount };
  }

  #startOf(index: number): number {
    return this.#starts[index] ?? 0;
  }

  /** Infinity after the last record. */
  #offsetOf(index: number): number {
    return this.header.baseOffset + (this.#offsetDeltas[index] ?? Infinity);
  }

  /** The index of the first record at or after an offset. */
  #indexOf(offset: number): number {
    let [from, until] = [0, this.header.recordCount];
    while (from < until) {
      const middle = (from + until) >> 1;
      if (this.#offsetOf(middle) < offset) from = middle + 1;
      else until = middle;
    }
    return from;
  }
}

export interface GroupInTopic {
  readonly group: string;
  readonly topic: string;
}

/** Records of one batch for a member. */
export interface Selection {
  readonly batch: Uint8Array;
  /** How many of the requested offsets it covers. */
  readonly count: number;
  /** The memory that the member needs for the decompressed records. */
  readonly expandedBytes: number;
  readonly headerCount: number;
}
