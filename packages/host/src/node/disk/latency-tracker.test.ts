import { expect, test } from "vitest";
import { LatencyTracker } from "./latency-tracker.ts";

test.each([
  { ms: 20, busyMs: 20, isFast: true },
  { ms: 20, busyMs: 5, isFast: false },
  { ms: 500, busyMs: 500, isFast: false },
])("after a stall, operations of $ms ms beside $busyMs ms of other work count as fast: $isFast", ({ ms, busyMs, isFast }) => {
  const tracker = new LatencyTracker();
  tracker.record(100, 0);
  expect(tracker.isFast).toBe(false);
  for (let count = 0; count < 20; count++) tracker.record(ms, 0, busyMs);
  expect(tracker.isFast).toBe(isFast);
});
