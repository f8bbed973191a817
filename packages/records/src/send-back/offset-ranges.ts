/** The offsets from the first number up to the second, which is exclusive. */
export type OffsetRange = readonly [from: number, until: number];

/** Adds ranges to others.
 * @returns ascending ranges that neither overlap nor touch */
export function mergeRanges(...lists: readonly (readonly OffsetRange[])[]): OffsetRange[] {
  const merged: [number, number][] = [];
  for (const [from, until] of lists.flat().toSorted(([one], [other]) => one - other)) {
    const last = merged.at(-1);
    if (last !== undefined && from <= last[1]) last[1] = Math.max(last[1], until);
    else if (from < until) merged.push([from, until]);
  }
  return merged;
}

export function isInRanges(ranges: readonly OffsetRange[], offset: number): boolean {
  return ranges.some(([from, until]) => from <= offset && offset < until);
}
