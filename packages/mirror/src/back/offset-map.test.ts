import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type Run, translate } from "./offset-map.ts";

test("an offset translates to the target offset of its record, or of the next record if it has none", () => {
  const runs: Run[] = [
    [10, 100, 2],
    [15, 102, 1],
  ];
  expect([0, 10, 11, 12, 15, 16].map((offset) => translate(runs, offset))).toEqual([100, 100, 101, 102, 102, null]);
});

test("translating an offset with runs gives the same result as searching a list of all records", async () => {
  const layout = fc.array(fc.record({ sourceGap: fc.nat(3), targetGap: fc.nat(3), count: fc.integer({ min: 1, max: 4 }) }));
  await fc.assert(
    fc.property(layout, (shapes) => {
      const runs: Run[] = [];
      const records: { source: number; target: number }[] = [];
      const next = { source: 0, target: 0 };
      for (const { sourceGap, targetGap, count } of shapes) {
        next.source += sourceGap;
        next.target += targetGap;
        runs.push([next.source, next.target, count]);
        for (let at = 0; at < count; at++) records.push({ source: next.source++, target: next.target++ });
      }
      const offsets = Array.from({ length: next.source + 2 }, (_, offset) => offset);
      expect(offsets.map((offset) => translate(runs, offset))).toEqual(
        offsets.map((offset) => records.find(({ source }) => source >= offset)?.target ?? null),
      );
    }),
  );
});
