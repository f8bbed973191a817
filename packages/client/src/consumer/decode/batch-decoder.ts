import type { Codecs } from "@ottla/runtime";
import { assert, openBatch, type RecordCursor, view } from "@ottla/protocol";
import type { Cursor, FetchedBatch, Partition, RawRecord } from "../partitions/partition.ts";
import { asOriginal, bufferView, headerBuffers, DeliveredRecord, withoutAddress } from "./record.ts";
import { corruptBatchError, UnreadBatch, unreadableRecordError } from "./unread-batch.ts";

/** Small batches are decoded together until there are this many records, or this many bytes after decompression. */
const MIN_RECORDS = 500;
const MIN_BYTES = 4 << 20;
/** The most fetched bytes that are decoded together, so that the large responses of a distant broker do not make a callback take longer. */
const MAX_FETCHED_BYTES = 2 << 20;
/**
 * The records and headers that are decoded at a time. Each takes over a hundred bytes of heap, and a small compressed batch may hold
 * millions.
 */
const MAX_ITEMS = 20_000;
const ITEM_BYTES = 200;

/** How much to decode for a run with the option `batch`, in place of the limits above. */
interface BatchLimits {
  readonly records: number;
  readonly decodedBytes: number;
}

/** The records that one call has decoded so far. */
interface Decoded {
  readonly maxRecords: number;
  readonly maxItems: number;
  readonly records: RawRecord[];
  /** The number of records and headers. */
  items: number;
  nextOffset: number;
}

/** A batch of which only some records were decoded. Its cursor is at the first of the others. */
interface Unfinished {
  readonly partition: Partition;
  readonly batch: FetchedBatch;
  readonly cursor: RecordCursor;
}

/** Decodes the fetched batches of one consumer, a limited number of records at a time. */
export class BatchDecoder {
  readonly #compression: Codecs;
  readonly #limits: { readonly maxOutputBytes: number };
  /** There is only one, because each may hold 64 MiB. A batch that loses this place is decompressed again. */
  #unfinished: Unfinished | null = null;
  /** The first offset that was not decoded, for each batch that is decoded in part. The partition's position may still be before it. */
  readonly #resumeOffsets = new WeakMap<FetchedBatch, number>();
  readonly #wantedBytes: number | null;
  readonly #group: string | null;

  /** @param wantedBytes if given, batches are decoded together up to this size, in place of `MIN_RECORDS`
   * @param group if given, records that are addressed to another group are skipped */
  constructor(compression: Codecs, maxDecompressedBytes: number, wantedBytes: number | null, group: string | null) {
    this.#group = group;
    this.#wantedBytes = wantedBytes;
    this.#compression = compression;
    this.#limits = { maxOutputBytes: maxDecompressedBytes };
  }

  /** The partition whose first batch is decoded only in part. */
  get unfinishedPartition(): Partition | undefined {
    return this.#unfinished?.partition;
  }

