import type { Outcome } from "./idle-run.ts";

/** The commands that replay a run's failures: those that it has printed for single cases, or else its own. */
export function replayCommands(command: string, { end, output }: Outcome): string[] {
  const printed = Array.from(output.matchAll(/(?:again|replay): (npm run .*?)(?: --trace \S+)?$/gm), ([, each = ""]) => each);
  return printed.length === 0 && end === "failed" ? [command] : [...new Set(printed)];
}
