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

test("reads that wait for the disk now and then are fast on average, but not steady", () => {
  const latency = new LatencyTracker();
  const read = (mebibytes: number) => Array.from({ length: mebibytes }, () => latency.record(0.3, 1 << 20));
  read(64);
  expect(latency.isSteady).toBe(true);
  latency.record(8, 1 << 20);
  read(63);
  expect([latency.isFast, latency.isSteady]).toEqual([true, false]);
});

test("a slow read ends the steady state only if the disk was read", () => {
  let blocks = 0;
  const latency = new LatencyTracker(() => blocks);
  for (let round = 0; round < 2; round++) {
    latency.record(20, 64 << 20);
    latency.record(8, 1 << 20);
    expect(latency.isSteady).toBe(true);
    blocks += 2048;
    latency.record(8, 1 << 20);
    expect(latency.isSteady).toBe(false);
  }
});
