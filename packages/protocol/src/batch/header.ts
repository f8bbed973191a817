import type { CodecName } from "@ottla/runtime";
import { view } from "../bytes.ts";
import { ProtocolError } from "../errors.ts";
import { writeBatchCrc } from "./checksum.ts";
import { readInt64, dataView, writeInt64 } from "./int64.ts";
import { field, attribute, BATCH_HEADER_BYTES, codecNames, LENGTH_PREFIX_BYTES, MAGIC } from "./layout.ts";

const MAX_SEQUENCE = 2 ** 31 - 1;

/** The header of a record batch; see docs/internals/formats/record-batch.md. */
export interface BatchHeader {
  readonly baseOffset: number;
  /** The length field of the batch, which does not count the first 12 bytes. */
  readonly batchLength: number;
  /** The size of the whole batch. */
  readonly sizeBytes: number;
  readonly leaderEpoch: number;
  readonly magic: number;
  readonly crc: number;
  readonly attributes: number;
  readonly codec: CodecName | "none";
  readonly timestampType: "create" | "append";
  readonly isTransactional: boolean;
  readonly isControl: boolean;
  readonly lastOffsetDelta: number;
  readonly lastOffset: number;
  /** Kafka stores timestamps beyond 2^53 too, such as nanoseconds. They are rounded. */
  readonly baseTimestamp: number;
  /** Only set if `baseTimestamp` is rounded. The other records' timestamps count from it. */
  readonly exactBaseTimestamp?: bigint | undefined;
  readonly maxTimestamp: number;
  /** The id of an idempotent producer; -1 for a non-idempotent producer, whose epoch and sequences have no meaning. */
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  /** The sequence of the last record. Sequences wrap around to 0 after 2147483647. */
  readonly lastSequence: number;
  /** The number of records. After compaction it can be smaller than the number of offsets. */
  readonly recordCount: number;
}

/** Reads the header of the batch at `at`. Only the 61 header bytes need to be present; the CRC and the records are not checked.
 * @throws ProtocolError CORRUPT_MESSAGE when there are fewer bytes, or when a field has an impossible value */
export function readBatchHeader(bytes: Uint8Array, at = 0): BatchHeader {
  if (bytes.length - at < BATCH_HEADER_BYTES)
    throw corrupt(at, `only ${bytes.length - at} bytes are left, but the header needs ${BATCH_HEADER_BYTES}`);
  return readHeader(dataView(bytes), at);
}

/** The header of a batch; null if it cannot be read. */
export function tryReadBatchHeader(bytes: Uint8Array): BatchHeader | null {
  try {
    return readBatchHeader(bytes);
  } catch (error) {
    if (error instanceof ProtocolError) return null;
    throw error;
  }
}

/** The same as {@link readBatchHeader} when the 61 bytes are known to be present. */
export function readHeader(view: DataView, at: number): BatchHeader {
  const magic = view.getInt8(at + field.magic);
  if (magic !== MAGIC) throw corrupt(at, `format version ${magic}, expected ${MAGIC}`);
  const batchLength = view.getInt32(at + field.batchLength);
  if (batchLength < BATCH_HEADER_BYTES - LENGTH_PREFIX_BYTES)
    throw corrupt(at, `batch length ${batchLength}, expected at least ${BATCH_HEADER_BYTES - LENGTH_PREFIX_BYTES}`);
  const attributes = view.getUint16(at + field.attributes);
  const codec = codecNames[attributes & attribute.codec];
  if (codec === undefined) throw corrupt(at, `compression ${attributes & attribute.codec}, expected 0 to ${codecNames.length - 1}`);

  const baseOffset = readInt64(view, at + field.baseOffset);
  const lastOffsetDelta = view.getInt32(at + field.lastOffsetDelta);
  const recordCount = view.getInt32(at + field.recordCount);
  const baseTimestamp = readInt64(view, at + field.baseTimestamp);
  const maxTimestamp = readInt64(view, at + field.maxTimestamp);
  const producerId = readInt64(view, at + field.producerId);
  const lastOffset = baseOffset + lastOffsetDelta;
  if (baseOffset < 0 || lastOffsetDelta < 0 || !Number.isSafeInteger(lastOffset))
    throw corrupt(at, `base offset ${baseOffset} or last offset delta ${lastOffsetDelta} is out of range`);
  if (recordCount < 0) throw corrupt(at, `the record count ${recordCount} is negative`);
  if (!Number.isSafeInteger(producerId)) throw corrupt(at, `producer id ${producerId}, beyond 2^53 - 1`);

  const baseSequence = view.getInt32(at + field.baseSequence);
  return {
    baseOffset,
    batchLength,
    sizeBytes: LENGTH_PREFIX_BYTES + batchLength,
    leaderEpoch: view.getInt32(at + field.leaderEpoch),
    magic,
    crc: view.getUint32(at + field.crc),
    attributes,
    codec,
    timestampType: attributes & attribute.appendTime ? "append" : "create",
    isTransactional: (attributes & attribute.transactional) !== 0,
    isControl: (attributes & attribute.control) !== 0,
    lastOffsetDelta,
    lastOffset,
    baseTimestamp,
    exactBaseTimestamp: Number.isSafeInteger(baseTimestamp) ? undefined : view.getBigInt64(at + field.baseTimestamp),
    maxTimestamp,
    producerId,
    producerEpoch: view.getInt16(at + field.producerEpoch),
    baseSequence,
    lastSequence: baseSequence < 0 ? -1 : advanceSequence(baseSequence, lastOffsetDelta),
    recordCount,
  };
}

