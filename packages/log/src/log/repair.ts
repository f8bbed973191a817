import { batches } from "@ottla/protocol";
import { RepairFailedError } from "../errors.ts";
import { isBadSector } from "../segment/unreadable.ts";
import { verifyBatch } from "../segment/verify.ts";
import type { LogCore } from "./core.ts";
import type { DamageRange } from "./damage.ts";
import { openSegment } from "./segment-files.ts";

/** The place in a damaged range of a log where batches copied from another replica belong. */
export interface RepairTarget {
  readonly range: DamageRange;
  /** The byte position in the segment file at which the batches are written. */
  readonly position: number;
  /** The largest timestamp of the batches. */
  readonly maxTimestamp: number;
  /** The parts of the range that remain damaged after the repair. */
  readonly remainingDamage: readonly DamageRange[];
}

/** Finds the place of copied batches in a damaged range. Returns null if they do not fit there by offset, epoch and size.
 * @param from the first offset of the range
 * @param lackingBytes the number of bytes between the start of the range and the first batch
 * @throws ProtocolError CORRUPT_MESSAGE if `bytes` are not valid batches */
export function findRepairTarget({ damage, epochs }: LogCore, bytes: Uint8Array, from: number, lackingBytes: number): RepairTarget | null {
  const range = damage.find((each) => each.from === from && each.status === "damaged");
  if (range === undefined) return null;
  let first = -1;
  let next = -1;
  let maxTimestamp = -1;
  for (const { header, bytes: batch } of batches(bytes)) {
    if (first < 0) first = next = header.baseOffset;
    // `lastEpoch: -1`: the leader epoch of the batch before is not known.
    if (typeof verifyBatch(batch, { offset: next, epochs, epochsKnownUntil: range.until, lastEpoch: -1 }) === "string") return null;
    next = header.lastOffset + 1;
    maxTimestamp = Math.max(maxTimestamp, header.maxTimestamp);
  }
  if (first < from || next > range.until) return null;
  const position = range.startPosition + lackingBytes;
  const before = { ...range, until: first, endPosition: position };
  const after = { ...range, from: next, startPosition: position + bytes.length };
  // The parts of the range before and after the batches must each be consistent: a part with offsets has bytes, and one without has none.
  const fits = [before, after].every((part) => Math.sign(part.until - part.from) === Math.sign(part.endPosition - part.startPosition));
  return fits ? { range, position, maxTimestamp, remainingDamage: [before, after].filter((part) => part.until > part.from) } : null;
}

/** Writes copied batches to their place, durably. A power failure during the write does no harm, because the place was damaged before.
 * @returns false if the place has a bad sector that the write has not cured
 * @throws RepairFailedError */
export async function writeRepair(
  core: LogCore,
  { range, position, maxTimestamp, remainingDamage }: RepairTarget,
  bytes: Uint8Array,
): Promise<boolean> {
  const { disk, files, syncRootDirectory } = core.resources;
  const segment = core.segmentAt(range.from);
  const isNewFile = !segment.onDisk;
  const open = await openSegment(core, segment).catch((cause: unknown) => {
    throw new RepairFailedError(core.filePath(segment), cause);
  });
  try {
    if (isNewFile) await disk.syncDirectory(core.path).then(syncRootDirectory);
    try {
      await open.file.write([bytes], position);
      await open.file.read(new Uint8Array(bytes.length), position);
    } catch (error) {
      if (isBadSector(error)) return false;
      throw new RepairFailedError(open.path, error);
    }
    await files.sync(open);
  } finally {
    files.release(open);
  }
  // Retention needs the largest timestamp of the segment.
  segment.raiseMaxTimestamp(maxTimestamp);
  core.damage = core.damage.flatMap((other) => (other === range ? remainingDamage : other));
  // A read that is in progress sees the new version and starts again.
  core.version++;
  await core.saveState();
  // Calls the `onProgress` callback of the log's owner.
  core.notifyProgress();
  return true;
}
