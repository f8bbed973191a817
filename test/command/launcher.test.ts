import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";

const launcher = join(import.meta.dirname, "../../packages/cli/bin/ottla.cjs");

test("on a Node.js before 26, the command names the version that it needs and fails", () => {
  const asEarlier = 'data:text/javascript,Object.defineProperty(process.versions, "node", { value: "24.22.3" })';
  const { status, stdout, stderr } = spawnSync(process.execPath, ["--import", asEarlier, launcher, "--help"], { encoding: "utf8" });
  expect({ status, stdout, stderr }).toEqual({
    status: 1,
    stdout: "",
    stderr: "Ottla needs Node.js 26 or later, but this is Node.js 24.22.3: install a newer one from https://nodejs.org\n",
  });
});

test.for([
  ["start", true],
  ["consume", true],
  ["topic send-back", true],
  ["backup verify", true],
  ["topic list", false],
  ["backup", false],
  ["help", false],
] as const)("`%s` runs without incremental marking: %s", { tags: "slow" }, ([line, hasFlag]) => {
  const printFlags = 'data:text/javascript,process.getBuiltinModule("node:v8").setFlagsFromString = console.error';
  const args = ["--import", printFlags, launcher, ...line.split(" "), "--help"];
  const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
  expect(stdout).toContain("Usage: ottla");
  expect(stderr.includes("--no-incremental-marking")).toBe(hasFlag);
});
