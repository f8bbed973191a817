import type { Need } from "./faults/fault.ts";
import { faults } from "./faults/all.ts";
import { alignColumns } from "../../packages/cli/src/output/table.ts";

interface Row {
  readonly trouble: string;
  /** The faults of this run that are such a trouble, by name. */
  readonly kinds?: readonly string[];
  /** The command that proves the rest of it. */
  readonly elsewhere?: string;
}

/** What three nodes have to survive, and what makes it happen. */
export const matrix: readonly Row[] = [
  {
    trouble: "a process killed, one or all",
    kinds: ["kill", "kill-leader", "kill-unheard-leader", "kill-controller", "kill-all", "kill-at-point"],
  },
  { trouble: "a process frozen, a leader that does not know it was replaced", kinds: ["freeze", "freeze-long"] },
  { trouble: "a node cut off", kinds: ["cut-both"] },
  { trouble: "a node that only hears, or is only heard", kinds: ["cut-in", "cut-out"] },
  { trouble: "two nodes cut from each other, a third sees both", kinds: ["cut-pair"] },
  { trouble: "a link that flaps", kinds: ["flap"] },
  { trouble: "delay, loss, stalls, resets, late delivery", kinds: ["delay", "late-delivery", "reset-link", "lossy-link", "slow-link"] },
  { trouble: "messages reordered or doubled", elsewhere: "npm run suite raft" },
  { trouble: "a clock that jumps", kinds: ["clock-jump"] },
  { trouble: "a full disk", kinds: ["disk-full"] },
  { trouble: "writes or syncs that fail", kinds: ["failing-writes", "failing-syncs", "dead-disk"] },
  { trouble: "a torn tail", kinds: ["torn-tail"] },
  { trouble: "a flipped bit", kinds: ["flipped-bit", "flipped-controller-bit"] },
  { trouble: "a power failure, one or all", kinds: ["power-cut", "power-cut-all"], elsewhere: "npm run suite powerloss-ext4" },
  { trouble: "a slow disk", kinds: ["slow-disk"] },
  { trouble: "a slow follower", kinds: ["slow-follower"] },
  { trouble: "a rolling restart, mixed versions", kinds: ["rolling-restart", "rolling-upgrade"] },
  { trouble: "an empty disk under the same id", kinds: ["emptied-disk"] },
  { trouble: "an old copy of a disk", kinds: ["stale-disk"] },
  { trouble: "a majority of the controllers lost, and back", kinds: ["kill-majority"] },
  { trouble: "members that come and go meanwhile", kinds: ["join-and-drain", "change-voters"] },
  { trouble: "too few files", kinds: ["few-files"] },
  { trouble: "too little memory", kinds: ["little-memory"] },
  { trouble: "floods, slow and silent clients", elsewhere: "npx vitest run test/listeners" },
  { trouble: "malformed frames, decompression bombs", elsewhere: "npm run suite fuzz, npm run suite fuzz-kafka" },
];

/** A line for each trouble: how often it happened, or why not.
 * @param only what the run was to choose from; everything when empty */
export function matrixLines(happened: ReadonlyMap<string, number>, lacks: ReadonlyMap<Need, string>, only: readonly string[]): string[] {
  const rows: string[][] = [];
  const isWanted = (kind: string): boolean => only.length === 0 || only.includes(kind);
  for (const { trouble, kinds = [], elsewhere } of matrix) {
    const told = kinds.filter(isWanted).map((name) => `${name} ${happened.get(name) ?? whyNot(name, lacks)}`);
    if (elsewhere !== undefined && only.length === 0) told.push(`by ${elsewhere}`);
    if (told.length > 0) rows.push([trouble, told.join(", ")]);
  }
  return alignColumns(rows);
}

function whyNot(name: string, lacks: ReadonlyMap<Need, string>): string {
  const needs = faults.find((fault) => fault.name === name)?.needs;
  const lack = needs === undefined ? undefined : lacks.get(needs);
  return lack === undefined ? "0" : `skipped (${lack})`;
}
