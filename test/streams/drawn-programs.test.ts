// `npm run suite streams` runs many more seeds.
import { expect, test } from "vitest";
import { drawBasicCase, drawCase } from "./drawn/draw.ts";
import { runLocally } from "./drawn/run-locally.ts";
import { runOnCluster } from "./drawn/run-on-cluster.ts";

const stride = Number(process.env["SWEEP_STRIDE"]);
const seedsUpTo = (last: number): number[] => Array.from({ length: last }, (_, at) => at + 1);

// Seed 924 has a task that waits while two of its notes are on their way. Seed 1787 joins one table before and after `keyBy`.
test.each([924, 1787])("a drawn program that once failed agrees with the reference (seed %i)", async (seed) => {
  const drawn = drawBasicCase(seed);
  expect([...(await runLocally(drawn)), ...(await runOnCluster(drawn))]).toEqual([]);
});

test.each(seedsUpTo(Math.floor(160 / stride)))(
  "a drawn program agrees with the reference, whatever its processes, pace and restarts (seed %i)",
  async (seed) => {
    expect(await runOnCluster(drawCase(seed))).toEqual([]);
  },
);

test.each(seedsUpTo(Math.ceil(16 / stride)))("a drawn program agrees with the reference on Kafka's protocol (seed %i)", async (seed) => {
  expect(await runOnCluster(drawCase(seed), "kafka")).toEqual([]);
});

test("drawn programs agree with the reference in `testProgram`", async () => {
  for (const seed of seedsUpTo(1_000 / stride))
    expect({ seed, differences: await runLocally(drawCase(seed)) }).toEqual({ seed, differences: [] });
});
