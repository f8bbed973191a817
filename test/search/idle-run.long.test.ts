import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { runIdle } from "./idle-run.ts";

test("a run that hangs fails, and its log says why", async () => {
  const folder = mkdtempSync(join(tmpdir(), "ottla-search-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const script = join(folder, "hang.mjs");
  writeFileSync(script, "setInterval(() => {}, 1000);");
  const outcome = await runIdle(script, { folder: process.cwd(), logPath: join(folder, "log"), timeoutMs: 60, signal: undefined });
  expect(outcome).toEqual({ end: "failed", output: expect.stringContaining("The search killed this run") });
});
