import { appendFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { commandFor } from "../simulation/seeds.ts";
import { Totals } from "../simulation/totals.ts";
import { KINDS } from "./kinds.ts";
import { Ledger } from "./ledger.ts";
import { replayCommands } from "./replay.ts";
import { nextKind } from "./schedule.ts";

const HOUR_MS = 3_600_000;
const kind = (name: string) => KINDS.find((each) => each.name === name)!;

function folder() {
  const path = mkdtempSync(join(tmpdir(), "ottla-search-"));
  onTestFinished(() => rmSync(path, { recursive: true }));
  return path;
}

const kills = (from: number, until: number, ...failures: string[]) => ({
  kind: "kills",
  commit: "abc",
  startedMs: from * HOUR_MS,
  endedMs: until * HOUR_MS,
  counts: { kills: 500 },
  failures,
});

test("a later search adds to the totals, also after a crash in the middle of a line, and overlapping runs count their time once", () => {
  const path = join(folder(), "runs.jsonl");
  new Ledger(path).add(kills(1, 2, "npm run suite kills"));
  appendFileSync(path, '\n{"kind":"ki');
  new Ledger(path).add(kills(1, 3));
  new Ledger(path).add({ ...kills(10, 11), commit: "def" });
  expect(new Ledger(path).totals().slice(1)).toEqual([
    "all              1,500 kills",
    "failed on abc: npm run suite kills",
    "3.0 hours of search, the last 2.0 without a failure",
    "1.0 of those on def",
  ]);
});

test("a failing seed is reported even if its run was stopped, and a suite that names no case is reported whole", () => {
  const output = `FAILED seed 7\n  again: ${commandFor({ seed: 7, nodes: 5, sharers: 3, remote: true, without: [] }, null)}\n`;
  expect([
    ...replayCommands(kind("mixed").command(1), { end: "stopped", output }),
    ...replayCommands(kind("jobs").command(8), { end: "failed", output: "lost: job 3" }),
    ...replayCommands(kind("raft").command(9), { end: "stopped", output: "" }),
  ]).toEqual(["npm run simulate -- --seed 7 --seeds 1 --nodes 5 --sharers 3 --remote", "npm run suite jobs -- --kills 10 --seed 8"]);
});

test("only work that was done is counted", () => {
  const totals = new Totals();
  totals.add(null, []);
  expect(kind("mixed").count(totals.lines().join("\n"), false)).toMatchObject({ seeds: 1 });
  expect([kind("kills").count("", false), kind("powerloss-ext4").count("SKIPPED: needs root", true)]).toEqual([{}, {}]);
});

test("a timed kind waits for a quiet machine and for the end of another one", () => {
  const spentMs = (name: string) => (name === "mixed" ? HOUR_MS : 0);
  const next = (isQuiet: boolean, ...running: string[]) =>
    nextKind([kind("mixed"), kind("kills")], { running: running.map(kind), isQuiet, spentMs })?.name;
  expect([next(true), next(false), next(true, "jobs")]).toEqual(["kills", "mixed", "mixed"]);
});
