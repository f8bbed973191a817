import { expect, test } from "vitest";
import { type LinkSample, LinkWatch } from "./link-watch.ts";

const MB = 1_000_000;

/** Watches 30 MB of work on a link of 1 MB/s, with one sample for each second. */
function watchFor(seconds: number, sampleAt: (second: number) => Partial<LinkSample>): void {
  const watch = new LinkWatch({ roundTripMs: 300, queueMs: 50, bytesPerSecond: MB }, { usefulBytes: 30 * MB, stepBytes: MB });
  for (let second = 1; second <= seconds; second += 1)
    watch.check({ elapsedMs: 1_000, bytesPerSecond: MB, carriedBytes: second * MB, progress: second, ...sampleAt(second) });
}

test("work that advances with its link passes", () => {
  expect(() => watchFor(30, () => ({}))).not.toThrow();
});

test("work that stalls while its link moves bytes violates N1", () => {
  expect(() => watchFor(30, (second) => ({ progress: Math.min(second, 3) }))).toThrow("N1: the work has not advanced for 14000 ms");
});

test("the same stall passes while the link has a tenth of its bandwidth", () => {
  expect(() => watchFor(30, (second) => ({ progress: Math.min(second, 3), bytesPerSecond: MB / 10 }))).not.toThrow();
});

test("work that advances, but leaves its link idle, violates N1", () => {
  expect(() => watchFor(300, (second) => ({ carriedBytes: (second * MB) / 10 }))).toThrow("N1: the work is not done");
});

test("a link that carries more than twice the useful bytes violates N2", () => {
  expect(() => watchFor(61, () => ({}))).toThrow("N2: the link has carried 61000000 bytes");
});
