import { expect, test } from "vitest";
import { LatencyTracker } from "./latency-tracker.ts";

test.each([
  { ms: 20, busyMs: 20, isFast: true },
  { ms: 20, busyMs: 5, isFast: false },
  { ms: 500, busyMs: 500, isFast: false },
])("after a stall, operations of $ms ms beside $busyMs ms of other work count as fast: $isFast", ({ ms, busyMs, isFast }) => {
  const tracker = new LatencyTracker();
  tracker.recordBlocking(0, 100, 0);
  expect(tracker.isFast).toBe(false);
  for (let nowMs = 100; nowMs < 2000; nowMs += ms) tracker.recordInPool(nowMs, nowMs + ms, 0, busyMs);
  expect(tracker.isFast).toBe(isFast);
});

test("occasional slow reads leave the disk fast on average, but no longer steady", () => {
  const latency = new LatencyTracker();
  const read = (mebibytes: number) => Array.from({ length: mebibytes }, () => latency.recordBlocking(0, 0.3, 1 << 20));
  read(64);
  expect(latency.isSteady).toBe(true);
  latency.recordBlocking(0, 8, 1 << 20);
  read(63);
  expect([latency.isFast, latency.isSteady]).toEqual([true, false]);
});

test("a slow read ends the steady state only if the disk was read", () => {
  let blocks = 0;
  const latency = new LatencyTracker(() => blocks);
  for (let round = 0; round < 2; round++) {
    latency.recordBlocking(0, 20, 64 << 20);
    latency.recordBlocking(0, 8, 1 << 20);
    expect(latency.isSteady).toBe(true);
    blocks += 2048;
    latency.recordBlocking(0, 8, 1 << 20);
    expect(latency.isSteady).toBe(false);
  }
});

test.each([8, 30])("a disk that needs %d ms for each write blocks a busy event loop for about a tenth of the time", (ms) => {
  const latency = new LatencyTracker();
  let blockedMs = 0;
  for (let nowMs = 0; nowMs < 10_000; nowMs += ms)
    if (latency.isFast) {
      blockedMs += ms;
      latency.recordBlocking(nowMs, nowMs + ms, 0);
    } else for (let writer = 0; writer < 16; writer++) latency.recordInPool(nowMs, nowMs + ms, 0, ms);
  expect(blockedMs).toBeGreaterThan(500);
  expect(blockedMs).toBeLessThan(1200);
});

test("a cached read that waited for a thread does not send the next ones to the thread pool", () => {
  const latency = new LatencyTracker(() => 4096);
  latency.recordInPool(0, 300, 1 << 20, 0);
  expect(latency.isFast).toBe(true);
});
