import { ProtocolError } from "../errors.ts";
import type { ErrorName } from "../error-table.ts";
import { crcMatches } from "./checksum.ts";
import { readHeader, type BatchHeader } from "./header.ts";
import { dataView } from "./int64.ts";
import { field, attribute, BATCH_HEADER_BYTES, codecNames, LENGTH_PREFIX_BYTES, MAGIC, MIN_RECORD_BYTES } from "./layout.ts";
import { recordTimes, type RecordTimes } from "./record-times.ts";

export interface ValidBatch {
  /** The header as the producer sent it. Its largest timestamp may be wrong; use `times.latest`. */
  readonly header: BatchHeader;
  /** A summary of the timestamps of the batch's records. */
  readonly times: RecordTimes;
}

/**
 * Validates a produced batch, except for rules that depend on other settings of the topic (timestamps, keys). Compressed records are not
 * read.
 * @param checked the result of an earlier check of its records, which is then not repeated
 * @throws ProtocolError MESSAGE_TOO_LARGE, CORRUPT_MESSAGE, INVALID_RECORD, INVALID_TIMESTAMP, UNSUPPORTED_COMPRESSION_TYPE. All have
 * `notAppended` set, which says that the batch is certainly not in the log
 */
export function validateBatch(bytes: Uint8Array, limits: { readonly maxBytes: number }, checked: RecordTimes | null = null): ValidBatch {
  const view = dataView(bytes);
  checkFrame(bytes, view, limits.maxBytes);
  if (!crcMatches(bytes, view, 0))
    throw refusal("CORRUPT_MESSAGE", "its CRC-32C does not match its bytes: it was corrupted in transit; send it again");
  checkCodec(view);
  const header = asInvalidRecord(() => readHeader(view, 0));
  if (!Number.isSafeInteger(header.baseTimestamp) || !Number.isSafeInteger(header.maxTimestamp))
    throw refusal("INVALID_RECORD", `it has the timestamps ${header.baseTimestamp} and ${header.maxTimestamp}, beyond 2^53 - 1`);
  checkNumbering(header);
  checkAttributes(header);
  checkProducer(header);
  return { header, times: checked ?? asInvalidRecord(() => recordTimes(bytes, header)) };
}

function checkFrame(bytes: Uint8Array, view: DataView, maxBytes: number): void {
  if (bytes.length === 0) throw refusal("INVALID_RECORD", "the request contains no batch; send exactly one for each partition");
  if (bytes.length > maxBytes)
    throw refusal(
      "MESSAGE_TOO_LARGE",
      `it has ${bytes.length} bytes and the topic accepts at most ${maxBytes}; send smaller batches or raise max.message.bytes of the topic`,
    );
  // The version is checked before the size, because a short message set of an older format is smaller than the header of version 2. The
  // position of the version byte is the same in all formats.
  const magic = bytes.length > field.magic ? view.getInt8(field.magic) : MAGIC;
  if (magic !== MAGIC)
    throw refusal("INVALID_RECORD", `it has format version ${magic} and only ${MAGIC} is accepted; use a client of Kafka 0.11 or later`);
  if (bytes.length < BATCH_HEADER_BYTES)
    throw refusal("CORRUPT_MESSAGE", `only ${bytes.length} bytes were received, but the header needs ${BATCH_HEADER_BYTES}`);
  const sizeBytes = LENGTH_PREFIX_BYTES + view.getInt32(field.batchLength);
  if (sizeBytes > bytes.length || sizeBytes < BATCH_HEADER_BYTES)
    throw refusal("CORRUPT_MESSAGE", `it declares a size of ${sizeBytes} bytes, but ${bytes.length} were received`);
  if (sizeBytes < bytes.length)
    throw refusal("INVALID_RECORD", `${bytes.length - sizeBytes} bytes follow it; send exactly one batch for each partition`);
}

function checkNumbering(header: BatchHeader): void {
  const { baseOffset, recordCount, lastOffsetDelta, sizeBytes, codec } = header;
  if (baseOffset !== 0) throw refusal("INVALID_RECORD", `its base offset is ${baseOffset}; a producer sends 0`);
  if (recordCount === 0) throw refusal("INVALID_RECORD", "it has no records");
  if (lastOffsetDelta !== recordCount - 1)
    throw refusal(
      "INVALID_RECORD",
      `it has ${recordCount} records and last offset delta ${lastOffsetDelta}, which must be ${recordCount - 1}`,
    );
  const maxRecords = Math.floor((sizeBytes - BATCH_HEADER_BYTES) / MIN_RECORD_BYTES);
  if (codec === "none" && recordCount > maxRecords)
    throw refusal("INVALID_RECORD", `it declares ${recordCount} records, but at most ${maxRecords} fit into its ${sizeBytes} bytes`);
}

function checkAttributes(header: BatchHeader): void {
  if (header.isControl) throw refusal("INVALID_RECORD", "it is a control batch, which only a broker writes");
  if (header.timestampType === "append")
    throw refusal("INVALID_TIMESTAMP", "its timestamp type is LogAppendTime, which only a broker sets");
  if (header.attributes & attribute.deleteHorizon) throw refusal("INVALID_RECORD", "it has a delete horizon, which only compaction sets");
}

function checkProducer(header: BatchHeader): void {
  const { producerId, producerEpoch, baseSequence, isTransactional } = header;
  if (producerId >= 0 && baseSequence < 0)
    throw refusal("INVALID_RECORD", `it has producer id ${producerId} and base sequence ${baseSequence}, which must be 0 or more`);
  if (producerId >= 0 && producerEpoch < 0)
    throw refusal("INVALID_RECORD", `it has producer id ${producerId} and producer epoch ${producerEpoch}, which must be 0 or more`);
  if (isTransactional && producerId < 0) throw refusal("INVALID_RECORD", "it is transactional and has no producer id");
}

function checkCodec(view: DataView): void {
  const codec = view.getUint16(field.attributes) & attribute.codec;
  if (codecNames[codec] === undefined)
    throw refusal("UNSUPPORTED_COMPRESSION_TYPE", `it has compression ${codec}, expected 0 to ${codecNames.length - 1}`);
}

function asInvalidRecord<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw producedBatchError(error);
  }
}

/**
 * The error for the producer of a batch whose records cannot be read. CORRUPT_MESSAGE, which clients retry, becomes INVALID_RECORD: the CRC
 * is correct, so sending the same batch again cannot help.
 */
export function producedBatchError(error: unknown): ProtocolError {
  if (!(error instanceof ProtocolError)) throw error;
  if (error.error !== "CORRUPT_MESSAGE") return error;
  return new ProtocolError("INVALID_RECORD", error.message, { cause: error, notAppended: true });
}

function refusal(error: ErrorName, what: string): ProtocolError {
  return new ProtocolError(error, `Cannot append the record batch: ${what}`, { notAppended: true });
}
