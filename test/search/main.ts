import { randomInt } from "node:crypto";
import { setMaxListeners } from "node:events";
import { mkdirSync, rmSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { nodeHost } from "@ottla/host";
import { parseOptions } from "../support/parse-options.ts";
import { wholeNumber } from "../support/whole-number.ts";
import { checkOut } from "./checkout.ts";
import { isMachineQuiet, runIdle } from "./idle-run.ts";
import { type Kind, KINDS } from "./kinds.ts";
import { formatCounts, Ledger } from "./ledger.ts";
import { replayCommands } from "./replay.ts";
import { nextKind } from "./schedule.ts";

const usage = `npm run search -- [options]
Runs random tests of the last commit with fresh seeds, at idle priority. Ctrl-C stops it, and the next search adds to its totals.
  --minutes N     how long to search (60)
  --only KIND,…   ${KINDS.map(({ name }) => name).join(", ")}
  --workers N     runs at a time (one for each core)
  --totals        prints the totals, and runs nothing`;

/** A run that takes longer hangs. */
const TIMEOUT_MS = 40 * 60_000;
/** Further failures of a kind would mostly repeat the same bug. */
const MAX_FAILED_RUNS_PER_KIND = 3;

const values = parseOptions(usage, {
  minutes: { type: "string", default: "60" },
  only: { type: "string" },
  workers: { type: "string", default: String(availableParallelism()) },
  totals: { type: "boolean", default: false },
  help: { type: "boolean", default: false },
});
const repository = fileURLToPath(new URL("../..", import.meta.url));
const home = join(repository, ".search");
const folder = join(home, "checkout");
const ledger = new Ledger(join(home, "runs.jsonl"));
const kinds = new Set(values.only?.split(",").map(kindNamed) ?? KINDS);
const running: Kind[] = [];
const failed: Kind[] = [];

if (!values.help && !values.totals)
  await search(wholeNumber("minutes", values.minutes, usage), wholeNumber("workers", values.workers, usage));
console.log(values.help ? usage : ledger.totals().join("\n"));
process.exitCode = failed.length === 0 ? 0 : 1;

function kindNamed(name: string): Kind {
  const kind = KINDS.find((each) => each.name === name);
  if (kind !== undefined) return kind;
  console.error(`--only ${name}: there is no such kind\n${usage}`);
  process.exit(2);
}

async function search(minutes: number, workers: number): Promise<void> {
  mkdirSync(join(home, "logs"), { recursive: true });
  // A second search would change the checkout under this one.
  const lock = await nodeHost().disk.lock(home);
  console.log(`Building the last commit in ${folder}`);
  const commit = checkOut(repository, folder);
  console.log(`Searching ${commit} for ${minutes} min`);
  const end = new AbortController();
  setMaxListeners(workers, end.signal);
  const stop = (): void => {
    for (const { name, isTimed } of running) if (isTimed) console.log(`Waiting for the run of ${name} to end`);
    end.abort();
  };
  setTimeout(stop, Math.min(minutes * 60_000, 2 ** 31 - 1)).unref();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, stop);
  await Promise.all(Array.from({ length: workers }, () => work(commit, end.signal)));
  await lock.release();
}

async function work(commit: string, signal: AbortSignal): Promise<void> {
  for (;;) {
    const isQuiet = await isMachineQuiet();
    if (signal.aborted || kinds.size === 0) return;
    const kind = nextKind([...kinds], { running, isQuiet, spentMs: (name) => ledger.spentMs(name) });
    if (kind === undefined) continue;
    running.push(kind);
    await runOnce(kind, commit, signal);
    running.splice(running.indexOf(kind), 1);
  }
}

async function runOnce(kind: Kind, commit: string, signal: AbortSignal): Promise<void> {
  const seed = randomInt(1, 1e9);
  const command = kind.command(seed);
  const logPath = join(home, "logs", `${kind.name}-${seed}.log`);
  const startedMs = Date.now();
  // A timed run is not interrupted, because it has mounts and network namespaces to remove.
  const outcome = await runIdle(command, { folder, logPath, timeoutMs: TIMEOUT_MS, signal: kind.isTimed ? undefined : signal });
  const counts = kind.count(outcome.output, outcome.end === "passed");
  const run = { kind: kind.name, commit, startedMs, endedMs: Date.now(), counts, failures: replayCommands(command, outcome) };
  ledger.add(run);
  if (run.failures.length > 0) return onFailed(kind, run.failures, logPath);
  rmSync(logPath);
  const isSkipped = outcome.end === "passed" && Object.keys(counts).length === 0;
  if (isSkipped) kinds.delete(kind);
  console.log(`${kind.name}: ${isSkipped ? outcome.output.trim() : formatCounts([run])}`);
  if (outcome.end === "stopped") console.log(`  stopped after ${Math.round((run.endedMs - startedMs) / 60_000)} min: ${command}`);
}

function onFailed(kind: Kind, commands: readonly string[], logPath: string): void {
  console.log([`${kind.name}: FAILED, see ${logPath}`, ...commands].join("\n  "));
  failed.push(kind);
  if (failed.filter((each) => each === kind).length >= MAX_FAILED_RUNS_PER_KIND) kinds.delete(kind);
}
