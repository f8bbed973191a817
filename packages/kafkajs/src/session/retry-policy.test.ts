import * as fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import { MAX_TIMEOUT_MS, RetryPolicy } from "./retry-policy.ts";

test("the retry backoff doubles from 300 ms up to 30 s, and the deadline is the sum of five backoffs", () => {
  const policy = new RetryPolicy({ factor: 0 });
  expect([0, 1, 6, 7, 5_000].map((retry) => policy.waitMs(retry))).toEqual([300, 600, 19_200, 30_000, 30_000]);
  expect(policy.totalMs).toBe(300 + 600 + 1_200 + 2_400 + 4_800);
});

test("requests are retried for as long as the sum of all backoffs", async () => {
  const anyOptions = fc.record({
    retries: fc.integer({ min: 0, max: 300 }),
    initialRetryTime: fc.integer({ min: 1, max: 1_000 }),
    maxRetryTime: fc.integer({ min: 1, max: 60_000 }),
    multiplier: fc.integer({ min: 1, max: 4 }),
  });
  await fc.assert(
    fc.property(anyOptions, (options) => {
      const policy = new RetryPolicy({ ...options, factor: 0 });
      const waits = Array.from({ length: options.retries }, (_, retry) => policy.waitMs(retry));
      expect(policy.totalMs).toBe(waits.reduce((sum, ms) => sum + ms, 0));
    }),
  );
});

test.each([{ retries: Infinity }, { retries: Number.MAX_SAFE_INTEGER, initialRetryTime: 0 }, { retries: Infinity, maxRetryTime: 0 }])(
  "endless retries get the longest timeout of the client (%o)",
  (options) => {
    expect(new RetryPolicy(options).totalMs).toBe(MAX_TIMEOUT_MS);
  },
);

test("the jitter goes both ways, but not beyond maxRetryTime", () => {
  const random = vi.spyOn(Math, "random");
  onTestFinished(() => random.mockRestore());
  const policy = new RetryPolicy({ initialRetryTime: 1_000, maxRetryTime: 2_000, factor: 0.5 });
  random.mockReturnValue(0);
  expect([policy.waitMs(0), policy.waitMs(1)]).toEqual([500, 1_000]);
  random.mockReturnValue(0.75);
  expect([policy.waitMs(0), policy.waitMs(1)]).toEqual([1_250, 2_000]);
});
