import type { Codecs } from "@ottla/host";
import { BATCH_HEADER_BYTES, type BatchHeader, compactedBatch, compress, RecordScanner } from "@ottla/protocol";
import { type BatchRecords, decompressRecords, nullIfCorrupt } from "./batch-records.ts";
import type { LatestOffsets } from "./latest-offsets.ts";
import type { Pace } from "./pace.ts";
import type { SourceBatch } from "./segment-source.ts";

/** How many records are processed between two checks of whether compaction should yield to the event loop. */
const STEP_RECORDS = 128;
const NO_RECORDS = new Uint8Array(0);

/** The state of producers and transactions that compaction needs. The broker provides it. */
export interface Producers {
  /** Whether the transaction of this batch was aborted. */
  isAborted(header: BatchHeader): boolean;
  /**
   * Whether this is its producer's last batch or last transaction marker. Compaction keeps that batch, emptied if its records are
   * superseded, because a replica that reads the log learns the producer's sequence number from it.
   */
  isLast(header: BatchHeader): boolean;
}

export interface CompactionRules {
  /** The result of compaction's first pass: the last offset of each key, and the offsets that are superseded. */
  readonly latestOffsets: LatestOffsets;
  /** The log start offset. Records below it are removed. */
  readonly startOffset: number;
  readonly producers: Producers;
  readonly codecs: Codecs;
  /** Limits the speed of compaction. */
  readonly pace: Pace;
  /**
   * Whether a tombstone or transaction marker at this offset is old enough to be removed. A true result already counts it as removed, so
   * the caller must remove it.
   */
  tryRemoveTombstone(offset: number, kind: "tombstone" | "marker"): boolean;
}

/** Removes the records of a batch that are superseded, aborted, without a key or below the log start, and its expired tombstones.
 * @returns the batch to write in its place: the same bytes if nothing changes, or null if it is left out */
export async function compactBatch(batch: SourceBatch, rules: CompactionRules): Promise<Uint8Array | null> {
  const { header, bytes } = batch;
  const { producers, codecs } = rules;
  // A transaction marker expires like a tombstone, unless it is its producer's last one.
  if (header.isControl) return producers.isLast(header) || !rules.tryRemoveTombstone(header.baseOffset, "marker") ? bytes : null;
  // The result if no record is kept: the batch is left out, except that a producer's last batch stays without its records.
  const emptied = (): Uint8Array | null =>
    producers.isLast(header) ? compactedBatch(bytes, { bytes: NO_RECORDS, codec: "none", count: 0, maxTimestamp: -1 }) : null;
  const { baseOffset, lastOffset, recordCount } = header;
  const areAllSuperseded = rules.latestOffsets.superseded.hasAll(baseOffset, lastOffset, recordCount);
  if (recordCount === 0 || areAllSuperseded || (header.isTransactional && producers.isAborted(header))) return emptied();
  // An uncompressed batch is read synchronously, which saves an `await`. `records` or `kept` is null if the records are corrupt.
  const read = decompressRecords(batch, codecs);
  const records = read instanceof Promise ? await read : read;
  const kept = records === null ? null : await findKept(header, records, rules);
  // The records stay as they are if they are corrupt, or if all of them are kept.
  if (records === null || kept === null || kept.count === header.recordCount) {
    if (!header.isTransactional) return bytes;
    // The transaction was committed. `compactedBatch` clears the transactional flag, so that the batch no longer needs its marker, which
    // will expire.
    const { codec, recordCount: count, maxTimestamp } = header;
    return compactedBatch(bytes, { bytes: bytes.subarray(BATCH_HEADER_BYTES), codec, count, maxTimestamp });
  }
  if (kept.count === 0) return emptied();
  const joined = join(records.bytes, kept);
  const compressed = header.codec === "none" ? joined : await compress(header.codec, joined, codecs);
  const maxTimestamp = header.timestampType === "append" ? header.maxTimestamp : kept.maxTimestamp;
  return compactedBatch(bytes, { bytes: compressed, codec: header.codec, count: kept.count, maxTimestamp });
}

interface KeptRecords {
  count: number;
  maxTimestamp: number;
  sizeBytes: number;
  /** The byte ranges of consecutive kept records, as a flat list: start, end, start, end, … */
  readonly runs: number[];
}

/** Finds the records of a batch that survive compaction. Returns null if the records are corrupt. */
async function findKept(header: BatchHeader, { bytes, start }: BatchRecords, rules: CompactionRules): Promise<KeptRecords | null> {
  const scanner = new RecordScanner(header, bytes, start, bytes.length);
  // A view of the records' bytes, from which keys are read without copying them.
  const keys = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const kept: KeptRecords = { count: 0, maxTimestamp: -1, sizeBytes: 0, runs: [] };
  try {
    while (!findSomeKept(scanner, keys, rules, kept)) if (rules.pace.shouldPause) await rules.pace.pause();
  } catch (error) {
    return nullIfCorrupt(error);
  }
  return kept;
}

/** Checks up to {@link STEP_RECORDS} records, and adds those that survive to `kept`.
 * @returns whether the last record was reached */
function findSomeKept(scanner: RecordScanner, keys: DataView, rules: CompactionRules, kept: KeptRecords): boolean {
  for (let step = 0; step < STEP_RECORDS; step++) {
    if (!scanner.next()) return true;
    if (!isKept(scanner, keys, rules)) continue;
    kept.count++;
    kept.sizeBytes += scanner.end - scanner.start;
    if (scanner.timestamp > kept.maxTimestamp) kept.maxTimestamp = scanner.timestamp;
    if (kept.runs.at(-1) === scanner.start) kept.runs[kept.runs.length - 1] = scanner.end;
    else kept.runs.push(scanner.start, scanner.end);
  }
  return false;
}

function isKept({ offset, keyStart, keyLength, isTombstone }: RecordScanner, keys: DataView, rules: CompactionRules): boolean {
  // A negative length means that the record has no key.
  if (keyLength < 0 || offset < rules.startOffset) return false;
  const { map, superseded } = rules.latestOffsets;
  // Remove the record if its key has a later one. The bitmap `superseded` answers that for a range of offsets; outside it, look up the
  // key's last offset.
  if (superseded.covers(offset) ? superseded.has(offset) : map.get(keys, keyStart, keyLength) > offset) return false;
  return !isTombstone || !rules.tryRemoveTombstone(offset, "tombstone");
}

function join(bytes: Uint8Array, { sizeBytes, runs }: KeptRecords): Uint8Array {
  const joined = new Uint8Array(sizeBytes);
  for (let run = 0, at = 0; run < runs.length; run += 2) {
    const kept = bytes.subarray(runs[run], runs[run + 1]);
    joined.set(kept, at);
    at += kept.length;
  }
  return joined;
}
