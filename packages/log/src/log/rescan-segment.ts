import { isMissing } from "@ottla/host";
import { type DamagedBytes, inspectSegment } from "../segment/inspect.ts";
import type { Segment } from "../segment/segment.ts";
import { SegmentIndex } from "../segment/segment-index.ts";
import { backUpDamagedFile } from "./damaged-file.ts";
import type { LogCore } from "./core.ts";
import { type DamageRange, logDamage, mergeDamage } from "./damage.ts";

/**
 * Verifies a whole segment after a read found an error in it, and records the damaged ranges. It also rebuilds the index, because a wrong
 * index can cause the same error.
 * @param core the state of the log that has the segment
 * @returns whether new damage was found
 */
export async function rescanSegment(core: LogCore, segment: Segment): Promise<boolean> {
  const isRolled = segment !== core.active;
  // The end of the written batches.
  const mark = { offset: isRolled ? segment.endOffset : core.writtenOffset, position: segment.writtenBytes, headerCrc: null };
  const index = new SegmentIndex(0, core.settings.indexIntervalBytes);
  // `version` increases with every change of the log other than an append. If it changes during the scan, the result is discarded.
  const { version } = core;
  // The largest timestamp of the batches scanned so far, which each index entry stores.
  let timestampBefore = -1;
  const open = await core.resources.files.acquire(core.filePath(segment), "write").catch((error: unknown) => {
    if (isMissing(error)) return null;
    throw error;
  });
  // The file is missing. Unless the log has changed or was removed meanwhile, the whole segment counts as damaged.
  if (open === null) {
    if (core.version !== version || core.closed) return false;
    if (isRolled) segment.onDisk = false;
    return recordDamage(core, segment, [{ from: segment.base, until: mark.offset, startPosition: 0, endPosition: mark.position }]);
  }
  try {
    const sizeBytes = Math.min(await open.file.size(), segment.writtenBytes);
    const found = await inspectSegment({
      file: open.file,
      sizeBytes,
      from: { offset: segment.base, position: 0, lastEpoch: -1 },
      mark,
      epochs: core.epochs,
      // The leader epoch of every written batch must match the epoch cache. Only batches before the first epoch in the cache are not
      // checked.
      epochsKnownUntil: mark.offset,
      onBatch: (header, _batch, position) => {
        index.add(header.baseOffset - segment.base, position, timestampBefore);
        timestampBefore = Math.max(timestampBefore, header.maxTimestamp);
      },
    });
    if (core.version !== version) return false;
    segment.index = segment === core.active ? indexForGrownSegment(core, segment, index, mark.position) : index;
    // -1 means unknown, so the index files will be written again.
    segment.bytesCoveredByIndexFiles = -1;
    const changed = recordDamage(core, segment, found.damage);
    if (changed) await backUpDamagedFile(core.resources, open.file, core.filePath(segment), sizeBytes);
    return changed;
  } finally {
    core.resources.files.release(open);
  }
}

/** @returns whether any of the ranges was not known yet */
function recordDamage(core: LogCore, segment: Segment, damage: readonly DamagedBytes[]): boolean {
  const ranges = damage.map((range): DamageRange => ({ ...range, segmentBase: segment.base, status: "damaged" }));
  const merged = mergeDamage(core.damage, ranges);
  if (merged.length === core.damage.length && merged.every((range, at) => range === core.damage[at])) return false;
  for (const range of ranges) logDamage(core.resources.logger, core, range);
  core.setDamage(merged);
  return true;
}

/**
 * The index for the active segment, which may have grown during the scan. It has the entries of `index`, which end at `endPosition`, and
 * takes new entries from the present end of the segment on. The batches in between get none: a lookup reaches them by scanning forward from
 * the last entry before them.
 */
function indexForGrownSegment(core: LogCore, segment: Segment, index: SegmentIndex, endPosition: number): SegmentIndex {
  if (segment.sizeBytes === endPosition) return index;
  const later = new SegmentIndex(segment.sizeBytes, core.settings.indexIntervalBytes);
  later.completeWith(index.entriesBelow(endPosition));
  return later;
}
