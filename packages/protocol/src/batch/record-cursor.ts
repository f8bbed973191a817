import type { BatchHeader } from "./header.ts";
import { MIN_RECORD_BYTES } from "./layout.ts";
import { isForAnotherGroup } from "./only-for.ts";
import { RecordReader } from "./record-reader.ts";
import type { Header } from "./record.ts";
import { DecodeLimitError } from "./unreadable.ts";

/** The most headers that are decoded for one record, unless its batch is large enough to hold more without compression. It is far above
 * `limits.recordHeaders`, because a log may hold batches that no broker has checked. */
export const MAX_DECODED_HEADERS = 100_000;
const MIN_HEADER_BYTES = 2;

/**
 * A cursor over the records of a batch: `next` moves it, and its fields say where the key and value of the current record are in `bytes`,
 * so that nothing is copied. Compaction uses `RecordScanner` instead, which does not check headers.
 */
export class RecordCursor {
  /** The batch, or its decompressed records. */
  readonly bytes: Uint8Array;
  offset = -1;
  /** Where the whole record begins and ends in `bytes`. */
  from = 0;
  until = 0;
  /** The producer's timestamp, or the broker's append time if the topic has message.timestamp.type=LogAppendTime. */
  timestamp = -1;
  /** Where the key begins in `bytes`; -1 if it is null. */
  keyFrom = -1;
  keyUntil = -1;
  /** Where the value begins in `bytes`; -1 if it is null. */
  valueFrom = -1;
  valueUntil = -1;
  headerCount = 0;
  readonly #header: BatchHeader;
  readonly #reader: RecordReader;
  #headersFrom = 0;
  #count = 0;
  #minOffsetDelta = 0;

  /** @throws ProtocolError CORRUPT_MESSAGE when the header's record count cannot fit into the bytes */
  constructor(header: BatchHeader, bytes: Uint8Array, from: number, until: number) {
    this.#header = header;
    this.bytes = bytes;
    this.#reader = new RecordReader(bytes, from, until, `the batch at offset ${header.baseOffset}`);
    if (header.recordCount * MIN_RECORD_BYTES > until - from)
      throw this.#reader.corrupt(`the header declares ${header.recordCount} records, which do not fit into ${until - from} bytes`);
  }

  /** The time at which share groups may deliver the current record; 0 for immediately. */
  get deliverAtMs(): number {
    return this.#reader.deliverAtMs;
  }

  /** Whether the current record is addressed to another group than this one, which then skips it. */
  isSkippedBy(group: string, topic: string): boolean {
    return this.headerCount > 0 && isForAnotherGroup(this.#reader.onlyFor, topic, group);
  }

  /** Decodes the headers of the current record. The cursor can move on even if this throws.
   * @throws DecodeLimitError when there are too many */
  get headers(): readonly Header[] {
    this.#checkHeaderCount();
    return this.#reader.headersAt(this.#headersFrom, this.headerCount);
  }

  /** As {@link headers}, but each header is decoded only when an iteration reaches it. The result stays valid when the cursor moves on.
   * @throws DecodeLimitError when there are too many */
  lazyHeaders(): Iterable<Header> {
    if (this.headerCount === 0) return this.headers;
    this.#checkHeaderCount();
    const { bytes, until, headerCount } = this;
    const from = this.#headersFrom;
    return { [Symbol.iterator]: () => readHeaders(new RecordReader(bytes, from, until, "a batch"), headerCount) };
  }

  #checkHeaderCount(): void {
    const { headerCount } = this;
    if (headerCount > MAX_DECODED_HEADERS && headerCount * MIN_HEADER_BYTES > this.#header.sizeBytes)
      throw new DecodeLimitError(
        `Cannot decode the record at offset ${this.offset}: it has ${headerCount} headers, and the limit is ${MAX_DECODED_HEADERS}`,
      );
  }

  /** Moves to the next record; the first call moves to the first record.
   * @returns false after the last one
   * @throws ProtocolError CORRUPT_MESSAGE */
  next(): boolean {
    const reader = this.#reader;
    const { recordCount, baseOffset, baseTimestamp, exactBaseTimestamp, lastOffsetDelta, timestampType, maxTimestamp } = this.#header;
    if (this.#count === recordCount) {
      reader.finish();
      return false;
    }
    const number = this.#count++;
    this.from = reader.at;
    reader.enter();
    const timestamp =
      exactBaseTimestamp === undefined && !reader.isAtHugeVarint
        ? baseTimestamp + reader.varint()
        : Number((exactBaseTimestamp ?? BigInt(baseTimestamp)) + reader.bigVarint());
    const offsetDelta = reader.varint();
    if (offsetDelta < this.#minOffsetDelta || offsetDelta > lastOffsetDelta)
      throw reader.corrupt(`record ${number} has offset delta ${offsetDelta}, expected ${this.#minOffsetDelta} to ${lastOffsetDelta}`);
    this.#minOffsetDelta = offsetDelta + 1;
    const keyLength = reader.skipNullableBytes();
    this.keyUntil = reader.at;
    this.keyFrom = keyLength < 0 ? -1 : reader.at - keyLength;
    const valueLength = reader.skipNullableBytes();
    this.valueUntil = reader.at;
    this.valueFrom = valueLength < 0 ? -1 : reader.at - valueLength;
    this.headerCount = reader.headerCount();
    this.#headersFrom = reader.at;
    reader.skipHeaders(this.headerCount);
    reader.leave();
    this.until = reader.at;
    this.offset = baseOffset + offsetDelta;
    this.timestamp = timestampType === "append" ? maxTimestamp : timestamp;
    return true;
  }
}

function* readHeaders(reader: RecordReader, count: number): Generator<Header> {
  for (let left = count; left > 0; left--) yield reader.header();
}
