import { expect, test } from "vitest";
import { recordTotal } from "./topic-describe.ts";

test("the records of a topic are counted, and a sum that leaves partitions out says so", () => {
  const known = { start: 2, end: 7 };
  const unknown = { start: null, end: null };
  expect(recordTotal([known, known], { isCompacted: false })).toBe("10 records");
  expect(recordTotal([known, unknown, known], { isCompacted: false })).toBe(
    "At least 10 records: the leaders of 1 of 3 partitions do not answer",
  );
});

test("for a compacted topic, the record count is shown as an upper bound", () => {
  const known = { start: 2, end: 7 };
  expect(recordTotal([known, known], { isCompacted: true })).toBe("At most 10 records");
  expect(recordTotal([known, { start: null, end: null }], { isCompacted: true })).toBe(
    "At most 5 records in the partitions that are known: the leaders of 1 of 2 partitions do not answer",
  );
});
