import { type DiskFile, withFile } from "@ottla/host";
import { batches, emptyBatch } from "@ottla/protocol";
import { makeDurableDirectory } from "../directory/make-durable.ts";
import { markAtSegmentStart } from "../directory/mark.ts";
import { RepairFailedError } from "../errors.ts";
import type { LogCore } from "../log/core.ts";
import type { DamageRange } from "../log/damage.ts";
import { compactedName, Segment } from "../segment/segment.ts";
import { type ReadableFile, withWrongBytesForErrors } from "../segment/unreadable.ts";
import { verifyBatch } from "../segment/verify.ts";
import { swapSegments } from "./swap.ts";

const COPY_BYTES = 1 << 20;
/** A placeholder for records that are still missing. It is not a valid batch, so every later verification finds the damage again. */
const STILL_MISSING = new Uint8Array(64);

/**
 * Another replica's batches for a damaged range. They cannot be written in place, because one of the two logs is compacted, so
 * that the bytes differ, or because a sector stays bad.
 */
export interface Replacement {
  readonly range: DamageRange;
  readonly batches: readonly Uint8Array[];
  /** The batches cover the offsets from `from` to `until` (exclusive), which may be only a part of the range. */
  readonly from: number;
  readonly until: number;
  readonly maxTimestamp: number;
}

/**
 * Selects the batches of another replica that belong in a damaged range of this log. Returns null if their offsets or epochs do not match.
 * If neither log is compacted, the batches must also have the size of the damaged ones.
 * @param from the first offset of the range
 * @param fitsInPlace whether they have that size (`findRepairTarget`)
 */
export function findReplacement(
  { damage, epochs, compaction }: LogCore,
  bytes: Uint8Array,
  from: number,
  fitsInPlace: boolean,
): Replacement | null {
  const range = damage.find((each) => each.from === from && each.status === "damaged");
  if (range === undefined) return null;
  const chosen: Uint8Array[] = [];
  // The chosen batches cover the offsets from `first` to `next` (exclusive). Both are -1 until a batch is chosen.
  let [first, next, maxTimestamp] = [-1, -1, -1];
  // Whether either log is compacted in this range. This log is compacted below `sparseTo`; the other replica's is if a batch has fewer
  // records than offsets.
  let isSparse = range.from < compaction.sparseTo;
  for (const { header, bytes: batch } of batches(bytes)) {
    const { baseOffset, lastOffset, leaderEpoch, recordCount, producerId } = header;
    if (lastOffset < range.from || baseOffset >= range.until) continue;
    // Each batch must follow the previous one without a gap, and have the leader epoch that this log has for its offset.
    const expected = { offset: next < 0 ? baseOffset : next, epochs, epochsKnownUntil: range.until, lastEpoch: -1 };
    if (typeof verifyBatch(batch, expected) === "string") return null;
    isSparse ||= recordCount <= lastOffset - baseOffset;
    const begin = Math.max(baseOffset, range.from);
    next = Math.min(lastOffset + 1, range.until);
    const isWhole = begin === baseOffset && next === lastOffset + 1;
    // A batch may reach outside the range, because compaction merges adjacent removed batches into one empty batch. Such a batch is cut to
    // fit. A batch with records or a producer id cannot be cut.
    if (!isWhole && (recordCount > 0 || producerId >= 0)) return null;
    if (first < 0) first = begin;
    maxTimestamp = Math.max(maxTimestamp, header.maxTimestamp);
    chosen.push(isWhole ? batch : emptyBatch({ baseOffset: begin, lastOffset: next - 1, leaderEpoch, maxTimestamp: header.maxTimestamp }));
  }
  return (isSparse || fitsInPlace) && first >= 0 ? { range, batches: chosen, from: first, until: next, maxTimestamp } : null;
}

/**
 * Writes a copy of the segment with the replacement in place of the damaged bytes, and swaps the copy in. The segment must be rolled and
 * fully synced.
 * @throws RepairFailedError if the copy cannot be written
 */
