import { inspectSegment } from "../segment/inspect.ts";
import type { Segment } from "../segment/segment.ts";
import type { ReadableFile } from "../segment/unreadable.ts";
import { type DamageRange, mergeDamage } from "./damage.ts";
import type { EpochCache } from "./epoch-cache.ts";

/** Whether an operator can end the damage by restoring the segment's file from a copy. */
export function isRestorable({ status, startPosition, endPosition }: DamageRange): boolean {
  return status !== "accepted" && endPosition > startPosition;
}

/**
 * Verifies the damaged bytes of a segment again.
 * @returns in `left` the damage that is left of the whole log, or null if no batch is back
 */
export async function damageAfterRestore(
  file: ReadableFile,
  segment: Segment,
  damage: readonly DamageRange[],
  epochs: EpochCache,
): Promise<{ left: DamageRange[] | null; hasReadErrors: boolean }> {
  const ranges = damage.filter(({ segmentBase, status }) => segmentBase === segment.base && status !== "accepted");
  const [first, last] = [ranges[0], ranges.at(-1)];
  if (first === undefined || last === undefined) return { left: null, hasReadErrors: false };
  let isAnyBack = false;
  const found = await inspectSegment({
    file,
    sizeBytes: Math.min(await file.size(), last.endPosition),
    from: { offset: first.from, position: first.startPosition, lastEpoch: -1 },
    mark: { offset: last.until, position: last.endPosition, headerCrc: null },
    epochs,
    epochsKnownUntil: last.until,
    onBatch({ baseOffset, maxTimestamp }) {
      isAnyBack ||= ranges.some(({ from, until }) => from <= baseOffset && baseOffset < until);
      segment.raiseMaxTimestamp(maxTimestamp);
    },
  });
  const { hasReadErrors } = found;
  if (!isAnyBack || found.endPosition !== last.endPosition) return { left: null, hasReadErrors };
  const left = found.damage.map((bytes): DamageRange => ({ ...bytes, segmentBase: segment.base, status: "damaged" }));
  const elsewhere = damage.filter((range) => !ranges.includes(range));
  return { left: mergeDamage(elsewhere, left), hasReadErrors };
}
