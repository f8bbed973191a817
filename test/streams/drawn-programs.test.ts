// `npm run suite streams` runs many more seeds.
import { expect, test } from "vitest";
import { type Case, FIRST_MS, HOUR_MS, KEYS, MAIN_TOPIC } from "./drawn/case.ts";
import { drawChangingTables } from "./drawn/changing-tables.ts";
import { drawBasicCase, drawCase, drawCaseWithPlainTables } from "./drawn/draw.ts";
import { runLocally } from "./drawn/run-locally.ts";
import { runOnCluster } from "./drawn/run-on-cluster.ts";

const stride = Number(process.env["SWEEP_STRIDE"]);
const seedsUpTo = (last: number): number[] => Array.from({ length: last }, (_, at) => at + 1);

// Seed 924 has a task that waits while two of its notes are on their way. Seed 1787 joins one table before and after `keyBy`.
test.each([924, 1787])("a random program that once failed agrees with the reference (seed %i)", async (seed) => {
  const drawn = drawBasicCase(seed);
  expect([...(await runLocally(drawn)), ...(await runOnCluster(drawn))]).toEqual([]);
});

// Seed 12284 repeats the changes of a grouped table. In 14641 a join gets a record while it asks whether its writers are done. In 30032
// alarms follow a join that has nothing more to emit.
test.each([12284, 14641, 30032])("a random program with all steps that once failed agrees with the reference (seed %i)", async (seed) => {
  const drawn = drawCaseWithPlainTables(seed);
  expect([...(await runLocally(drawn)), ...(await runOnCluster(drawn))]).toEqual([]);
});

/** Two topics with one partition get records in turn, an hour apart. */
const alternating: Omit<Case, "seed" | "steps"> = {
  input: Array.from({ length: 80 }, (_, at) => ({
    topic: at % 2 === 0 ? MAIN_TOPIC : "other",
    partition: 0,
    key: `k${((at * at) % 7) % KEYS.length}`,
    value: at,
    timestamp: FIRST_MS + at * HOUR_MS,
  })),
  partitions: 1,
  hasStragglers: false,
  backlog: 0,
  processes: 1,
  restarts: [],
  guarantee: "at-least-once",
  idles: false,
};

test.each([3, 4, 5])(
  "a record on its way through keyBy is not made late by a newer one of the join's other side (seed %i)",
  async (seed) => {
    const join = { kind: "join", method: "outerJoin", topic: "other", keys: 2, otherKeys: null, withinMs: 60_000, graceMs: 0 } as const;
    const input = alternating.input.map((record) =>
      record.topic === MAIN_TOPIC ? { ...record, key: "k3" } : { ...record, key: "k1", partition: 1 },
    );
    expect(await runOnCluster({ ...alternating, seed, steps: [join], partitions: 2, processes: 2, input })).toEqual([]);
  },
);

test.each([2, 3])("at least once, a crash does not remove a table's row from its group twice (seed %i)", async (seed) => {
  const steps = [
    { kind: "merge", topic: "other", keys: null },
    { kind: "regroup", keys: null },
  ] as const;
  const restarts = Array.from({ length: 8 }, () => ({ process: 0, afterMs: 1_500, how: "kill", downMs: 0 }) as const);
  expect(await runOnCluster({ ...alternating, seed, steps, restarts })).toEqual([]);
});

test.each(seedsUpTo(Math.floor(160 / stride)))(
  "a random program agrees with the reference, whatever its processes, pace and restarts (seed %i)",
  async (seed) => {
    expect(await runOnCluster(drawCase(seed))).toEqual([]);
  },
);

test.each(seedsUpTo(Math.ceil(16 / stride)))("a random program agrees with the reference on Kafka's protocol (seed %i)", async (seed) => {
  expect(await runOnCluster(drawCase(seed), "kafka")).toEqual([]);
});

test.each(seedsUpTo(Math.ceil(80 / stride)))(
  "a random join with a computed table finds the changes up to each record's time, and no later ones (seed %i)",
  async (seed) => {
    const { drawn, subject, joins } = drawChangingTables(seed);
    expect(await runOnCluster(drawn, seed % 5 === 0 ? "kafka" : "grpc", subject), JSON.stringify(joins)).toEqual([]);
  },
);

test("random programs agree with the reference in `testProgram`", async () => {
  for (const seed of seedsUpTo(1_000 / stride))
    expect({ seed, differences: await runLocally(drawCase(seed)) }).toEqual({ seed, differences: [] });
});
