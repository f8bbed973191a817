import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, closeSync, openSync, readFileSync } from "node:fs";
import { cpus } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { setSessionPriority } from "../support/session-priority.ts";

const NICENESS = 19;
const SAMPLE_MS = 2000;
/** About the share of a core that a run gets on a busy machine. */
const BUSY_SHARE = 0.05;
const ENTRIES: Readonly<Record<string, string>> = { simulate: "test/simulation/simulate.ts", suite: "test/main.ts" };

export interface RunOptions {
  readonly folder: string;
  readonly logPath: string;
  /** Counts only the time in which other work leaves the processors to this run. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal | undefined;
}

export interface Outcome {
  readonly end: "passed" | "failed" | "stopped";
  readonly output: string;
}

/** Runs `npm run simulate …` or `npm run suite …` at the lowest priority, and ends its process group afterwards. */
export async function runIdle(command: string, { folder, logPath, timeoutMs, signal }: RunOptions): Promise<Outcome> {
  // Without npm and tsx in between, which end on a signal before the script has printed its totals.
  const [script = "", ...options] = command.replace("npm run ", "").replace(" -- ", " ").split(" ");
  const node = [process.execPath, "--import", "tsx", "--conditions=ottla-source", ENTRIES[script] ?? script];
  const log = openSync(logPath, "w");
  const child = spawn("nice", ["-n", String(NICENESS), ...node, ...options], {
    cwd: folder,
    detached: true,
    stdio: ["ignore", log, log],
    env: { ...process.env, CI_IS_BUILT: "true" },
  });
  closeSync(log);
  await once(child, "spawn");
  const group = Number(child.pid);
  setSessionPriority(group, NICENESS);
  const stop = (): void => signalGroup(group, "SIGTERM");
  const timeout = afterIdleTime(timeoutMs, () => {
    signalGroup(group, "SIGKILL");
    appendFileSync(logPath, `\nThe search killed this run: it did not end within ${timeoutMs / 60_000} min of an idle machine\n`);
  });
  signal?.addEventListener("abort", stop);
  if (signal?.aborted === true) stop();
  const [busyBeforeMs, startedMs] = [busyMs(), performance.now()];
  await once(child, "exit");
  clearInterval(timeout);
  signal?.removeEventListener("abort", stop);
  signalGroup(group, "SIGKILL");
  if (child.exitCode !== 0) {
    // A starved run of real processes misses its own deadlines, which looks like a fault.
    const percent = Math.round((100 * (busyMs() - busyBeforeMs)) / (cpus().length * (performance.now() - startedMs)));
    appendFileSync(logPath, `\nOther work used ${percent}% of the processor time during this run\n`);
  }
  const isStopped = signal?.aborted === true && child.exitCode !== 1;
  return { end: child.exitCode === 0 ? "passed" : isStopped ? "stopped" : "failed", output: readFileSync(logPath, "utf8") };
}

/** Whether other work has left most of the processor time unused for two seconds. */
export async function isMachineQuiet(): Promise<boolean> {
  const before = busyMs();
  await sleep(SAMPLE_MS);
  return isQuietSince(before);
}

function afterIdleTime(ms: number, callback: () => void): NodeJS.Timeout {
  let leftMs = ms;
  let before = busyMs();
  return setInterval(() => {
    leftMs -= isQuietSince(before) ? SAMPLE_MS : SAMPLE_MS * BUSY_SHARE;
    before = busyMs();
    if (leftMs <= 0) callback();
  }, SAMPLE_MS);
}

function isQuietSince(busyBeforeMs: number): boolean {
  return busyMs() - busyBeforeMs < (SAMPLE_MS * cpus().length) / 4;
}

/** The user time of niced processes is counted apart. */
function busyMs(): number {
  return cpus().reduce((sum, { times }) => sum + times.user, 0);
}

function signalGroup(group: number, signal: NodeJS.Signals): void {
  try {
    process.kill(-group, signal);
  } catch {
    // All its processes have ended.
  }
}
