import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** Runs vitest in a process of its own, so that its workers do not inherit the TypeScript loader of this one. Sets the exit code. */
export function runVitest(options: readonly string[], variables: Readonly<Record<string, string>> = {}): void {
  const args = ["node_modules/vitest/vitest.mjs", "run", ...options];
  process.exitCode = spawnSync(process.execPath, args, { cwd: root, env: { ...process.env, ...variables }, stdio: "inherit" }).status ?? 1;
}

/** The test files whose source matches, relative to the repository. Naming them saves vitest from loading all others. */
export function testFilesWith(pattern: RegExp): string[] {
  return ["packages", "scripts", "test"].flatMap(testFilesIn).filter((file) => pattern.test(readFileSync(join(root, file), "utf8")));
}

function testFilesIn(folder: string): string[] {
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = `${folder}/${entry.name}`;
    if (entry.isDirectory()) return ["node_modules", "dist"].includes(entry.name) ? [] : testFilesIn(path);
    return path.endsWith(".test.ts") ? [path] : [];
  });
}
