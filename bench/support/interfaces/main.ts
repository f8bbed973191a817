// The program of `bench/interfaces.ts`.
import { join } from "node:path";
import { alignColumns } from "../../../packages/cli/src/output/table.ts";
import { benchOptions } from "../options.ts";
import { machine } from "../report.ts";
import { admin } from "./admin.ts";
import { commands } from "./commands.ts";
import { consoleViews } from "./console-views.ts";
import { consolePages } from "./console.ts";
import { consuming } from "./consuming.ts";
import { http } from "./http.ts";
import { jobs } from "./jobs.ts";
import { managing } from "./managing.ts";
import { type Comparison, Measurement } from "./measure.ts";
import { moving } from "./moving.ts";
import { producing } from "./producing.ts";
import { registry } from "./registry.ts";
import { schemas } from "./schemas.ts";
import { sql } from "./sql.ts";
import { streams } from "./streams.ts";
import { testing } from "./testing.ts";
import { tracing } from "./tracing.ts";
import { startNode } from "./trial.ts";

const ENTRIES = [
  producing,
  consuming,
  jobs,
  schemas,
  sql,
  streams,
  http,
  registry,
  commands,
  managing,
  moving,
  admin,
  tracing,
  testing,
  consolePages,
  consoleViews,
].flat();

const { rounds, directory, own } = await benchOptions({ only: "", minutes: "15", scale: "1", partitions: "1,100" });
const chosen = ENTRIES.filter(({ name }) => new RegExp(own.only).test(name));
if (chosen.length === 0) throw new Error(`--only ${own.only} matches none of these:\n${ENTRIES.map(({ name }) => name).join("\n")}`);
console.log(machine());

const endMs = performance.now() + 60_000 * Number(own.minutes);
const node = await startNode(join(directory, "node"));
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(1));
const plan = { node, directory, scale: Number(own.scale), partitions: own.partitions.split(",").map(Number) };
const measurements = new Set(chosen.map((entry) => new Measurement(entry, plan)));
const failed: string[] = [];
// Every entry has its first round before any has a second, so that a slow machine loses rounds and not entries.
for (let round = 0; round < rounds; round++)
  for (const measurement of measurements) {
    if (round > 0 && performance.now() + measurement.roundMs > endMs) continue;
    const { name } = measurement.entry;
    try {
      if (performance.now() > endMs) throw new Error(`It had no turn in ${own.minutes} minutes: raise --minutes`);
      await measurement.runRound(round);
      const worst = Math.max(...measurement.comparisons().map(gap));
      console.log(`Round ${round + 1}, ${(measurement.roundMs / 1_000).toFixed(1)} s, ${name}: at worst ${worst.toFixed(1)}x`);
    } catch (error) {
      measurements.delete(measurement);
      failed.push(name);
      console.error(`${name} failed: ${String(error)}`);
    }
  }
await node.kill();

const results = Array.from(measurements, (each) => each.comparisons());
const worstFirst = (one: Comparison, other: Comparison): number => gap(other) - gap(one);
printTable("Every measurement", results.flat().sort(worstFirst));
printTable("The worst of each interface", results.flatMap((each) => each.toSorted(worstFirst).slice(0, 1)).sort(worstFirst));
if (failed.length > 0) console.error(`\nFailed: ${failed.join("; ")}`);
// A side that missed its deadline may still be running.
process.exit(failed.length > 0 ? 1 : 0);

function gap({ ratio }: Comparison): number {
  return Math.max(ratio.wallMs, ratio.cpuMs);
}

function printTable(title: string, comparisons: readonly Comparison[]): void {
  const rows = comparisons.map(({ entry, count, partitions, rounds, ratio, ours, plain }) => [
    entry.name,
    `${ratio.wallMs.toFixed(2)}x`,
    `${ratio.cpuMs.toFixed(2)}x`,
    String(count),
    String(partitions),
    `${ours.wallMs.toFixed(0)} : ${plain.wallMs.toFixed(0)}`,
    `${ours.cpuMs.toFixed(0)} : ${plain.cpuMs.toFixed(0)}`,
    String(rounds),
    entry.beside,
  ]);
  const header = ["Interface", "Wall", "CPU", "Input", "Partitions", "Wall, ms", "CPU, ms", "Rounds", "Beside"];
  console.log(`\n${title}\n${alignColumns([header, ...rows]).join("\n")}`);
}
