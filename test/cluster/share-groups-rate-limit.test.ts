import { expect, test } from "vitest";
import { restorable } from "./restorable.test.kit.ts";

const JOBS = { shareGroup: "g", topics: ["jobs"] };

test("a worker keeps to its rate limit, and leaves the other jobs to other workers while it waits", async () => {
  await using cluster = await restorable(3);
  const { clock } = cluster;
  await cluster.fresh((ottla) => ottla.admin().createTopic({ name: "jobs", partitions: 3 }));
  await cluster.send(
    "jobs",
    Array.from({ length: 30 }, (_, at) => ({ partition: at % 3, value: "job" })),
  );
  const startsMs: number[] = [];
  const rateLimit = { max: 3, durationMs: 10_000 };
  void cluster
    .client()
    .consumer(JOBS)
    .run({ concurrency: 8, rateLimit, eachRecord: () => void startsMs.push(clock.monotonicMs()) });
  await clock.advance(22_000);
  expect(startsMs.slice(3).map((ms, at) => Math.floor((ms - startsMs[at]!) / 1_000))).toEqual(Array(6).fill(10));

  const attempts: number[] = [];
  void cluster
    .client()
    .consumer(JOBS)
    .run({ eachRecord: (_, { attempt }) => void attempts.push(attempt) });
  await clock.advance(7_000);
  expect([startsMs.length, attempts]).toEqual([9, Array(21).fill(1)]);
});

test.each([
  [5, "needs max and durationMs"],
  [{ max: 0, durationMs: 1 }, "from 1 to 1000000"],
  [{ max: 1_000_001, durationMs: 1 }, "from 1 to 1000000"],
  [{ max: 1_000_000, durationMs: 86_400_001 }, "from 1 to 86400000 ms"],
])("the rate limit %o is rejected", async (rateLimit, text) => {
  await using cluster = await restorable();
  await expect(async () =>
    cluster
      .client()
      .consumer(JOBS)
      .run({ rateLimit: rateLimit as never, eachRecord() {} }),
  ).rejects.toThrow(text);
});
