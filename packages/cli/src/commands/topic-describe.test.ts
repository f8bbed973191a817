import { expect, test } from "vitest";
import { recordTotal } from "./topic-describe.ts";

test("the record count of a topic is an upper bound, and a sum that leaves partitions out says so", () => {
  const known = { start: 2, end: 7 };
  expect(recordTotal([known, known])).toBe("At most 10 records");
  expect(recordTotal([known, { start: null, end: null }])).toBe(
    "At most 5 records in the partitions that are known: the leaders of 1 of 2 partitions do not answer",
  );
});
