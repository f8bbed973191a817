import { ManualClock, type Metric } from "@ottla/host";
import { expect, test } from "vitest";
import { VerdictMetric } from "./verdict-metric.ts";

function verdictIn({ values }: Metric): string[] {
  return values.flatMap((sample) => ("value" in sample && sample.value === 1 ? [String(sample.labels["verdict"])] : []));
}

test("scrapes share a verdict, do not wait long for the next one, and get unknown once it is old or judging fails", async () => {
  const clock = new ManualClock();
  const stuck = Promise.withResolvers<never>();
  let calls = 0;
  const metric = new VerdictMetric(clock, async () => (++calls === 1 ? { verdict: "healthy", partitions: 3 } : await stuck.promise));
  const scrape = async (): Promise<string[]> => verdictIn(await clock.run(metric.sample()));
  expect([await scrape(), await scrape(), calls]).toEqual([["healthy"], ["healthy"], 1]);
  await clock.advance(15_000);
  expect(await scrape()).toEqual(["healthy"]);
  await clock.advance(60_000);
  expect([await scrape(), calls]).toEqual([["unknown"], 2]);
  stuck.reject(new Error("no broker answers"));
  expect(await scrape()).toEqual(["unknown"]);
});

test("a large cluster is not judged more often after judging has failed", async () => {
  const clock = new ManualClock();
  let calls = 0;
  const metric = new VerdictMetric(clock, async () => {
    if (++calls > 1) throw new Error("no broker answers");
    return { verdict: "healthy", partitions: 10_000 };
  });
  for (const afterMs of [0, 50_000, 15_000, 15_000]) {
    await clock.advance(afterMs);
    await clock.run(metric.sample());
  }
  expect(calls).toBe(2);
});
