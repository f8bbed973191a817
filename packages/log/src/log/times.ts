import { batches, type BatchHeader, isFoundBy, type TimeLookup } from "@ottla/protocol";
import type { Segment } from "../segment/segment.ts";
import type { LogCore } from "./core.ts";
import { loadSegmentIndex } from "./indexing.ts";
import type { Reader } from "./reader.ts";

/** The result of a lookup by timestamp, as for ListOffsets. */
export interface FoundBatch {
  readonly batch: Uint8Array;
  readonly header: BatchHeader;
}

const BYTES_PER_READ = 256 << 10;

/** The first batch below the offset `until` whose largest timestamp is at or after `timestamp`. */
export async function firstAtOrAfter(
  core: LogCore,
  reader: Reader,
  timestamp: number,
  until: number,
  lookup: TimeLookup,
): Promise<FoundBatch | null> {
  for (const segment of [...core.segments]) {
    if (segment.base >= until) return null;
    if (segment.endOffset <= core.startOffset || segment.maxTimestamp < timestamp) continue;
    const index = await loadSegmentIndex(core, segment);
    const from = segment.base + (index.floorByTimestamp(timestamp)?.relativeOffset ?? 0);
    for await (const found of readBatches(core, reader, segment, from, until)) {
      if (found.header.maxTimestamp >= timestamp && isFoundBy(lookup, found.header)) return found;
    }
  }
  return null;
}

/** Among the batches below the offset `until`, the first one that contains the largest timestamp. */
export async function withMaxTimestamp(core: LogCore, reader: Reader, until: number): Promise<FoundBatch | null> {
  let largest = -1;
  for (const segment of [...core.segments]) {
    if (segment.base >= until) break;
    if (segment.endOffset <= core.startOffset) continue;
    const isWhollyInRange = segment.endOffset <= until && segment.base >= core.startOffset;
    largest = Math.max(largest, isWhollyInRange ? segment.maxTimestamp : await maxWithin(core, reader, segment, until));
  }
  return firstAtOrAfter(core, reader, largest, until, "largest timestamp");
}

/**
 * The largest timestamp of a segment between the start of the log and `until`. Each index entry holds the largest timestamp before it in
 * the segment (`timestampBefore`), so only the batches from the last entry at or below `until` are read. If the log starts within the
 * segment, that value may come from deleted records, so the index is not used.
 */
async function maxWithin(core: LogCore, reader: Reader, segment: Segment, until: number): Promise<number> {
  const entry = segment.base >= core.startOffset ? (await loadSegmentIndex(core, segment)).floor(until - segment.base) : null;
  let largest = entry?.timestampBefore ?? -1;
  for await (const { header } of readBatches(core, reader, segment, segment.base + (entry?.relativeOffset ?? 0), until)) {
    largest = Math.max(largest, header.maxTimestamp);
  }
  return largest;
}

async function* readBatches(core: LogCore, reader: Reader, segment: Segment, from: number, until: number): AsyncGenerator<FoundBatch> {
  const end = Math.min(until, segment.endOffset);
  for (let offset = Math.max(from, core.startOffset); offset < end;) {
    const { parts, nextOffset } = await reader.read({ from: offset, until: end, maxBytes: BYTES_PER_READ });
    if (nextOffset === offset) return;
    for (const part of parts) for (const { header, bytes } of batches(part)) yield { batch: bytes, header };
    offset = nextOffset;
  }
}
