import { existsSync } from "node:fs";
import { command } from "../../test/rigs/node-process.ts";
import { earlierLauncher } from "../../test/upgrade/earlier-build.ts";
import { line, ratio } from "./report.ts";

export type Figures = Record<string, number>;

/** This build, followed by those that `--against` names.
 * @param against commits or paths of a bin/ottla.cjs, separated by commas */
export async function buildsToCompare(against: string): Promise<{ name: string; launcher: string }[]> {
  const builds = [{ name: "this build", launcher: command }];
  for (const name of against.split(",").filter(Boolean))
    builds.push({ name, launcher: existsSync(name) ? name : await earlierLauncher({ commit: name, given: undefined }) });
  return builds;
}

/** Measures the subjects in turn, and prints the figures of each, with the ratios of the first to the others. */
export async function compare<Subject extends { readonly name: string }>(
  subjects: readonly Subject[],
  rounds: number,
  measure: (subject: Subject) => Promise<Figures>,
): Promise<void> {
  const runs = subjects.map((subject) => ({ subject, results: [] as Figures[] }));
  for (let round = 0; round < rounds; round += 1)
    for (const { subject, results } of round % 2 === 0 ? runs : runs.toReversed()) results.push(await measure(subject));
  for (const figure of Object.keys(runs[0]?.results[0] ?? {})) {
    const [ours = [], ...others] = runs.map(({ results }) => results.map((result) => result[figure] ?? Number.NaN));
    console.log(line(figure, ours, "", 2));
    for (const [at, theirs] of others.entries()) {
      console.log(line(`  ${subjects[at + 1]?.name}`, theirs, "", 2));
      console.log(ratio("  the ratio", ours, theirs));
    }
  }
}
