import { fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { wholeNumber } from "../support/whole-number.ts";
import { BROKEN_BUILDS, type BrokenBuild } from "./play-load.ts";
import { type Trial, trialName, Trials } from "./trials.ts";
import { type Share, type TrialReport } from "./powerloss-worker.ts";

const usage = `npm run suite powerloss -- [options]
  --cuts N          the least number of power failures (10000); if one seed has more, they are spread evenly over its load
  --seed S          the first seed (1)
  --workers N       processes that run trials in parallel (2)
  --sabotage NAME   runs a broken build, which must lose records: ${BROKEN_BUILDS.join(" or ")}
  --only TRIAL      replays one trial of the seed, such as cut/417/random/2`;
/** The run stops after so many failing trials. */
const MAX_FAILURES = 200;
/** How many failing trials are described. */
const MAX_SHOWN = 10;
/** Real time that one trial may take. */
const TRIAL_TIMEOUT_MS = 60_000;

const { values } = parseArgs({
  options: {
    cuts: { type: "string", default: "10000" },
    seed: { type: "string", default: "1" },
    workers: { type: "string", default: "2" },
    sabotage: { type: "string" },
    only: { type: "string" },
    help: { type: "boolean", default: false },
  },
});

function chosenSabotage(text: string | undefined): BrokenBuild | null {
  if (text === undefined) return null;
  const known = BROKEN_BUILDS.find((name) => name === text);
  if (known !== undefined) return known;
  console.error(`--sabotage ${text}: choose one of ${BROKEN_BUILDS.join(", ")}`);
  process.exit(2);
}

/** Whether the trial cuts the power; otherwise it lets a disk operation fail. */
const isCut = (trial: Trial): boolean => trial.kind !== "failure";

/** Chooses trials that are evenly spread over the load, so that about `cuts` of them cut the power. */
function spread(all: readonly Trial[], cuts: number): readonly Trial[] {
  const count = Math.ceil((cuts / all.filter(isCut).length) * all.length);
  return count >= all.length ? all : Array.from({ length: count }, (_, at) => all[Math.floor((at * all.length) / count)]!);
}

/** Adds up the results of all trials. */
class Totals {
  cuts = 0;
  failures = 0;
  acknowledged = 0;
  failed = 0;
  readonly findings = new Map<string, number>();
  readonly #startedMs = performance.now();

  count(trial: Trial, { acknowledged, findings }: TrialReport): void {
    if (isCut(trial)) this.cuts += 1;
    else this.failures += 1;
    this.acknowledged += acknowledged;
    if (findings.length > 0) this.failed += 1;
    for (const { kind } of findings) this.findings.set(kind, (this.findings.get(kind) ?? 0) + 1);
  }

  get seconds(): string {
    return ((performance.now() - this.#startedMs) / 1000).toFixed(0);
  }

  summary(): string {
    const lost = this.findings.get("lost") ?? 0;
    const doubled = this.findings.get("doubled") ?? 0;
    const other = [...this.findings].filter(([kind]) => kind !== "lost" && kind !== "doubled").map(([kind, count]) => `${count} ${kind}`);
    return [
      `${this.cuts} power cuts and ${this.failures} failed operations in ${this.seconds} s; ${this.acknowledged} acknowledged records looked for`,
      `lost ${lost}, doubled ${doubled}${other.length > 0 ? `, ${other.join(", ")}` : ""}`,
      `checked each time: every acknowledged record once and in order; committed offsets (G1); sequences (P17); log starts (P18); S1 to S3; the state's digest (D1); topics, partitions, settings; new load and a further cut`,
    ].join("\n");
  }
}

/** Runs a share of the trials in a new process. Resolves when all are reported. If the process hangs or ends early, its next trial is
 * reported as failing.
 * @param report called with each result; returns whether to continue */
function runWorker(share: Share, report: (seed: number, trial: Trial, result: TrialReport) => boolean): Promise<void> {
  const pending = share.plan.flatMap(({ seed, trials }) => trials.map((trial) => ({ seed, trial })));
  const child = fork(fileURLToPath(new URL("powerloss-worker.ts", import.meta.url)), {
    serialization: "advanced",
    execArgv: [...process.execArgv, "--max-semi-space-size=64"],
  });
  child.send(share);
  return new Promise((resolve) => {
    const timeout = setTimeout(() => child.kill("SIGKILL"), TRIAL_TIMEOUT_MS);
    let isStopped = false;
    child.on("message", ({ seed, trial, result }: { seed: number; trial: Trial; result: TrialReport }) => {
      timeout.refresh();
      pending.shift();
      if (report(seed, trial, result)) return;
      isStopped = true;
      child.kill();
    });
    child.once("exit", (code, signal) => {
      clearTimeout(timeout);
      const next = pending[0];
      if (next !== undefined && !isStopped) {
        const text = `the process that ran it ended (${code ?? signal}) without an outcome; ${pending.length - 1} trials after it were not run`;
        report(next.seed, next.trial, { acknowledged: 0, findings: [{ kind: "hangs", text }], description: trialName(next.trial) });
      }
      resolve();
    });
  });
}

async function main(): Promise<number> {
  if (values.help) {
    console.log(usage);
    return 0;
  }
  const cuts = wholeNumber("cuts", values.cuts, usage);
  const first = wholeNumber("seed", values.seed, usage);
  const workers = wholeNumber("workers", values.workers, usage);
  const sabotage = chosenSabotage(values.sabotage);
  const broken = sabotage === null ? "" : ` --sabotage ${sabotage}`;
  const plan: { seed: number; trials: readonly Trial[] }[] = [];
  for (let planned = 0, seed = first; planned < cuts; seed += 1) {
    const trials = await Trials.of(seed, sabotage);
    const wanted = values.only === undefined ? trials.all : trials.all.filter((trial) => trialName(trial) === values.only);
    if (wanted.length === 0) {
      console.error(`--only ${values.only}: the load of seed ${seed} has no such trial; it has ${trials.operations} operations`);
      return 2;
    }
    const ofSeed: readonly Trial[] = planned === 0 && trials.all.filter(isCut).length > cuts ? spread(wanted, cuts) : wanted;
    plan.push({ seed, trials: ofSeed });
    console.log(
      `seed ${seed}: ${trials.operations} disk operations, ${ofSeed.filter(isCut).length} power cuts, ${ofSeed.length - ofSeed.filter(isCut).length} failing operations`,
    );
    planned = values.only === undefined ? planned + trials.all.filter(isCut).length : cuts;
  }
  const totals = new Totals();
  const total = plan.reduce((sum, { trials }) => sum + trials.length, 0);
  const shares = Array.from({ length: Math.min(workers, total) }, (_, worker) => ({
    sabotage,
    plan: plan.map(({ seed, trials }) => ({ seed, trials: trials.filter((_trial, at) => at % workers === worker) })),
  }));
  let done = 0;
  const report = (seed: number, trial: Trial, result: TrialReport): boolean => {
    totals.count(trial, result);
    done += 1;
    if (done % 1_000 === 0) console.log(`${done} of ${total} after ${totals.seconds} s: ${totals.failed} failing`);
    if (result.findings.length > 0 && totals.failed <= MAX_SHOWN) {
      console.log(`FAILED seed ${seed}, ${result.description}`);
      for (const { kind, text } of result.findings.slice(0, 3)) console.log(`  ${kind}: ${text}`);
      console.log(`  again: npm run suite powerloss -- --seed ${seed} --only ${trialName(trial)}${broken}`);
    }
    return totals.failed < MAX_FAILURES;
  };
  await Promise.all(shares.map((share) => runWorker(share, report)));
  if (totals.failed >= MAX_FAILURES) console.log(`stopped after ${totals.failed} failing trials`);
  console.log(totals.summary());
  return totals.failed === 0 ? 0 : 1;
}

process.exitCode = await main();
