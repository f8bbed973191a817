// npm run suite fuzz-cost -- [--cases N] [--seed N] [--target NAME] [--case N]: gives every parser input with very many items, under a
// small heap, and bounds the processor time that it may take for each byte.
import { fork } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import type { CostOptions } from "./cost/run.ts";

const HEAP_MB = 256;
/** A case that takes quadratic time may not end for hours, so it is not waited for. */
const CASE_MAX_MS = 120_000;

const { values } = parseArgs({
  options: {
    cases: { type: "string", default: "200" },
    seed: { type: "string", default: String(Date.now() % 2 ** 31) },
    target: { type: "string" },
    case: { type: "string" },
  },
});
const from = Number(values.case ?? 0);
const options: CostOptions = {
  seed: Number(values.seed),
  dataDir: await mkdtemp(join(tmpdir(), "ottla-fuzz-cost-")),
  target: values.target ?? null,
  from,
  until: values.case === undefined ? Number(values.cases) : from + 1,
};
console.log(`seed ${options.seed}, a heap of ${HEAP_MB} MB`);

const child = fork(new URL("cost/run.ts", import.meta.url), [JSON.stringify(options)], {
  execArgv: [...process.execArgv, `--max-old-space-size=${HEAP_MB}`],
});
const watchdog = setTimeout(() => child.kill("SIGKILL"), CASE_MAX_MS);
/** The arguments that repeat the case that is running. */
let running = "";
child.on("message", (message) => {
  running = message as string;
  watchdog.refresh();
});
const [code, signal] = (await once(child, "close")) as [number | null, string | null];
clearTimeout(watchdog);
await rm(options.dataDir, { recursive: true });
if (code !== 0) {
  const how = child.killed ? `took more than ${CASE_MAX_MS} ms` : `ended with ${signal ?? `exit code ${code}`}`;
  console.error(`The run ${how}; again: npm run suite fuzz-cost -- --seed ${options.seed} ${running}`);
  process.exit(1);
}
