import type { Codecs } from "@ottla/host";
import { type BatchHeader, compactedBatch, DELIVER_AT, murmur2, openBatch, readBatchHeader } from "@ottla/protocol";
import type { Partition } from "../partition/partition.ts";
import type { FoundRecord } from "./deliveries.ts";

/** A decompressed batch of the log with the position of each record, so that a member of a share group can be sent some records without the others. */
export class DecompressedBatch {
  readonly partition: Partition;
  readonly header: BatchHeader;
  /** The offset, key hash and delivery time of each record. */
  readonly recordInfos: readonly FoundRecord[];
  /** The leader epoch in which the batch was read. After an unclean election the same offsets may hold other records. */
  readonly #leaderEpoch: number;
  readonly #batch: Uint8Array;
  /** The decompressed bytes of all records. */
  readonly #records: Uint8Array;
  /** Where each record begins in `#records`. One more entry holds the end of the last record. */
  readonly #starts: Uint32Array;

  private constructor(partition: Partition, batch: Uint8Array, records: Uint8Array, starts: Uint32Array, found: readonly FoundRecord[]) {
    this.partition = partition;
    this.#leaderEpoch = partition.leaderEpoch;
    this.header = readBatchHeader(batch);
    this.recordInfos = found;
    this.#batch = batch;
    this.#records = records;
    this.#starts = starts;
  }

  /** @param batch is not copied, so the caller must not change it afterwards
   * @throws ProtocolError CORRUPT_MESSAGE, UNSUPPORTED_COMPRESSION_TYPE */
  static async open(partition: Partition, batch: Uint8Array, codecs: Codecs): Promise<DecompressedBatch> {
    const { recordCount } = readBatchHeader(batch);
    const cursor = await openBatch(batch, 0, codecs);
    const starts = new Uint32Array(recordCount + 1);
    const found: FoundRecord[] = [];
    while (cursor.next()) {
      const { offset, headers, bytes, keyFrom, keyUntil } = cursor;
      // `cursor.from` and `cursor.until` are the positions in `bytes` at which the current record begins and ends.
      starts[found.length] = cursor.from;
      const keyHash = keyFrom < 0 ? null : murmur2(bytes.subarray(keyFrom, keyUntil));
      found.push({ offset, key: keyHash, notBeforeMs: headers.length === 0 ? 0 : deliverAtMs(headers) });
    }
    starts[found.length] = cursor.until;
    return new DecompressedBatch(partition, batch, cursor.bytes, starts, found);
  }

  /** The memory that this batch uses. */
  get bytes(): number {
    return this.#batch.length + (this.#records === this.#batch ? 0 : this.#records.length) + this.#starts.byteLength;
  }

  /** Whether the offset lies in this batch, and the partition is still in the leader epoch in which the batch was read. */
  has(partition: Partition, offset: number): boolean {
    if (this.partition !== partition || this.#leaderEpoch !== partition.leaderEpoch) return false;
    return offset >= this.header.baseOffset && offset <= this.header.lastOffset;
  }

  /** Builds a batch with only these records.
   * @param offsets ascending */
  select(offsets: readonly number[]): Uint8Array {
    if (offsets.length === this.recordInfos.length) return this.#batch;
    const parts: Uint8Array[] = [];
    let count = 0;
    // Each round copies one run of wanted records that are adjacent in the batch. `next` is an index in `offsets`, and `at` an index in `recordInfos`.
    for (let next = 0, at = this.#indexOf(offsets[0] ?? 0); next < offsets.length; next++) {
      const offset = offsets[next] ?? 0;
      if (this.recordInfos[at]?.offset !== offset) at = this.#indexOf(offset);
      if (this.recordInfos[at]?.offset !== offset) continue; // the batch has no record with this offset
      const first = at++;
      // Extends the run while the batch's next record is also the next wanted one.
      while (next + 1 < offsets.length && this.recordInfos[at]?.offset === offsets[next + 1]) [next, at] = [next + 1, at + 1];
      parts.push(this.#records.subarray(this.#starts[first], this.#starts[at]));
      count += at - first;
    }
    // The result looks like a batch after compaction: it keeps its range of offsets, but has only the selected records.
    return compactedBatch(this.#batch, { bytes: Buffer.concat(parts), codec: "none", count, maxTimestamp: this.header.maxTimestamp });
  }

  /** The index in `recordInfos` of the first record at or after an offset. */
  #indexOf(offset: number): number {
    let [from, until] = [0, this.recordInfos.length];
    while (from < until) {
      const middle = (from + until) >> 1;
      if ((this.recordInfos[middle]?.offset ?? 0) < offset) from = middle + 1;
      else until = middle;
    }
    return from;
  }
}

/** The earliest time of delivery that the producer has set in a header; 0 if there is none. */
function deliverAtMs(headers: readonly { readonly key: string; readonly value: Uint8Array | null }[]): number {
  const value = headers.find(({ key }) => key === DELIVER_AT)?.value;
  const text = value ? Buffer.from(value).toString() : "";
  return /^\d{1,15}$/.test(text) ? Number(text) : 0;
}
