import type { Clock, Codecs } from "@ottla/host";
import {
  BATCH_HEADER_BYTES,
  type BatchHeader,
  decompress,
  decompressSync,
  provesCorruption,
  readBatchHeader,
  RecordCheck,
  RecordScanner,
  type RecordTimes,
  type SchemaIdScan,
  view,
} from "@ottla/protocol";

/** The largest batch that is checked on the event loop, as it was sent and decompressed. */
const INLINE_BATCH_BYTES = 32 << 10;
const INLINE_RECORDS_BYTES = 256 << 10;
/** The decompressed bytes that are checked on the event loop in one turn, and the least that a batch counts for. */
const INLINE_BYTES_PER_TURN = 2 << 20;
const INLINE_MIN_CHARGE_BYTES = 8 << 10;
/** The bytes of a large batch's records that are checked before other work gets a turn. */
const STEP_BYTES = 1 << 20;

/** The valid records of a batch. */
export interface CheckedRecords {
  /** Uncompressed. */
  readonly bytes: Uint8Array;
  readonly times: RecordTimes;
}

/** Decompresses produced batches and checks their records, without blocking the event loop for more than a few milliseconds. */
export class BatchChecker {
  readonly #clock: Clock;
  readonly #codecs: Codecs;
  readonly #maxBytes: number;
  #inlineBytesLeft = INLINE_BYTES_PER_TURN;

  /** @param maxBytes what a batch may expand to */
  constructor(clock: Clock, codecs: Codecs, maxBytes: number) {
    this.#maxBytes = maxBytes;
    this.#clock = clock;
    this.#codecs = codecs;
  }

  /** Checks a small batch immediately.
   * @returns null if the batch needs {@link check}
   * @throws ProtocolError CORRUPT_MESSAGE, INVALID_RECORD */
  tryCheckInline(batch: Uint8Array, header: BatchHeader, schemaIds: SchemaIdScan | null = null): CheckedRecords | null {
    if (header.codec === "none" || batch.length > INLINE_BATCH_BYTES || this.#inlineBytesLeft <= 0) return null;
    let bytes: Uint8Array | null;
    try {
      bytes = decompressSync(header.codec, view(batch, BATCH_HEADER_BYTES, batch.length), this.#codecs, INLINE_RECORDS_BYTES);
    } catch (error) {
      this.#chargeInline(INLINE_RECORDS_BYTES);
      if (provesCorruption(error)) throw error;
      return null;
    }
    if (bytes === null) return null;
    this.#chargeInline(Math.max(bytes.length, INLINE_MIN_CHARGE_BYTES));
    const check = new RecordCheck(header, bytes, 0, schemaIds);
    check.advance(INLINE_RECORDS_BYTES + 1);
    return { bytes, times: check.times };
  }

  /** Checks a batch of any size. The result may hold 64 MiB, so the caller must limit how many checks run at once.
   * @throws ProtocolError as {@link decompress} and {@link RecordCheck.advance} */
  async check(batch: Uint8Array, header: BatchHeader, schemaIds: SchemaIdScan | null = null): Promise<CheckedRecords> {
    const block = view(batch, BATCH_HEADER_BYTES, batch.length);
    const bytes = header.codec === "none" ? block : await decompress(header.codec, block, this.#codecs, this.#maxBytes);
    const check = new RecordCheck(header, bytes, 0, schemaIds);
    while (!check.advance(STEP_BYTES)) await new Promise<void>((resolve) => this.#clock.soon(resolve));
    return { bytes, times: check.times };
  }

  /** Whether the records that both batches have, counted from the first, are equal in their keys, values and headers.
   * @throws as {@link check} */
  async beginWithSameRecords(first: Uint8Array, second: Uint8Array): Promise<boolean> {
    const [one, other] = [await this.#open(first), await this.#open(second)];
    for (let pauseAt = STEP_BYTES; one.record.next() && other.record.next();) {
      if (one.record.keyLength !== other.record.keyLength || Buffer.compare(one.content(), other.content()) !== 0) return false;
      if (one.record.end < pauseAt) continue;
      pauseAt = one.record.end + STEP_BYTES;
      await new Promise<void>((resolve) => this.#clock.soon(resolve));
    }
    return true;
  }

  /** A scanner over the records of a batch. `content` gives the bytes of the current record from its key on. */
  async #open(batch: Uint8Array): Promise<{ readonly record: RecordScanner; readonly content: () => Uint8Array }> {
    const header = readBatchHeader(batch);
    const { bytes } = await this.check(batch, header);
    const record = new RecordScanner(header, bytes, 0, bytes.length);
    return { record, content: () => view(bytes, record.keyStart, record.end) };
  }

  #chargeInline(bytes: number): void {
    if (this.#inlineBytesLeft === INLINE_BYTES_PER_TURN) this.#clock.soon(() => (this.#inlineBytesLeft = INLINE_BYTES_PER_TURN));
    this.#inlineBytesLeft -= bytes;
  }
}
