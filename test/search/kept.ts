import { appendFileSync } from "node:fs";
import { join } from "node:path";
import type { Outcome } from "./idle-run.ts";

/** The commands that replay a run's failures: those that it has printed for single cases, or else its own. */
export function replayCommands(command: string, { end, output }: Outcome): string[] {
  const printed = Array.from(output.matchAll(/(?:again|replay): (npm run .*?)(?: --trace \S+)?$/gm), ([, each = ""]) => each);
  return printed.length === 0 && end === "failed" ? [command] : [...new Set(printed)];
}

/** Adds a failure to the seeds that CI runs. */
export function keep(repository: string, command: string): void {
  const [, seed, options] = /^npm run simulate -- --seed (\d+) --seeds 1(.*)$/.exec(command) ?? [];
  if (seed === undefined) appendFileSync(join(repository, "test/search/kept-runs.txt"), `# not explained yet\n${command}\n`);
  else appendFileSync(join(repository, "test/simulation/regression-seeds.txt"), `${seed}${options} not explained yet\n`);
}
