import { expect, test } from "vitest";
import { getOrCreate, lowerBound, splitBySize } from "./collections.ts";

test("a value is created once, even if it is falsy", () => {
  const map = new Map<string, number>();
  expect([0, 1].map((value) => getOrCreate(map, "a", () => value))).toEqual([0, 0]);
});

test("an item above the size limit is a part of its own", () => {
  expect([...splitBySize([9, 1, 2, 1], 3, (size) => size)]).toEqual([[9], [1, 2], [1]]);
});

test("the binary search finds every boundary", () => {
  for (let count = 0; count < 9; count++)
    for (let bound = 0; bound <= count; bound++) expect(lowerBound(count, (at) => at < bound)).toBe(bound);
});
