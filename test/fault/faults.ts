import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { SABOTAGE_NAMES, sabotages } from "../simulation/sabotages.ts";
import { runFaults } from "./fault-run.ts";
import { matrix, matrixLines } from "./matrix.ts";
import { isApart, runApart, whyNotApart } from "../rigs/faulty/apart.ts";

const brokenSyncs = ["sync-is-a-lie", "answer-before-sync"];
const usage = `npm run suite faults -- [options]
  --rounds N      so many faults, one after the other, under load (50)
  --minutes N     no new one begins after so many
  --seed S        the choices of a former run
  --only KIND,…   these kinds alone: ${matrix.flatMap(({ kinds = [] }) => kinds).join(", ")}
  --pairs         two at a time
  --sabotage NAME every node is a build with this mistake, which must be found out: ${[...brokenSyncs, ...SABOTAGE_NAMES].join(", ")}`;
const { values } = parseArgs({
  options: {
    help: { type: "boolean", default: false },
    seed: { type: "string" },
    rounds: { type: "string", default: "50" },
    minutes: { type: "string", default: "Infinity" },
    pairs: { type: "boolean", default: false },
    only: { type: "string", default: "" },
    sabotage: { type: "string" },
  },
});
if (values.help) {
  console.log(usage);
  process.exit();
}
const missingGuard = SABOTAGE_NAMES.find((name) => name === values.sabotage);
if (values.sabotage !== undefined && missingGuard === undefined && !brokenSyncs.includes(values.sabotage))
  throw new Error(`--sabotage ${values.sabotage}: choose one of ${[...brokenSyncs, ...SABOTAGE_NAMES].join(", ")}`);
/** A preloaded file that breaks a node's syncs in one of these ways. */
const brokenSync = fileURLToPath(new URL("../powerloss/broken-sync.cjs", import.meta.url));
const why = isApart ? null : whyNotApart();
if (!isApart && why === null) process.exitCode = await runApart(fileURLToPath(import.meta.url), process.argv.slice(2));
else process.exitCode = await main(why);

async function main(whyTogether: string | null): Promise<number> {
  const seed = values.seed === undefined ? Date.now() % 1_000_000 : Number(values.seed);
  const rounds = Number(values.rounds);
  const only = values.only.split(",").filter((name) => name !== "");
  const print = (line: string): void => console.log(line);
  print(`${rounds} rounds, seed ${seed}`);
  const { sabotage } = values;
  if (sabotage !== undefined) print(`Every node is sabotaged: ${sabotage}`);
  const env =
    sabotage === undefined || missingGuard !== undefined ? {} : { NODE_OPTIONS: `--require ${brokenSync}`, BROKEN_SYNC: sabotage };
  const directory = await mkdtemp(join(tmpdir(), "ottla-faults-"));
  const choices = [
    `--seed ${seed} --rounds ${rounds}`,
    ...(only.length > 0 ? [`--only ${only.join(",")}`] : []),
    ...(values.pairs ? ["--pairs"] : []),
    ...(sabotage === undefined ? [] : [`--sabotage ${sabotage}`]),
  ];
  const repeat = `npm run suite faults -- ${choices.join(" ")}`;
  let hasPassed = false;
  try {
    const { acknowledged, unknown, anomalies, happened, lacks } = await runFaults({
      seed,
      rounds,
      minutes: Number(values.minutes),
      directory,
      whyTogether,
      only,
      pairs: values.pairs,
      env,
      sabotage: missingGuard === undefined ? [] : sabotages[missingGuard],
      print,
    });
    const count = (kind: string): number => anomalies.filter((anomaly) => anomaly.kind === kind).length;
    for (const line of matrixLines(happened, lacks, only)) print(line);
    print(
      `${acknowledged} records acknowledged, ${unknown} of unknown outcome: lost ${count("lost")}, doubled ${count("doubled")}, out of order ${count("reordered")}, diverged ${count("diverged")}, ${anomalies.length} anomalies in all`,
    );
    for (const { kind, text } of anomalies.slice(0, 20)) print(`${kind}: ${text}`);
    hasPassed = anomalies.length === 0;
    if (!hasPassed) print(`The same choices again: ${repeat}`);
    return hasPassed ? 0 : 1;
  } catch (error) {
    print(`FAILED: ${error instanceof Error ? error.stack : String(error)}\nThe same choices again: ${repeat}`);
    return 1;
  } finally {
    // A seed does not repeat the timing, so the disks may be the only evidence of a failure. A sabotaged run is meant to fail.
    if (hasPassed || sabotage !== undefined) await rm(directory, { recursive: true, force: true });
    else print(`The nodes' disks are kept in ${directory}`);
  }
}
