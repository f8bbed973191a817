import { appendFileSync, readFileSync } from "node:fs";
import { type Sample, trendsOf } from "./growth.ts";

export function ownedBy(owner: string, measures: Sample): Sample {
  return Object.fromEntries(Object.entries(measures).map(([kind, value]) => [`${owner}: ${kind}`, value]));
}

/** Counts the keys of the controllers' state, such as "9/reply/1/7", by their kind. */
export function countFacts(keys: Iterable<string>): Sample {
  const counts: Record<string, number> = {};
  for (const key of keys) {
    const kind = `${key.split("/")[1] ?? key} records`;
    counts[kind] = (counts[kind] ?? 0) + 1;
  }
  return ownedBy("controllers", counts);
}

export function appendSample(file: string, timeMs: number, sample: Sample): void {
  appendFileSync(file, `${JSON.stringify({ time: new Date(timeMs), sample })}\n`);
}

/** Prints the trend of each measure in the file, and fails the process unless all are steady. */
export function judge(file: string): void {
  const lines = readFileSync(file, "utf8").trimEnd().split("\n");
  const trends = trendsOf(lines.map((line): Sample => JSON.parse(line).sample));
  const row = (name: string, cells: readonly string[]): string => name.padEnd(44) + cells.map((cell) => cell.padStart(16)).join("");
  console.log(row(`${lines.length} samples`, ["2nd quarter", "3rd quarter", "4th quarter"]));
  for (const { name, levels, verdict } of trends) console.log(row(name, [...levels.map((level) => level.toLocaleString("en")), verdict]));
  const failed = trends.filter(({ verdict }) => verdict !== "steady");
  console.log(failed.length === 0 ? "Nothing keeps growing" : `${failed.length} of ${trends.length} measures fail`);
  if (failed.length > 0) process.exitCode = 1;
}
