import { expect, test } from "vitest";
import { faults } from "./faults/all.ts";
import { matrix } from "./matrix.ts";

test("every kind of fault appears exactly once in the fault matrix", () => {
  const named = matrix.flatMap(({ kinds = [] }) => kinds);
  expect(named.toSorted()).toEqual(faults.map(({ name }) => name).toSorted());
});
