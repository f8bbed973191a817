// What the retention settings of a tiered topic delete.

import { MAX_CLOCK_LEAD_MS, type SegmentSummary } from "@ottla/log";
import type { pb } from "@ottla/protocol";
import { type BlobReader, readPage, sizeFrom } from "@ottla/remote";
import type { TopicSettings } from "@ottla/settings";

/** The value of local.retention.ms and local.retention.bytes that stands for the topic's retention. */
const AS_RETENTION = -2;
/** The disk is freed segment by segment, so the local retention should span several. */
const SEGMENTS_PER_RETENTION = 4;
const SEGMENT_BYTES_MIN = 1024 * 1024;
const SEGMENT_MS_MIN = 10_000;

/** A negative value means no limit. */
interface Limits {
  readonly ms: number;
  readonly bytes: number;
}

export function localLimits({ localRetentionMs, localRetentionBytes, retentionMs, retentionBytes }: TopicSettings): Limits {
  return {
    ms: localRetentionMs === AS_RETENTION ? retentionMs : localRetentionMs,
    bytes: localRetentionBytes === AS_RETENTION ? retentionBytes : localRetentionBytes,
  };
}

/** When the segments of a tiered topic roll at the latest. */
export function rollLimits(settings: TopicSettings): Limits {
  const { ms, bytes } = localLimits(settings);
  const partOf = (limit: number, min: number): number => (limit < 0 ? Infinity : Math.max(min, Math.floor(limit / SEGMENTS_PER_RETENTION)));
  return { ms: partOf(ms, SEGMENT_MS_MIN), bytes: partOf(bytes, SEGMENT_BYTES_MIN) };
}

/** The local start offset after deleting the oldest segments that exceed the limits and end at or below `upTo`; 0 if there are none. */
export function localStartAfterRetention(segments: readonly SegmentSummary[], { ms, bytes }: Limits, nowMs: number, upTo: number): number {
  let leftBytes = segments.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  let start = 0;
  for (const { endOffset, sizeBytes, newestMs, modifiedMs } of segments) {
    // One record with a timestamp in the future would keep its segment and all later ones on the disk.
    const ageMs = nowMs - (newestMs > nowMs ? modifiedMs : newestMs);
    const isDue = (ms >= 0 && ageMs > ms) || (bytes >= 0 && leftBytes > bytes);
    if (!isDue || endOffset > upTo || sizeBytes === 0) break;
    leftBytes -= sizeBytes;
    start = endOffset;
  }
  return start;
}

/** The log start offset after deleting the oldest extents that have expired, or without which the rest still has `limits.bytes`.
 * @param heldFrom records from this offset on do not expire */
export async function startAfterRetention(
  read: BlobReader,
  extents: readonly pb.Extent[],
  start: number,
  limits: Limits,
  nowMs: number,
  heldFrom = Infinity,
): Promise<number> {
  let excessBytes = limits.bytes < 0 ? -1 : (await sizeFrom(read, extents, start)) - limits.bytes;
  let offset = start;
  /** @returns whether all of them are deleted */
  const deleteFrom = async (some: readonly pb.Extent[]): Promise<boolean> => {
    for (const extent of some) {
      if (extent.endOffset <= offset) continue;
      const sizeBytes = await sizeFrom(read, [extent], offset);
      const isExpired = limits.ms >= 0 && nowMs - extent.newestMs > limits.ms && extent.endOffset <= heldFrom;
      if (isExpired || excessBytes >= sizeBytes) {
        excessBytes -= sizeBytes;
        offset = extent.endOffset;
      } else if (extent.level === 0 || !(await deleteFrom(await readPage(read, extent)))) return false;
    }
    return true;
  };
  await deleteFrom(extents);
  return offset;
}

/**
 * The extent that has the offset `start`, if only a timestamp in the future keeps retention from deleting it. Otherwise null. The extent
 * would be due for deletion if it was uploaded more than the retention time ago, or if a later extent has expired. The second rule also
 * works for extents from earlier builds, which did not store the time of an upload.
 */
export async function extentKeptByFutureTimestamp(
  read: BlobReader,
  extents: readonly pb.Extent[],
  start: number,
  { ms }: Limits,
  nowMs: number,
): Promise<pb.Extent | null> {
  const isOld = ({ newestMs, uploadedMs }: pb.Extent): boolean => nowMs - Math.min(newestMs, uploadedMs ?? Infinity) > ms;
  let hasOldLater = false;
  for (let page = extents; ;) {
    const [oldest, ...later] = page.filter(({ endOffset }) => endOffset > start);
    if (ms < 0 || oldest === undefined || oldest.maxTimestamp <= nowMs + MAX_CLOCK_LEAD_MS) return null;
    hasOldLater ||= later.some(isOld);
    if (oldest.level === 0) return hasOldLater || isOld(oldest) ? oldest : null;
    page = await readPage(read, oldest);
  }
}
