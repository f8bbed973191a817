import type { Codecs } from "@ottla/host";
import { type BatchHeader, RecordScanner } from "@ottla/protocol";
import { type BatchRecords, decompressRecords, nullIfCorrupt } from "./batch-records.ts";
import type { Producers } from "./compact-batch.ts";
import { KEYS_AT_ONCE, type OffsetMap } from "./offset-map.ts";
import type { Pace } from "./pace.ts";
import type { SegmentSource } from "./segment-source.ts";
import type { SupersededOffsets } from "./superseded-offsets.ts";

/** How many bytes are read between two calls of {@link Pace.countBytes}, which throttles compaction. */
export const PACE_EVERY_BYTES = 64 << 10;

/** The result of the first pass of a compaction, which reads the keys of the records. The second pass rewrites the segments with it. */
export interface LatestOffsets {
  /** The last offset of each key in the dirty (never compacted) part of the log. */
  readonly map: OffsetMap;
  /** The offsets in the dirty part whose records are superseded. */
  readonly superseded: SupersededOffsets;
}

/** Adds the last offset of each key in a segment to `latest`.
 * @returns the offset of the first batch for which the map had no room; null if it had room for all */
export async function collectLatestOffsets(
  source: SegmentSource,
  latest: LatestOffsets,
  { producers, codecs, pace }: { readonly producers: Producers; readonly codecs: Codecs; readonly pace: Pace },
): Promise<number | null> {
  for (let countedPosition = source.position; ;) {
    const next = source.next();
    const batch = next instanceof Promise ? await next : next;
    if (batch === null) return null;
    if (source.position - countedPosition >= PACE_EVERY_BYTES) {
      await pace.countBytes(source.position - countedPosition);
      countedPosition = source.position;
    }
    const { header } = batch;
    if (header.isControl || header.recordCount === 0 || (header.isTransactional && producers.isAborted(header))) continue;
    const read = decompressRecords(batch, codecs);
    const records = read instanceof Promise ? await read : read;
    if (records !== null && !(await addBatchKeys(header, records, latest, pace))) return header.baseOffset;
  }
}

/** Adds the keys of one batch to the map.
 * @returns false if the map had no room for all keys of the batch */
async function addBatchKeys(
  header: BatchHeader,
  { bytes, start }: BatchRecords,
  { map, superseded }: LatestOffsets,
  pace: Pace,
): Promise<boolean> {
  const scanner = new RecordScanner(header, bytes, start, bytes.length);
  const keys = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const supersede = (offset: number): void => superseded.add(offset);
  for (;;) {
    const isLast = gatherKeys(scanner, keys, map);
    // Inserts the queued keys, and calls `supersede` with each offset that a later record of the same key replaces.
    if (!map.storeQueuedKeys(supersede)) return false;
    if (isLast) return true;
    // Yield to the event loop from time to time.
    if (pace.shouldPause) await pace.pause();
  }
}

/** Hashes the keys of up to {@link KEYS_AT_ONCE} records and queues them in the map, until `storeQueuedKeys` inserts them.
 * @returns whether the last record, or a corrupt one, was reached */
function gatherKeys(scanner: RecordScanner, keys: DataView, map: OffsetMap): boolean {
  try {
    for (let step = 0; step < KEYS_AT_ONCE; step++) {
      if (!scanner.next()) return true;
      if (scanner.keyLength >= 0) map.queueKey(keys, scanner.keyStart, scanner.keyLength, scanner.offset);
    }
    return false;
  } catch (error) {
    // This call rethrows every error except that of a corrupt record.
    nullIfCorrupt(error);
    return true;
  }
}