/** The sequence number `count` records after `sequence`, wrapping around to 0 after 2147483647. */
export function advanceSequence(sequence: number, count: number): number {
  return (sequence + count) % (MAX_SEQUENCE + 1);
}

function corrupt(at: number, what: string): ProtocolError {
  return new ProtocolError("CORRUPT_MESSAGE", `Cannot read the record batch at byte ${at}: ${what}`);
}

/** Iterates over consecutive record batches. Each one is a view into `bytes`.
 * @throws ProtocolError CORRUPT_MESSAGE when a batch is invalid or incomplete */
export function* batches(bytes: Uint8Array): Generator<{ readonly header: BatchHeader; readonly bytes: Uint8Array }, void, undefined> {
  for (let at = 0; at < bytes.length;) {
    const header = readBatchHeader(bytes, at);
    const end = at + header.sizeBytes;
    if (end > bytes.length)
      throw new ProtocolError(
        "CORRUPT_MESSAGE",
        `Cannot read the record batch at byte ${at}: its size is ${header.sizeBytes} bytes, but only ${bytes.length - at} are left`,
      );
    yield { header, bytes: view(bytes, at, end) };
    at = end;
  }
}

/** Adds up the record counts of stored batches, without checking them.
 * @param parts each has whole batches */
export function countRecords(parts: readonly Uint8Array[]): number {
  let count = 0;
  for (const part of parts) {
    const fields = dataView(part);
    for (let at = 0; at + BATCH_HEADER_BYTES <= part.length; at += LENGTH_PREFIX_BYTES + fields.getUint32(at + field.batchLength))
      count += fields.getUint32(at + field.recordCount);
  }
  return count;
}

/** The record count in the header of one batch. Unlike {@link countRecords}, it allocates nothing. */
export function recordCountOf(batch: Uint8Array): number {
  let count = 0;
  for (let at = field.recordCount; at < field.recordCount + 4; at++) count = count * 256 + (batch[at] as number);
  return count;
}

/** Sets the base offset in place. The CRC does not cover it. */
export function setBaseOffset(batch: Uint8Array, offset: number): void {
  writeInt64(dataView(batch), field.baseOffset, offset);
}

/**
 * A producer puts this in place of the leader epoch when it sends a batch again so late that the broker may have dropped its state.
 * Without that state, the leader rejects the batch, because it cannot tell whether it is a duplicate.
 */
export const LATE_RETRY_EPOCH = -2;

/** Sets the leader epoch in place. The CRC does not cover it. */
export function setLeaderEpoch(batch: Uint8Array, epoch: number): void {
  dataView(batch).setInt32(field.leaderEpoch, epoch);
}

/** Sets the append time as the timestamp of all records, for topics with message.timestamp.type=LogAppendTime, and updates the CRC. */
export function stampAppendTime(batch: Uint8Array, nowMs: number): void {
  const header = dataView(batch);
  header.setUint16(field.attributes, header.getUint16(field.attributes) | attribute.appendTime);
  writeInt64(header, field.maxTimestamp, nowMs);
  writeBatchCrc(batch);
}

/** A copy of a committed batch that needs no end marker. */
export function withoutTransaction(batch: Uint8Array): Uint8Array {
  const copy = Uint8Array.from(batch);
  const header = dataView(copy);
  header.setUint16(field.attributes, header.getUint16(field.attributes) & ~attribute.transactional);
  writeBatchCrc(copy);
  return copy;
}

/**
 * Corrects the header's max timestamp, and updates the CRC. Some producers write a wrong value, but retention and lookups by time rely on
 * this field.
 * @param latest the highest timestamp of the batch's records
 */
export function correctMaxTimestamp(batch: Uint8Array, latest: number): void {
  const header = dataView(batch);
  if (readInt64(header, field.maxTimestamp) === latest) return;
  writeInt64(header, field.maxTimestamp, latest);
  writeBatchCrc(batch);
}
