import * as fc from "fast-check";
import { expect, test } from "vitest";
import { editDistance, nearestName } from "./nearest.ts";

test("an inserted, missing, wrong or swapped letter is a distance of one", () => {
  expect(["retentoin", "retenton", "retentiion", "retentiom"].map((slip) => editDistance(slip, "retention"))).toEqual([1, 1, 1, 1]);
});

test("the distance is symmetric, and zero only between equal texts", async () => {
  const word = fc.string({ maxLength: 12, unit: fc.constantFrom("a", "b", ".") });
  await fc.assert(
    fc.property(word, word, (a, b) => {
      const distance = editDistance(a, b);
      expect(distance).toBe(editDistance(b, a));
      expect(distance === 0).toBe(a === b);
      expect(distance).toBeGreaterThanOrEqual(Math.abs(a.length - b.length));
      expect(distance).toBeLessThanOrEqual(Math.max(a.length, b.length));
    }),
  );
});

test("dashes, underscores and capitals do not matter, and an unrelated name has no nearest one", () => {
  expect(nearestName("Data_Dir", ["data.dir", "node.id"])).toBe("data.dir");
  expect(nearestName("something.else.entirely", ["data.dir", "node.id"])).toBeNull();
});
