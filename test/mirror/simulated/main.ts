import { spawnSync } from "node:child_process";
import { parseArgs } from "node:util";
import { bundleProgram } from "../../support/bundle-program.ts";
import { SIMULATION_V8_OPTIONS } from "../../support/v8-options.ts";
import type { Edit } from "../../support/edited-source.ts";
import { wholeNumber } from "../../support/whole-number.ts";

/** Each removes one guard. */
const SABOTAGES: Readonly<Record<string, Edit>> = {
  "any-end": {
    file: "packages/broker/src/partition/leader/leader.ts",
    intact: "batches[0]?.header.baseOffset === log.endOffset",
    broken: "batches.length > 0",
  },
  aborted: { file: "packages/mirror/src/records/read.ts", intact: "aborted.has(header) || ", broken: "" },
  "moved-group": {
    file: "packages/controller/src/groups/copied-offsets.ts",
    intact: "retentionMs === RETENTION_MS",
    broken: "retentionMs >= 0",
  },
  "unfinished-jobs": {
    file: "packages/mirror/src/share-groups/progress.ts",
    intact: "leaderEpoch, blocks };",
    broken: "leaderEpoch, blocks: [] };",
  },
  translation: { file: "packages/mirror/src/back/offset-map.ts", intact: "run[1] + Math.max(0, offset - run[0])", broken: "run[1]" },
};

const USAGE = `npm run suite mirror-seeds -- [--count N] [--first-seed N] [--sabotage ${Object.keys(SABOTAGES).join("|")}]`;

const { values } = parseArgs({
  options: { count: { type: "string", default: "500" }, "first-seed": { type: "string", default: "1" }, sabotage: { type: "string" } },
});
const range = [wholeNumber("first-seed", values["first-seed"], USAGE), wholeNumber("count", values.count, USAGE)].map(String);
const edits = Object.entries(SABOTAGES).flatMap(([name, edit]) => (name === values.sabotage ? edit : []));
if (values.sabotage !== undefined && edits.length === 0) throw new Error(USAGE);
const worker = await bundleProgram(new URL("worker.ts", import.meta.url), edits);
process.exitCode = spawnSync(process.execPath, [...SIMULATION_V8_OPTIONS, worker, ...range], { stdio: "inherit" }).status ?? 1;
