import { appendFileSync, existsSync, readFileSync } from "node:fs";
import type { Counts } from "./kinds.ts";

export interface Run {
  readonly kind: string;
  readonly commit: string;
  readonly startedMs: number;
  readonly endedMs: number;
  readonly counts: Counts;
  /** The command that replays each failure. */
  readonly failures: readonly string[];
}

/** The finished runs of all searches on this machine, one line of JSON each. */
export class Ledger {
  readonly #path: string;
  readonly #runs: Run[];

  constructor(path: string) {
    this.#path = path;
    const lines = existsSync(path) ? readFileSync(path, "utf8").split("\n") : [];
    // `failures` is written last, so a line that a crash has cut short ends differently.
    this.#runs = lines.filter((line) => line.endsWith("]}")).map((line) => JSON.parse(line) as Run);
  }

  add({ failures, ...rest }: Run): void {
    const run = { ...rest, failures };
    appendFileSync(this.#path, `\n${JSON.stringify(run)}`);
    this.#runs.push(run);
  }

  spentMs(kind: string): number {
    return this.#runs.reduce((sum, run) => sum + (run.kind === kind ? run.endedMs - run.startedMs : 0), 0);
  }

  totals(): string[] {
    const runs = this.#runs;
    const kinds = [...new Set(runs.map(({ kind }) => kind))].sort();
    const failed = runs.filter(({ failures }) => failures.length > 0);
    const lastFailureMs = Math.max(0, ...failed.map(({ endedMs }) => endedMs));
    const newest = runs.at(-1)?.commit;
    const onNewest = runs.filter(({ commit }) => commit === newest);
    return [
      ...kinds.map((name) => `${name.padEnd(16)} ${formatCounts(runs.filter(({ kind }) => kind === name))}`),
      `${"all".padEnd(16)} ${formatCounts(runs)}`,
      ...failed.flatMap(({ commit, failures }) => failures.map((command) => `failed on ${commit}: ${command}`)),
      `${hoursSince(runs, 0)} hours of search, the last ${hoursSince(runs, lastFailureMs)} without a failure`,
      ...(newest === undefined ? [] : [`${hoursSince(onNewest, lastFailureMs)} of those on ${newest}`]),
    ];
  }
}

export function formatCounts(runs: readonly Run[]): string {
  const sums = new Map<string, number>();
  for (const { counts } of runs) for (const [unit, count] of Object.entries(counts)) sums.set(unit, (sums.get(unit) ?? 0) + count);
  return [...sums].map(([unit, sum]) => `${sum.toLocaleString("en-US", { maximumFractionDigits: 1 })} ${unit}`).join(", ") || "nothing";
}

/** Time in which several runs overlap counts once. */
function hoursSince(runs: readonly Run[], sinceMs: number): string {
  let totalMs = 0;
  let countedToMs = sinceMs;
  for (const { startedMs, endedMs } of runs.toSorted((one, other) => one.startedMs - other.startedMs)) {
    totalMs += Math.max(0, endedMs - Math.max(startedMs, countedToMs));
    countedToMs = Math.max(countedToMs, endedMs);
  }
  return (totalMs / 3_600_000).toFixed(1);
}