export async function replaceDamage(core: LogCore, segment: Segment, replacement: Replacement): Promise<void> {
  const { disk, marks } = core.resources;
  const { range, maxTimestamp } = replacement;
  const outputPath = `${core.path}/${compactedName(segment.base)}`;
  const rewritten = new Segment(segment.base);
  const damage = core.damage.filter((other) => other !== range);
  // Offsets of the range that the replacement does not cover stay damaged.
  const addPlaceholder = (from: number, until: number): void => {
    if (until <= from) return;
    damage.push({ ...range, from, until, startPosition: position, endPosition: position + STILL_MISSING.length });
    parts.push(STILL_MISSING);
    position += STILL_MISSING.length;
  };
  // `parts` take the place of the damaged bytes, and `position` is where they end in the copy.
  const parts: Uint8Array[] = [];
  let position = range.startPosition;
  const writeCopy = async (output: DiskFile): Promise<void> => {
    await output.truncate(0);
    const file = segment.onDisk ? await disk.open(core.filePath(segment), "read") : null;
    // Only bytes that are damaged already may be wrong in the copy.
    const isDamaged = (from: number, until: number): boolean =>
      core.damage.some((each) => each.segmentBase === segment.base && each.startPosition < until && from < each.endPosition);
    const source = file && withWrongBytesForErrors(file, isDamaged);
    try {
      if (source !== null) await copy(source, 0, range.startPosition, output, 0);
      addPlaceholder(range.from, replacement.from);
      for (const batch of replacement.batches) {
        parts.push(batch);
        position += batch.length;
      }
      addPlaceholder(replacement.until, range.until);
      await output.write(parts, range.startPosition);
      const rest = segment.writtenBytes - range.endPosition;
      if (source !== null && rest > 0) await copy(source, range.endPosition, segment.writtenBytes, output, position);
      rewritten.sizeBytes = rewritten.writtenBytes = position + Math.max(0, rest);
    } finally {
      await file?.close();
    }
    await output.sync();
  };
  try {
    if (!core.onDisk) await makeDurableDirectory(disk, core.path);
    core.onDisk = true;
    await withFile(disk, outputPath, "create", writeCopy);
  } catch (error) {
    await disk.remove(outputPath).catch(() => {});
    throw new RepairFailedError(core.filePath(segment), error);
  }
  await disk.syncDirectory(core.path);
  rewritten.endOffset = segment.endOffset;
  rewritten.createdMs = segment.createdMs;
  rewritten.modifiedMs = segment.modifiedMs;
  rewritten.maxTimestamp = rewritten.writtenMaxTimestamp = Math.max(segment.maxTimestamp, maxTimestamp);
  rewritten.onDisk = rewritten.sizeChecked = true;
  const shiftBytes = position - range.endPosition;
  const shifted = damage.map((other) => {
    const isAfterRange = other.segmentBase === segment.base && other.from >= range.until;
    return isAfterRange
      ? { ...other, startPosition: other.startPosition + shiftBytes, endPosition: other.endPosition + shiftBytes }
      : other;
  });
  const containsMark = core.syncedMark.segmentBase === segment.base;
  // The mark's position is not valid in the copy. So lower the stored mark to the start of the segment during the swap: that is valid in
  // both files.
  if (containsMark) await marks.lower(core.name, markAtSegmentStart(segment.base));
  // Check again, because the mark may have left the segment during the await. If it has not, move it to the end of the copy. Null leaves it
  // as it is.
  const durable =
    containsMark && core.syncedMark.segmentBase === segment.base
      ? { ...core.syncedMark, position: rewritten.sizeBytes, headerCrc: null }
      : null;
  const sparseTo = Math.max(core.compaction.sparseTo, range.until);
  await swapSegments(core, [segment], rewritten, {
    compaction: { ...core.compaction, sparseTo },
    damage: shifted.sort((a, b) => a.from - b.from),
    syncedMark: durable,
  });
  if (containsMark) await marks.set(core.name, core.syncedMark);
  core.notifyProgress();
}

async function copy(source: ReadableFile, from: number, until: number, to: DiskFile, position: number): Promise<void> {
  const buffer = new Uint8Array(Math.min(COPY_BYTES, until - from));
  for (let at = from; at < until;) {
    const read = await source.read(buffer.subarray(0, Math.min(buffer.length, until - at)), at);
    // The file may be shorter than its recorded size. The missing part was already damaged, and stays damaged.
    if (read === 0) return;
    await to.write([buffer.subarray(0, read)], position + at - from);
    at += read;
  }
}
