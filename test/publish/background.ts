import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Command } from "./tools.ts";

const START_TIMEOUT_MS = 120_000;

export interface Background extends AsyncDisposable {
  /** The line of output that said that the command is ready. */
  readonly line: string;
}

/** Starts a server, and waits until it prints a line that matches `ready`. */
export async function startInBackground(
  [program, ...args]: Command,
  ready: RegExp,
  options: { cwd: string; env?: NodeJS.ProcessEnv },
): Promise<Background> {
  // In a process group of its own, because not every package manager passes signals on to what it runs.
  const child = spawn(program, args, { ...options, detached: true, stdio: ["ignore", "pipe", "pipe"] });
  let output = "";
  let hasClosed = false;
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (output = `${output}${chunk}`.slice(-10_000)));
  const closed = once(child, "close").finally(() => (hasClosed = true));
  const kill = (): void => {
    if (!hasClosed && child.pid !== undefined) process.kill(-child.pid, "SIGKILL");
  };
  const timer = setTimeout(kill, START_TIMEOUT_MS);
  const line = await Promise.race([
    new Promise<string>((resolve) => createInterface({ input: child.stdout }).on("line", (text) => ready.test(text) && resolve(text))),
    closed.then(() => Promise.reject(new Error(`${[program, ...args].join(" ")} did not get ready:\n${output}`))),
  ]).finally(() => clearTimeout(timer));
  return {
    line,
    [Symbol.asyncDispose]: async () => {
      kill();
      await closed;
    },
  };
}
