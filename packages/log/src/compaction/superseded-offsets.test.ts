import * as fc from "fast-check";
import { expect, test } from "vitest";
import { SupersededOffsets } from "./superseded-offsets.ts";

test("the bits say the same of each offset and of each range as a plain set", { tags: "slow" }, async () => {
  await fc.assert(
    fc.property(
      fc.nat(2 ** 40),
      fc.integer({ min: 1, max: 200 }),
      fc.array(fc.nat(220)),
      fc.nat(199),
      fc.nat(199),
      (from, size, added, a, b) => {
        const offsets = new SupersededOffsets(from, from + size, 1_000);
        const twin = new Set<number>();
        for (const at of added) {
          offsets.add(from + at);
          if (at < size) twin.add(at);
        }
        for (let at = 0; at < size; at++) expect(offsets.has(from + at)).toBe(twin.has(at));
        const [first, last] = [Math.min(a, b), Math.max(a, b)];
        const within = [...twin].filter((at) => at >= first && at <= last).length;
        expect(offsets.hasAll(from + first, from + last, within)).toBe(last < size);
        expect(offsets.hasAll(from + first, from + last, within + 1)).toBe(false);
      },
    ),
  );
});

test("the set covers only as many offsets as fit into its memory limit", () => {
  const offsets = new SupersededOffsets(100, 10_000, 4);
  expect([99, 100, 131, 132].map((offset) => offsets.covers(offset))).toEqual([false, true, true, false]);
  expect(offsets.sizeBytes).toBe(4);
});
