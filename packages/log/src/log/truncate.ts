import { assert } from "@ottla/protocol";
import { truncateCompactionState } from "../compaction/compaction-state.ts";
import { type Mark, markAtSegmentStart } from "../directory/mark.ts";
import { batchAt } from "../segment/read-batch.ts";
import { removeIndexFiles } from "../segment/index-files.ts";
import { Segment } from "../segment/segment.ts";
import { headerCrcOf, verifyBatch } from "../segment/verify.ts";
import { FileWindow } from "../segment/file-window.ts";
import { withWrongBytesForErrors } from "../segment/unreadable.ts";
import type { LogCore } from "./core.ts";
import { deleteSegments } from "./deletion.ts";
import { rescanSegment } from "./rescan-segment.ts";
import { loadSegmentIndex } from "./indexing.ts";
import { forgetFile, hasLostFile } from "./segment-files.ts";

/** The place where a log is truncated: before the batch that contains the offset. */
interface Cut {
  readonly segment: Segment;
  /** The new end of the log: its offset, and its byte position in the segment. */
  readonly end: Mark;
  /** The largest timestamp of the batches that remain in the segment; -1 if there are none. */
  readonly maxTimestamp: number;
}

/**
 * Durably removes the batch that contains `offset`, and all later ones. All writes must be synced, and nothing appended meanwhile. The
 * synced mark is the stored position up to which the log is synced. Recovery treats batches that are missing below the mark as damage, so
 * a mark above the cut is lowered before anything is removed.
 * @returns the new synced mark
 */
export async function truncate(core: LogCore, offset: number): Promise<Mark> {
  const { disk, files, marks, cache } = core.resources;
  const last = core.segmentAt(offset);
  if (await hasLostFile(core, last)) await forgetFile(core, last);
  const found = (await findCut(core, offset)) ?? (await findCutPastDamage(core, offset));
  const { segment, end, maxTimestamp } = found.end.offset < core.startOffset ? emptyCut(core) : found;
  const index = segment.onDisk ? await loadSegmentIndex(core, segment) : segment.index;
  // The segments after the cut are removed. A cut at the start offset empties the log, so the segments before it are removed too.
  const removed = core.segments.filter((other) => other !== segment && (other.base > segment.base || end.offset === core.startOffset));
  if (end.offset < core.syncedMark.offset) await marks.lower(core.name, end);

  core.version++; // Makes reads that are in progress retry.
  core.segments = [...core.segments.filter((kept) => kept.base < segment.base && !removed.includes(kept)), segment];
  segment.sizeBytes = segment.writtenBytes = end.position;
  segment.maxTimestamp = segment.writtenMaxTimestamp = maxTimestamp;
  segment.modifiedMs = core.resources.clock.wallMs();
  // Cut the cache before lowering `writtenOffset`: the cache needs the old value to tell which of the removed batches were written.
  cache.truncateTo(core.cached, end.offset);
  segment.endOffset = core.writtenOffset = core.cached.writtenOffset = end.offset;
  segment.bytesCoveredByIndexFiles = -1; // Unknown.
  segment.index = index;
  index?.truncateTo(end.position);
  core.epochs.truncateFromEnd(end.offset);
  core.damage = core.damage.filter((range) => range.until <= end.offset);
  core.compaction = truncateCompactionState(core.compaction, end.offset);
  // Tells a compaction that is in progress how far the log was truncated.
  core.lowestTruncation = Math.min(core.lowestTruncation, end.offset);
  if (end.offset < core.syncedMark.offset) core.syncedMark = end;
  core.notifyProgress();

  await core.saveState();
  await deleteSegments(core, removed);
  if (segment.onDisk) {
    await removeIndexFiles(disk, core.path, segment.base);
    const open = await files.acquire(core.filePath(segment), "write");
    try {
      await open.file.truncate(end.position);
      await files.sync(open);
      segment.sizeChecked = true;
    } finally {
      files.release(open);
    }
  }
  await marks.set(core.name, end);
  return end;
}

/**
 * The cut that empties the log: a new segment at the start offset. It replaces a cut that would lie before the start offset, which never
 * decreases, or before the first segment.
 */
function emptyCut(core: LogCore): Cut {
  const segment = Segment.empty(core.startOffset, core.settings.indexIntervalBytes);
  return { segment, end: markAtSegmentStart(core.startOffset), maxTimestamp: -1 };
}

/** Rescans the segment to record its damaged ranges, and then searches again, skipping them. */
async function findCutPastDamage(core: LogCore, offset: number): Promise<Cut> {
  await rescanSegment(core, core.segmentAt(offset));
  const cut = await findCut(core, offset);
  assert(cut !== null, `cannot cut log ${core.name} at offset ${offset}: the batches before it are not contiguous`);
  return cut;
}

/** Finds the place to truncate. Returns null if the scan meets an invalid batch outside the known damaged ranges. */
async function findCut(core: LogCore, offset: number): Promise<Cut | null> {
  // The batch boundaries within a damaged range are unknown, so a cut inside one moves to its beginning.
  const damagedRange = core.damage.find((range) => range.from < offset && offset < range.until);
  const cutOffset = damagedRange?.from ?? offset;
  const segment = core.segmentAt(cutOffset);
  // The offset lies before the first segment, so no batch remains.
  if (cutOffset < segment.base) return emptyCut(core);
  const segmentStart = { offset: segment.base, position: 0, timestampBefore: -1 };
  if (cutOffset === segment.base || !segment.onDisk) return { segment, end: markAtSegmentStart(segment.base), maxTimestamp: -1 };
  // The new mark holds the header checksum of the last batch that remains. So the scan must read that batch, and starts at or before
  // `cutOffset - 1`.
  const entry = (await loadSegmentIndex(core, segment)).floor(cutOffset - 1 - segment.base);
  const from =
    entry === null
      ? segmentStart
      : { offset: segment.base + entry.relativeOffset, position: entry.position, timestampBefore: entry.timestampBefore };
  const open = await core.resources.files.acquire(core.filePath(segment), "write");
  try {
    // A buffer for reading the file from front to back.
    const window = new FileWindow(withWrongBytesForErrors(open.file), segment.writtenBytes);
    let { offset: next, position, timestampBefore } = from;
    let headerCrc: number | null = null;
    while (next < cutOffset && position < segment.writtenBytes) {
      // Skip a known damaged range that begins here.
      const range = core.damage.find(
        (damaged) => damaged.segmentBase === segment.base && damaged.startPosition === position && damaged.from === next,
      );
      if (range !== undefined) {
        next = range.until;
        position = range.endPosition;
        headerCrc = null;
        continue;
      }
      // `batchAt` and `verifyBatch` return a string, the reason, for an invalid batch.
      const batch = await batchAt(window, position);
      const header =
        typeof batch === "string"
          ? batch
          : verifyBatch(batch, { offset: next, epochs: core.epochs, epochsKnownUntil: core.endOffset, lastEpoch: -1 });
      if (typeof header === "string" || typeof batch === "string") return null;
      if (header.lastOffset >= cutOffset) break;
      next = header.lastOffset + 1;
      position += header.sizeBytes;
      timestampBefore = Math.max(timestampBefore, header.maxTimestamp);
      headerCrc = headerCrcOf(batch);
    }
    return { segment, end: { offset: next, segmentBase: segment.base, position, headerCrc }, maxTimestamp: timestampBefore };
  } finally {
    core.resources.files.release(open);
  }
}
