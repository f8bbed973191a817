import type { Logger } from "@ottla/host";
import { formatRange } from "@ottla/protocol";
import type { DamagedBytes } from "../segment/inspect.ts";
import { type Segment, segmentName } from "../segment/segment.ts";

/**
 * The status of a damaged range. `damaged`: other replicas may have the records. `lost`: no replica has them; reads fail. `accepted`: an
 * operator gave them up; reads skip them. The index in this list is the code that is stored on disk.
 */
export const damageStatuses = ["damaged", "accepted", "lost"] as const;
export type DamageStatus = (typeof damageStatuses)[number];

/**
 * A range of offsets whose bytes are damaged or missing: the offsets `from` to `until` (exclusive), at the bytes `startPosition` to
 * `endPosition` of the segment with the base offset `segmentBase`.
 */
export interface DamageRange extends DamagedBytes {
  readonly segmentBase: number;
  readonly status: DamageStatus;
}

/** Whether ranges, which are in order, have all offsets of another. Gaps that adjoin are found as one. */
export function coversOffsets(known: readonly DamageRange[], { from, until }: Pick<DamageRange, "from" | "until">): boolean {
  let next = from;
  for (const range of known) {
    if (range.from > next || range.until < next) continue;
    if (range.until >= until) return true;
    next = range.until;
  }
  return false;
}

/** Merges newly found ranges into the known ones, in order of offset. A range that is already known keeps its status. */
export function mergeDamage(known: readonly DamageRange[], found: readonly DamageRange[]): DamageRange[] {
  const added = found.filter((range) => !known.some((other) => other.from <= range.from && range.until <= other.until));
  const kept = known.filter((range) => !added.some((other) => other.from <= range.from && range.until <= other.until));
  return [...kept, ...added].sort((a, b) => a.from - b.from);
}

/**
 * Splits the range that contains `offset` in two, the second of which begins there. It is unknown which bytes belonged to which part, so
 * all bytes are assigned to the second part.
 */
export function splitDamage(ranges: readonly DamageRange[], offset: number): DamageRange[] {
  return ranges.flatMap((range) =>
    range.from < offset && offset < range.until
      ? [
          { ...range, until: offset, endPosition: range.startPosition },
          { ...range, from: offset },
        ]
      : range,
  );
}

/**
 * Keeps the ranges that overlap the offsets from `start` to `end` (exclusive). A deleted one stays as accepted while it is in the segment
 * with the start, because a read must know where to go on after its bytes.
 */
export function clipDamage(ranges: readonly DamageRange[], segments: readonly Segment[], start: number, end: number): DamageRange[] {
  const firstBase = segments.findLast(({ base }) => base <= start)?.base;
  return ranges.flatMap((range) => {
    if (range.until > start) return range.from < end ? range : [];
    if (range.segmentBase !== firstBase) return [];
    return range.status === "accepted" ? range : { ...range, status: "accepted" };
  });
}

export function logDamage(logger: Logger, log: { readonly name: string; readonly path: string }, range: DamageRange): void {
  logger.error(
    { log: log.name, file: `${log.path}/${segmentName(range.segmentBase)}`, ...range },
    `Log ${log.name} is damaged at ${formatRange(range)} on this node. If another replica has these records, they are repaired automatically. Run ottla cluster status to see whether you must act`,
  );
}
