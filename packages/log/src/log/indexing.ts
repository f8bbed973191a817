import type { DiskFile } from "@ottla/host";
import { ProtocolError, readBatchHeader } from "@ottla/protocol";
import { readIndexFiles, removeIndexFiles, writeIndexFiles } from "../segment/index-files.ts";
import { batchAt } from "../segment/read-batch.ts";
import type { Segment } from "../segment/segment.ts";
import { type IndexEntry, SegmentIndex } from "../segment/segment-index.ts";
import { FileWindow } from "../segment/file-window.ts";
import { withWrongBytesForErrors } from "../segment/unreadable.ts";
import type { LogCore } from "./core.ts";

/** A segment no larger than this many times `indexIntervalBytes` has no index files and is read from its start. */
const UNINDEXED_INTERVALS = 4;

const segmentStart: IndexEntry = { relativeOffset: 0, position: 0, timestampBefore: -1 };

/** The complete index of a segment: from memory, else from the index files, else rebuilt from the segment. */
export async function loadSegmentIndex(core: LogCore, segment: Segment): Promise<SegmentIndex> {
  if (segment.index?.complete !== true) {
    segment.indexLoading ??= load(core, segment).finally(() => (segment.indexLoading = null));
    await segment.indexLoading;
  }
  // The index may have been evicted again during the wait.
  const index = segment.index ?? (await load(core, segment));
  // Marks the index as recently used. When the indexes of all logs together need too much memory, the callback evicts this one.
  core.resources.indexes.touch(segment, () => evict(core, segment));
  return index;
}

/** Writes the index of a full segment in the background, so that its memory can be freed. */
export function storeIndexInBackground(core: LogCore, segment: Segment): void {
  core.inBackground("write the index of a segment", storeIndex(core, segment));
}

/** Writes the index files for the part of a segment that is on the disk. */
export async function storeIndex(core: LogCore, segment: Segment): Promise<void> {
  const { writtenBytes } = segment;
  if (segment.index === null || segment.bytesCoveredByIndexFiles === writtenBytes || isSmall(core, segment)) return;
  const index = await loadSegmentIndex(core, segment);
  // The log's version is incremented by every change other than an append.
  const { version } = core;
  await writeIndexFiles(core.resources.disk, core.path, segment.base, index.entriesBelow(writtenBytes), writtenBytes);
  if (version === core.version) segment.bytesCoveredByIndexFiles = writtenBytes;
  // If a compaction or truncation has meanwhile replaced this segment by one with the same base offset, the new segment must not use these
  // index files.
  else if (core.segmentAt(segment.base) !== segment) await removeIndexFiles(core.resources.disk, core.path, segment.base);
}

function evict(core: LogCore, segment: Segment): void {
  const { index } = segment;
  if (index === null || core.closed) return;
  core.inBackground("write the index of a segment", storeAndDropIndex(core, segment, index));
}

async function storeAndDropIndex(core: LogCore, segment: Segment, index: SegmentIndex): Promise<void> {
  await storeIndex(core, segment);
  // This is safe even for the active segment: batches that are appended while it has no index are found by the scan in `load`.
  if (segment.index === index) segment.index = null;
}

/**
 * Completes the index in memory. That index has entries only from its `fromPosition` on, which for a new one is the end of the segment. The
 * earlier entries are read from the index files. Whatever the files do not cover is rebuilt by scanning the segment.
 */
async function load(core: LogCore, segment: Segment): Promise<SegmentIndex> {
  const { disk, logger } = core.resources;
  const index = (segment.index ??= new SegmentIndex(segment.writtenBytes, core.settings.indexIntervalBytes));
  const small = !segment.onDisk || isSmall(core, segment);
  const stored = small ? null : await readIndexFiles(disk, core.path, segment.base);
  // Index files that cover more bytes than the segment has are out of date.
  const isUsable = stored !== null && stored.coveredBytes <= segment.writtenBytes;
  if (!isUsable && !small)
    logger.info({ file: core.filePath(segment) }, "The index of a segment is missing or damaged; it is rebuilt from the segment");
  const entries = isUsable ? stored.entries : [];
  const coveredBytes = isUsable ? stored.coveredBytes : 0;
  if (!small && index.fromPosition > coveredBytes) {
    const last = entries.at(-1);
    const more = await scan(core, segment, last ?? segmentStart, index.fromPosition);
    entries.push(...more);
  }
  index.completeWith(entries);
  return index;
}

function isSmall(core: LogCore, segment: Segment): boolean {
  return segment.writtenBytes <= UNINDEXED_INTERVALS * core.settings.indexIntervalBytes;
}

/**
 * Builds index entries for a part of a segment from the headers of its batches. Stops at an invalid header; a reader will detect and report
 * the damage.
 */
async function scan(core: LogCore, segment: Segment, from: IndexEntry, untilPosition: number): Promise<IndexEntry[]> {
  if (untilPosition <= from.position) return [];
  const open = await core.resources.files.acquire(core.filePath(segment), "write");
  try {
    return await scanFile(open.file, segment.base, from, untilPosition, core.settings.indexIntervalBytes);
  } finally {
    core.resources.files.release(open);
  }
}

async function scanFile(file: DiskFile, base: number, from: IndexEntry, untilPosition: number, interval: number): Promise<IndexEntry[]> {
  const window = new FileWindow(withWrongBytesForErrors(file), untilPosition);
  const entries: IndexEntry[] = [];
  let offset = base + from.relativeOffset;
  let { timestampBefore } = from;
  let nextEntryAt = from.position + interval;
  for (let position = from.position; position < untilPosition;) {
    const batch = await batchAt(window, position);
    // A string is the reason why there is no batch at this position.
    if (typeof batch === "string") break;
    try {
      const header = readBatchHeader(batch);
      if (header.baseOffset !== offset) break;
      if (position >= nextEntryAt) {
        entries.push({ relativeOffset: offset - base, position, timestampBefore });
        nextEntryAt = position + interval;
      }
      timestampBefore = Math.max(timestampBefore, header.maxTimestamp);
      offset = header.lastOffset + 1;
      position += header.sizeBytes;
    } catch (error) {
      if (error instanceof ProtocolError) break;
      throw error;
    }
  }
  return entries;
}
