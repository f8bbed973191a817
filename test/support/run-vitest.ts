import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** Runs vitest in a process of its own, so that its workers do not inherit the TypeScript loader of this one. Sets the exit code. */
export function runVitest(options: readonly string[], variables: Readonly<Record<string, string>> = {}): void {
  const args = ["node_modules/vitest/vitest.mjs", "run", ...options];
  process.exitCode = spawnSync(process.execPath, args, { cwd: root, env: { ...process.env, ...variables }, stdio: "inherit" }).status ?? 1;
}

/** The test files whose source matches, relative to the repository. Naming them saves vitest from loading all others. */
export function testFilesWith(pattern: string): string[] {
  const args = ["grep", "--untracked", "--files-with-matches", "--extended-regexp", pattern, "--", "*.test.ts"];
  const { status, stdout, stderr, error } = spawnSync("git", args, { cwd: root, encoding: "utf8" });
  if (status !== 0) throw new Error(`git finds no test file with ${pattern}: ${error?.message ?? stderr}`);
  return stdout.trimEnd().split("\n");
}
