import { delay, isMissing } from "@ottla/host";
import { type DamagedBytes, inspectSegment, type SegmentMark } from "../segment/inspect.ts";
import type { Segment } from "../segment/segment.ts";
import { SegmentIndex } from "../segment/segment-index.ts";
import type { ReadableFile } from "../segment/unreadable.ts";
import { backUpDamagedFile } from "./damaged-file.ts";
import type { LogCore } from "./core.ts";
import { type DamageRange, logDamage, mergeDamage } from "./damage.ts";
import { recheckDamageLater } from "./recheck-damage.ts";
import { forgetFile } from "./segment-files.ts";

/** Bytes that the disk fails to read count as damaged only if it still fails after this time. */
const PASSING_ERROR_MS = 2000;

/**
 * Verifies a whole segment after a read found an error in it, and records the damaged ranges. It also rebuilds the index, because a wrong
 * index can cause the same error.
 * @param core the state of the log that has the segment
 * @param source what to read instead of the file that readers use
 */
export async function rescanSegment(core: LogCore, segment: Segment, source?: ReadableFile): Promise<void> {
  if ((await scan(core, segment, { source, isFinal: false })) === "done") return;
  await delay(core.resources.clock, PASSING_ERROR_MS);
  if (core.has(segment)) await scan(core, segment, { source, isFinal: true });
}

/** The end of the batches of a segment that are written to the operating system. */
export function writtenEnd(core: LogCore, segment: Segment): SegmentMark {
  return { offset: Math.min(segment.endOffset, core.writtenOffset), position: segment.writtenBytes, headerCrc: null };
}

async function scan(
  core: LogCore,
  segment: Segment,
  { source, isFinal }: { source: ReadableFile | undefined; isFinal: boolean },
): Promise<"done" | "unreadable"> {
  const isRolled = segment !== core.active;
  const mark = writtenEnd(core, segment);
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
    if (core.version !== version || core.closed) return "done";
    recordDamage(core, segment, [{ from: segment.base, until: mark.offset, startPosition: 0, endPosition: mark.position }]);
    if (isRolled) await forgetFile(core, segment);
    return "done";
  }
  try {
    const file = source ?? open.file;
    const sizeBytes = Math.min(await file.size(), mark.position);
    const found = await inspectSegment({
      file,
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
    if (core.version !== version || core.closed) return "done";
    if (found.hasReadErrors && !isFinal) return "unreadable";
    segment.index = segment === core.active ? indexForGrownSegment(core, segment, index, mark.position) : index;
    // -1 means unknown, so the index files will be written again.
    segment.bytesCoveredByIndexFiles = -1;
    const changed = recordDamage(core, segment, found.damage);
    if (changed) await backUpDamagedFile(core.resources, open.file, core.filePath(segment), sizeBytes);
    return "done";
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
  recheckDamageLater(core);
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
