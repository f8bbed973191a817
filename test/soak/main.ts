import { spawnSync } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Edit } from "../support/edited-source.ts";
import { parseOptions } from "../support/parse-options.ts";
import { wholeNumber } from "../support/whole-number.ts";
import { bundleProgram } from "../support/bundle-program.ts";
import { LEAKS } from "./leaks.ts";
import { soakProcesses } from "./processes.ts";
import { judge } from "./samples.ts";

const USAGE = `npm run suite soak -- [options]
  --minutes N      how long real processes run (120); below 30, the warm-up may look like growth
  --days N         simulate this many days in place of that; below 60, the warm-up looks like growth
  --sabotage NAME  plant a leak (${Object.keys(LEAKS).join(", ")}); the run should fail
  --judge FILE     only judge the samples of another run`;

/** A new active controller waits for three such periods before it deletes objects, and jumps of the wall clock do not count. */
const SHORT_STORE_WATCH: Edit = {
  file: "packages/controller/src/backup/store-claim.ts",
  intact: "MAX_WATCH_MS = 600_000",
  broken: "MAX_WATCH_MS = 3_000",
};

const values = parseOptions(USAGE, {
  minutes: { type: "string", default: "120" },
  days: { type: "string" },
  sabotage: { type: "string", multiple: true, default: [] },
  judge: { type: "string" },
});
const minutes = wholeNumber("minutes", values.minutes, USAGE);
const days = values.days === undefined ? null : wholeNumber("days", values.days, USAGE);
const leaks = Object.entries(LEAKS).flatMap(([name, leak]) => (values.sabotage.includes(name) ? [leak] : []));
if (leaks.length < values.sabotage.length) {
  console.error(`--sabotage ${values.sabotage.join(", ")}: a leak is unknown or repeated\n${USAGE}`);
  process.exit(2);
}

judge(values.judge ?? (await soak()));

/** @returns the file of the samples */
async function soak(): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), "ottla-soak-"));
  const file = join(directory, "samples.jsonl");
  console.log(`Samples are written to ${file}`);
  if (days === null) await soakProcesses(directory, file, minutes, leaks);
  else {
    const { status } = spawnSync(
      process.execPath,
      [
        "--max-semi-space-size=64",
        await bundleProgram(new URL("simulated.ts", import.meta.url), [...leaks, SHORT_STORE_WATCH]),
        String(days),
        file,
      ],
      { stdio: "inherit" },
    );
    if (status !== 0) process.exit(1);
  }
  return file;
}