  /** The first offset in the partition's buffer that is not decoded yet. */
  firstUndecoded({ position, batches: [first] }: Partition): number {
    return Math.max(position, (first && this.#resumeOffsets.get(first)) ?? 0);
  }

  /** Decodes the next records in the partition's buffer, and removes the batches that are finished.
   * @param isLazy if true, the cursor's `records` are {@link UnreadBatch}es: one for each batch, which decodes its records on demand
   * @returns a cursor from which the consumer delivers the records, and how many bytes were taken from the buffer
   * @throws ConsumeError if the very next record cannot be decoded */
  async decodeNext(partition: Partition, isLazy: boolean, limits?: BatchLimits): Promise<{ cursor: Cursor; bytes: number }> {
    const { generation } = partition;
    const maxRecords = limits?.records ?? Number.POSITIVE_INFINITY;
    const maxItems = limits === undefined ? MAX_ITEMS : limits.decodedBytes / ITEM_BYTES;
    const decoded: Decoded = { maxRecords, maxItems, records: [], items: 0, nextOffset: partition.position };
    const batches: FetchedBatch[] = [];
    let [recordCount, bytes, expandedBytes] = [0, 0, 0];
    const wantsMore = (): boolean =>
      limits === undefined
        ? this.#wantsMore(partition, recordCount, bytes) && expandedBytes < MIN_BYTES
        : decoded.records.length < maxRecords && expandedBytes + decoded.items * ITEM_BYTES < limits.decodedBytes;
    do {
      const batch = partition.batches[0];
      if (batch === undefined) break;
      partition.begunBatch = batch;
      const resumed = this.#takeUnfinished(batch);
      const [countBefore, offsetBefore] = [decoded.records.length, decoded.nextOffset];
      let cursor: RecordCursor;
      let stop: Stop;
      try {
        cursor = resumed ?? (await openBatch(batch.bytes, 0, this.#compression, this.#limits));
        if (partition.generation !== generation) break; // a seek has discarded the buffer meanwhile
        const from = this.firstUndecoded(partition);
        stop = isLazy
          ? addUnread(partition, batch, cursor, this.#group, decoded)
          : addRecords(partition, batch, cursor, { from, isAtRecord: resumed !== null, group: this.#group }, decoded);
      } catch (cause) {
        // If this call has already removed earlier batches from the buffer, return their records. The next call then fails at this batch.
        if (bytes === 0) throw corruptBatchError(partition, batch.header, cause);
        [decoded.records.length, decoded.nextOffset] = [countBefore, offsetBefore];
        break;
      }
      expandedBytes += cursor.bytes.length;
      if (stop !== "end") {
        if (stop !== "full" && bytes === 0 && decoded.records.length === 0)
          throw unreadableRecordError(partition, cursor.offset, stop.cause);
        this.#unfinished = { partition, batch, cursor };
        this.#resumeOffsets.set(batch, cursor.offset);
        break;
      }
      partition.batches.shift();
      batches.push(batch);
      partition.begunBatch = null;
      partition.bufferedBytes -= batch.bytes.length;
      bytes += batch.bytes.length;
      recordCount += batch.header.recordCount;
      decoded.nextOffset = batch.header.lastOffset + 1;
    } while (wantsMore());
    const { records, items, nextOffset } = decoded;
    partition.decodedBytes = expandedBytes + items * ITEM_BYTES;
    const highWatermark = partition.recordsEndOffset;
    return { cursor: { partition, generation, records, index: 0, batches, nextOffset, highWatermark }, bytes };
  }

  /** Frees the partition's `undelivered` records. Their batches return to its buffer, and are decoded again in their turn.
   * @returns how many bytes that added to the buffer */
  discardDecoded({ partition, records, index, batches }: Cursor): number {
    const from = records[index]?.offset;
    assert(from !== undefined, "a cursor that waits has undelivered records");
    const returning = batches.filter(({ header }) => header.lastOffset >= from);
    if (this.#unfinished?.partition === partition) this.#unfinished = null;
    for (const batch of [...returning, ...partition.batches.slice(0, 1)]) this.#resumeOffsets.delete(batch);
    partition.batches.unshift(...returning);
    const [first] = partition.batches;
    assert(first !== undefined, "a batch that is decoded in part stays in the buffer");
    this.#resumeOffsets.set(first, from);
    partition.begunBatch = first;
    partition.undelivered = null;
    const bytes = returning.reduce((sum, batch) => sum + batch.bytes.length, 0);
    partition.bufferedBytes += bytes;
    return bytes;
  }

  #wantsMore({ batches: [next] }: Partition, recordCount: number, bytes: number): boolean {
    if (this.#wantedBytes === null) return recordCount < MIN_RECORDS && bytes + (next?.bytes.length ?? 0) <= MAX_FETCHED_BYTES;
    return next !== undefined && bytes + next.bytes.length <= this.#wantedBytes;
  }

  #takeUnfinished(batch: FetchedBatch): RecordCursor | null {
    const unfinished = this.#unfinished;
    this.#unfinished = null;
    return unfinished?.batch === batch ? unfinished.cursor : null;
  }
}

/** Why no more records of a batch were decoded: there are none, there are enough, or the next one cannot be decoded. */
type Stop = "end" | "full" | { readonly cause: unknown };

function addUnread(partition: Partition, { header }: FetchedBatch, cursor: RecordCursor, group: string | null, { records }: Decoded): Stop {
  // The whole batch is delivered in place of one record. The cast is safe: the consumer reads only `offset`, which an UnreadBatch has too.
  records.push(new UnreadBatch(partition, header, cursor, group) as unknown as RawRecord);
  return "end";
}

/**
 * Creates the records of a batch that are to be delivered: the batch may begin before the offset `from`, and extend beyond the partition's
 * end offset.
 * @param isAtRecord whether the cursor is already at the first record to decode
 */
function addRecords(
  { topic, partition, codecs, endOffset, isSentBack }: Partition,
  { header: { leaderEpoch } }: FetchedBatch,
  cursor: RecordCursor,
  { from, isAtRecord, group }: { readonly from: number; readonly isAtRecord: boolean; readonly group: string | null },
  decoded: Decoded,
): Stop {
  const { records } = decoded;
  // Without codecs, keys and values are Buffers. Codecs get a plain Uint8Array (`view`), because its `slice` makes a copy and that of a
  // Buffer does not.
  const makeView = codecs === null ? bufferView : view;
  const { bytes } = cursor;
  for (let hasRecord = isAtRecord || cursor.next(); hasRecord; hasRecord = cursor.next()) {
    const { offset, timestamp, keyFrom, keyUntil, valueFrom, valueUntil, headerCount } = cursor;
    if (offset < from || (endOffset !== null && offset >= endOffset)) continue;
    if (group !== null && cursor.isSkippedBy(group, topic.name)) continue;
    decoded.nextOffset = offset;
    decoded.items += 1 + headerCount;
    if ((decoded.items > decoded.maxItems && records.length > 0) || records.length >= decoded.maxRecords) return "full";
    let headers: RawRecord["headers"];
    try {
      headers = headerBuffers(group === null ? cursor.headers : withoutAddress(cursor.headers));
    } catch (cause) {
      return { cause };
    }
    const key = keyFrom < 0 ? null : makeView(bytes, keyFrom, keyUntil);
    const value = valueFrom < 0 ? null : makeView(bytes, valueFrom, valueUntil);
    const record = new DeliveredRecord({ topic: topic.name, partition, offset, timestamp, key, value, headers, leaderEpoch });
    records.push(isSentBack ? asOriginal(record) : record);
  }
  return "end";
}
