import { inspectSegment } from "../segment/inspect.ts";
import type { LogPosition, Segment } from "../segment/segment.ts";
import type { ReadableFile } from "../segment/unreadable.ts";
import type { LogCore } from "./core.ts";
import { coversOffsets } from "./damage.ts";
import { writtenEnd } from "./rescan-segment.ts";
import { uncachedFile } from "./uncached-file.ts";

/** The scrub's rate limit charges each read at least this many bytes, because a small read costs a disk seek too. */
export const MIN_SCRUBBED_BYTES = 64 << 10;

/**
 * Called before each read of a scrub, which waits for the promise, and ends if it rejects.
 * @param reached the position from which another scrub could continue
 */
export type ScrubPace = (reached: LogPosition, bytes: number) => Promise<void>;

/** Reads the batches that a log has now from the disk, and verifies them. The log may change meanwhile, which looks like damage too.
 * @param rescan is called for a segment that looks damaged, to scan it while the log cannot change */
export async function scrub(
  core: LogCore,
  from: LogPosition | null,
  pace: ScrubPace,
  rescan: (segment: Segment) => Promise<void>,
): Promise<void> {
  for (const segment of core.segments.filter(({ base }) => base >= (from?.segmentBase ?? 0))) {
    const start = segment.base === from?.segmentBase ? from : { segmentBase: segment.base, offset: segment.base, position: 0 };
    if (segment.onDisk && (await looksDamaged(core, segment, start, pace))) await rescan(segment);
  }
}

async function looksDamaged(core: LogCore, segment: Segment, start: LogPosition, pace: ScrubPace): Promise<boolean> {
  const file = uncachedFile(core, segment);
  const mark = writtenEnd(core, segment);
  let { offset, position } = start;
  const paced: ReadableFile = {
    size: () => file.size(),
    async read(into, at) {
      await pace({ segmentBase: segment.base, offset, position }, Math.max(into.length, MIN_SCRUBBED_BYTES));
      return file.read(into, at);
    },
  };
  const { damage } = await inspectSegment({
    file: paced,
    sizeBytes: mark.position,
    from: { offset, position, lastEpoch: -1 },
    mark,
    epochs: core.epochs,
    epochsKnownUntil: mark.offset,
    yieldsTo: core.resources.clock,
    onBatch({ lastOffset, sizeBytes }, _batch, at) {
      offset = lastOffset + 1;
      position = at + sizeBytes;
    },
  });
  return damage.some((range) => range.until > core.startOffset && !coversOffsets(core.damage, range));
}
