import { expect, test } from "vitest";
import { trialName, Trials } from "./trials.ts";

const trialCount = 300 / Number(process.env["SWEEP_STRIDE"]);

test.each([
  ["Linux", 1],
  ["Windows", 2],
])("on %s, power failures and failed disk operations neither lose nor duplicate acknowledged records", async (_system, seed) => {
  const trials = await Trials.of(seed, null);
  const step = Math.floor(trials.all.length / trialCount);
  for (let at = 0; at < trials.all.length; at += step) {
    const trial = trials.all[at]!;
    const { findings } = await trials.run(trial);
    expect(findings, `npm run suite powerloss -- --seed ${seed} --only ${trialName(trial)}`).toEqual([]);
  }
});
