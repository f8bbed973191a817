import { assert, batches, setBaseOffset, setLeaderEpoch } from "@ottla/protocol";
import type { Replacement } from "../compaction/replace-damage.ts";
import { Segment } from "../segment/segment.ts";
import type { LogCore } from "./core.ts";
import type { DamageRange } from "./damage.ts";

/**
 * Gives batches of one offset each the first offsets of the damaged range that begins at `from`, and the leader epochs of those offsets.
 * @returns a replacement with as many of them as the range has offsets
 */
export function placeInGap(core: LogCore, from: number, wanted: readonly Uint8Array[]): Replacement {
  const range = core.damage.find((each) => each.from === from);
  assert(range !== undefined, `no gap of log ${core.name} begins at offset ${from}`);
  addSegmentIfMissing(core, range);
  const placed = wanted.slice(0, range.until - from);
  let maxTimestamp = -1;
  for (const [at, batch] of placed.entries()) {
    setBaseOffset(batch, from + at);
    setLeaderEpoch(batch, core.epochs.at(from + at) ?? 0);
    for (const { header } of batches(batch)) {
      assert(header.lastOffsetDelta === 0, `a batch for the gap at offset ${from} of log ${core.name} has several offsets`);
      maxTimestamp = Math.max(maxTimestamp, header.maxTimestamp);
    }
  }
  return { range, batches: placed, from, until: from + placed.length, maxTimestamp };
}

/** A gap that a follower has skipped lies between two segments. */
function addSegmentIfMissing(core: LogCore, { segmentBase, until }: DamageRange): void {
  if (core.segments.some(({ base }) => base === segmentBase)) return;
  const segment = new Segment(segmentBase);
  segment.endOffset = core.damage.findLast((each) => each.segmentBase === segmentBase)?.until ?? until;
  segment.createdMs = segment.modifiedMs = core.resources.clock.wallMs();
  core.segments = [...core.segments, segment].sort((one, other) => one.base - other.base);
}
