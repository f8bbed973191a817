// `npm run suite streams` runs many more seeds.
import { expect, test } from "vitest";
import { drawCase } from "./drawn/draw.ts";
import { runLocally } from "./drawn/run-locally.ts";
import { runOnCluster } from "./drawn/run-on-cluster.ts";

const stride = Number(process.env["SWEEP_STRIDE"]);
const seedsUpTo = (last: number): number[] => Array.from({ length: last }, (_, at) => at + 1);

// Seed 924 has a task that waits while two of its notes are on their way.
test.each([...seedsUpTo(Math.floor(160 / stride)), 924])(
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
