import { expect, test } from "vitest";
import { localStartAfterRetention } from "./tiered-retention.ts";

test("a segment with a timestamp in the future leaves the disk by the time of its last write", () => {
  const segments = [
    { baseOffset: 0, endOffset: 10, sizeBytes: 1, newestMs: 1_000_000, modifiedMs: 100 },
    { baseOffset: 10, endOffset: 20, sizeBytes: 1, newestMs: 200, modifiedMs: 200 },
  ];
  const startAt = (nowMs: number): number => localStartAfterRetention(segments, { ms: 1000, bytes: -1 }, nowMs, 20);
  expect([1000, 1150, 1250].map(startAt)).toEqual([0, 10, 20]);
});
