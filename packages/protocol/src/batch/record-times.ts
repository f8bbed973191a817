import type { BatchHeader } from "./header.ts";
import { BATCH_HEADER_BYTES } from "./layout.ts";
import { RecordReader } from "./record-reader.ts";

/** The timestamp of a record without one. */
const NO_TIMESTAMP = -1;

export interface RecordTimes {
  /** The earliest timestamp; Infinity if no record has one. */
  readonly earliest: number;
  readonly latest: number;
  /** Whether at least one record has no key. */
  readonly keyless: boolean;
}

/** Finds the earliest and latest timestamp of a produced batch and whether a record lacks a key, and checks the structure of all records on the way.
 * It runs for every produced record, so it allocates nothing per record. Compressed records are not read: the result then comes from the header, which
 * has the timestamp of the first record and the maximum. Some producers do not set the maximum (-1).
 * @throws ProtocolError CORRUPT_MESSAGE when a length or an offset is wrong */
export function recordTimes(batch: Uint8Array, { codec, recordCount, baseTimestamp, maxTimestamp }: BatchHeader): RecordTimes {
  if (codec !== "none")
    return {
      earliest: baseTimestamp === NO_TIMESTAMP ? Infinity : baseTimestamp,
      latest: Math.max(baseTimestamp, maxTimestamp),
      keyless: false,
    };
  const reader = new RecordReader(batch, BATCH_HEADER_BYTES, batch.length, "a produced batch");
  let earliest = Infinity;
  let latest = -Infinity;
  let keyless = false;
  for (let i = 0; i < recordCount; i++) {
    reader.enter();
    const timestamp = baseTimestamp + reader.varint();
    const offsetDelta = reader.varint();
    if (offsetDelta !== i) throw reader.corrupt(`record ${i} has offset delta ${offsetDelta}`);
    if (reader.skipNullableBytes() === -1) keyless = true;
    reader.skipNullableBytes();
    reader.skipHeaders();
    reader.leave();
    if (!Number.isSafeInteger(timestamp)) throw reader.corrupt(`record ${i} has timestamp ${timestamp}, beyond 2^53 - 1`);
    if (timestamp > latest) latest = timestamp;
    if (timestamp < earliest && timestamp !== NO_TIMESTAMP) earliest = timestamp;
  }
  reader.finish();
  return { earliest, latest, keyless };
}
