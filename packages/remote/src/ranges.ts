// Sets of offsets, as sorted lists of ranges that do not touch.

import type { pb } from "@ottla/protocol";

export type Ranges = readonly pb.OffsetRange[];

export function unionOf(...sets: readonly Ranges[]): pb.OffsetRange[] {
  const union: pb.OffsetRange[] = [];
  for (const { from, until } of sets.flat().sort((one, other) => one.from - other.from)) {
    const last = union.at(-1);
    if (last !== undefined && from <= last.until) last.until = Math.max(last.until, until);
    else if (from < until) union.push({ from, until });
  }
  return union;
}

export function without(set: Ranges, removed: Ranges): pb.OffsetRange[] {
  return removed.reduce<pb.OffsetRange[]>(
    (rest, cut) =>
      rest
        .flatMap(({ from, until }) => [
          { from, until: Math.min(until, cut.from) },
          { from: Math.max(from, cut.until), until },
        ])
        .filter(({ from, until }) => from < until),
    [...set],
  );
}

export function covers(set: Ranges, range: pb.OffsetRange): boolean {
  return set.some(({ from, until }) => from <= range.from && range.until <= until);
}

export function overlaps(set: Ranges, range: pb.OffsetRange): boolean {
  return set.some(({ from, until }) => from < range.until && range.from < until);
}

/** Joins the ranges that are closest to each other, until at most `count` ranges are left. */
export function coarsened(set: Ranges, count: number): pb.OffsetRange[] {
  const gaps = set.slice(1).map(({ from }, at) => ({ from: set[at]?.until ?? from, until: from }));
  gaps.sort((one, other) => one.until - one.from - (other.until - other.from));
  return unionOf(set, gaps.slice(0, Math.max(0, set.length - count)));
}
