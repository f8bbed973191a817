// Invariants Q1 and Q2 of docs/internals/invariants.md.
import { delay, SeededRandom } from "@ottla/host";
import { createOutbox } from "@ottla/sql";
import { expect, test } from "vitest";
import { insert, numbered, usePGlite, world } from "./sql.test.kit.ts";

usePGlite();
const STEPS = 60;
const seeds = Array.from(
  { length: Math.ceil(10 / Number(process.env["SWEEP_STRIDE"])) },
  (_, at) => Number(process.env["SWEEP_SEED"]) + at + 1,
);

test.each(seeds)("records pass an outbox, a consumer and both again, once and in order (seed %i)", async (seed) => {
  await using w = await world();
  await w.create("chained");
  const random = new SeededRandom(seed);
  const failures: unknown[] = [];
  let hasFaults = false;
  const machines = numbered(3, "service").map((name) => w.machine(name));
  for (const machine of machines) {
    const disturb = async () => {
      const roll = hasFaults ? random.below(100) : Infinity;
      if (roll < 4) throw new Error("the connection is lost");
      if (roll > 5) return;
      // Long enough, at times, for the groups to give its work to others.
      machine.network.setFault({ stalled: true });
      await delay(w.clock, random.below(70_000));
      machine.network.setFault({});
    };
    const database = w.hooked(async (commit) => {
      const result = await disturb().then(commit);
      await disturb();
      return result;
    });
    const ottla = w.client(machine);
    const outbox = createOutbox(ottla, database);
    const consuming = ottla.consumer({ group: "g", topics: ["orders", "chained"] }).runExactlyOnce({
      database,
      eachRecord: (record, tx) => (record.topic === "orders" ? outbox.send(tx, "chained", { value: record.value }) : insert(record, tx)),
    });
    for (const each of [consuming, outbox.run({ pollIntervalMs: 2_000 })]) each.catch((error: unknown) => failures.push(error));
  }
  await w.clock.advance(10_000);

  hasFaults = true;
  const outbox = createOutbox(w.ottla, w.database);
  for (const value of numbered(STEPS)) {
    await w.database.transaction((tx) => outbox.send(tx, "orders", { value }));
    await w.clock.advance(random.below(6_000));
    // That restarts the cluster.
    if (random.below(30) === 0) await w.backUp();
  }
  hasFaults = false;
  await w.clock.advance(150_000);

  expect(failures).toEqual([]);
  expect([await w.values(), await w.values("chained"), await w.seen()]).toEqual(Array(3).fill(numbered(STEPS)));
});
