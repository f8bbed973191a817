import { spawn } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { command } from "../rigs/node-process.ts";

export interface Outcome {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs the built command as a user does, without a terminal. */
export function ottla(
  args: readonly string[],
  options: {
    input?: string | Uint8Array;
    keepsInputOpen?: boolean;
    env?: Record<string, string>;
    interruptOn?: string;
    /** @param stdout what the command has printed */
    beforeInterrupt?: (stdout: string) => unknown;
    cwd?: string;
  } = {},
): Promise<Outcome> {
  const child = spawn(process.execPath, [command, ...args], { cwd: options.cwd, env: { ...process.env, ...options.env } });
  let stdout = "";
  let stderr = "";
  let interrupting = false;
  const interruptIfDue = async (): Promise<void> => {
    if (interrupting || options.interruptOn === undefined || !`${stdout}${stderr}`.includes(options.interruptOn)) return;
    interrupting = true;
    await options.beforeInterrupt?.(stdout);
    child.kill("SIGINT");
  };
  child.stdout.on("data", (chunk: Buffer) => {
    stdout += chunk.toString();
    void interruptIfDue();
  });
  child.stderr.on("data", (chunk: Buffer) => {
    stderr += chunk.toString();
    void interruptIfDue();
  });
  child.stdin.on("error", () => {});
  child.stdin.write(options.input ?? "");
  if (options.keepsInputOpen !== true) child.stdin.end();
  return new Promise((resolve) => child.once("close", (code) => resolve({ code, stdout, stderr })));
}

export async function temporaryDirectory(): Promise<{ path: string; [Symbol.asyncDispose](): Promise<void> }> {
  const path = await mkdtemp(join(tmpdir(), "ottla-command-"));
  return { path, [Symbol.asyncDispose]: () => rm(path, { recursive: true, force: true }) };
}
