import type { CodecName } from "@ottla/runtime";
import { allocate, view } from "../bytes.ts";
import { writeBatchCrc } from "./checksum.ts";
import type { BatchHeader } from "./header.ts";
import { dataView, writeInt64 } from "./int64.ts";
import { field, attribute, BATCH_HEADER_BYTES, codecNames, LENGTH_PREFIX_BYTES, MAGIC } from "./layout.ts";

const NONE = -1;

/**
 * Encodes an empty batch without a producer id that spans the offsets of removed records, so that the batches of the log stay contiguous.
 */
export function emptyBatch(o: {
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly leaderEpoch: number;
  /** That of the markers and aborted records that it stands for. It counts for the age of its segment, as theirs did. */
  readonly maxTimestamp?: number;
}): Uint8Array {
  const batch = new Uint8Array(BATCH_HEADER_BYTES);
  const header = dataView(batch);
  writeInt64(header, field.baseOffset, o.baseOffset);
  header.setInt32(field.batchLength, BATCH_HEADER_BYTES - LENGTH_PREFIX_BYTES);
  header.setInt32(field.leaderEpoch, o.leaderEpoch);
  header.setInt8(field.magic, MAGIC);
  header.setInt32(field.lastOffsetDelta, o.lastOffset - o.baseOffset);
  writeInt64(header, field.baseTimestamp, NONE);
  writeInt64(header, field.maxTimestamp, o.maxTimestamp ?? NONE);
  writeInt64(header, field.producerId, NONE);
  header.setInt16(field.producerEpoch, NONE);
  header.setInt32(field.baseSequence, NONE);
  writeBatchCrc(batch);
  return batch;
}

export type TimeLookup = "first record" | "largest timestamp";

/** A log's largest timestamp may be that of an empty batch, which is then found in place of its marker. */
export function isFoundBy(lookup: TimeLookup, { recordCount, maxTimestamp }: BatchHeader): boolean {
  return recordCount > 0 || (lookup === "largest timestamp" && maxTimestamp !== NONE);
}

/** The records of a batch that survive compaction. */
export interface SurvivingRecords {
  /** Their bytes, compressed with `codec`. */
  readonly bytes: Uint8Array;
  readonly codec: CodecName | "none";
  readonly count: number;
  /** The largest timestamp; -1 if there are none. */
  readonly maxTimestamp: number;
}

/**
 * Rebuilds a batch with only its surviving records, keeping its offsets and producer. The transactional flag is cleared, because its
 * transaction has already ended.
 */
export function compactedBatch(batch: Uint8Array, { bytes, codec, count, maxTimestamp }: SurvivingRecords): Uint8Array {
  const compacted = allocate(BATCH_HEADER_BYTES + bytes.length);
  compacted.set(view(batch, 0, BATCH_HEADER_BYTES));
  compacted.set(bytes, BATCH_HEADER_BYTES);
  const header = dataView(compacted);
  const keptAttributes = header.getUint16(field.attributes) & ~(attribute.codec | attribute.transactional);
  header.setUint16(field.attributes, keptAttributes | codecNames.indexOf(codec));
  header.setInt32(field.batchLength, compacted.length - LENGTH_PREFIX_BYTES);
  writeInt64(header, field.maxTimestamp, maxTimestamp);
  header.setInt32(field.recordCount, count);
  writeBatchCrc(compacted);
  return compacted;
}
