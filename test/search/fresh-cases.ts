// Runs the tests that draw their cases, with another seed than `npm test` and CI use, and with every case of each sweep.
import { parseOptions } from "../support/parse-options.ts";
import { runVitest, testFilesWith } from "../support/run-vitest.ts";
import { wholeNumber } from "../support/whole-number.ts";

const usage = `npm run suite fresh-cases -- [options]
  --seed N      is added to the seed of every test (1)
  --only WHAT   "properties" (the tests with fast-check), "sweeps" (those over crash points, bits and seeds), or a part of a file's path
  --part        runs only a quarter of those files, which the seed chooses`;

/** The search has suites of their own for these, or they draw nothing and only grow with the stride. */
const LEFT_OUT = /^(test\/(console|fuzz|powerloss|streams)|packages\/(quorum|simulator))\//;

const PARTS = 4;

const values = parseOptions(usage, {
  seed: { type: "string", default: "1" },
  only: { type: "string", default: "" },
  part: { type: "boolean", default: false },
  help: { type: "boolean", default: false },
});

function chosenFiles(only: string): string[] {
  const properties = testFilesWith(/"fast-check"|framedContract/);
  const sweeps = testFilesWith(/SWEEP_/).filter((file) => !properties.includes(file) && !LEFT_OUT.test(file));
  if (only === "properties") return properties;
  if (only === "sweeps") return sweeps;
  return [...properties, ...sweeps].filter((file) => file.includes(only));
}

const seed = wholeNumber("seed", values.seed, usage);
const files = chosenFiles(values.only).filter((_, at) => !values.part || at % PARTS === seed % PARTS);
if (values.help) console.log(usage);
else if (files.length === 0) {
  console.error(`--only ${values.only}: no test that draws its cases has such a path\n${usage}`);
  process.exitCode = 2;
} else {
  runVitest(["--project", "!kafka", "--maxWorkers", "1", ...files], { SWEEP_SEED: String(seed), SWEEP_STRIDE: "1" });
}
