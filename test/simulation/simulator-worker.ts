import { simulate, type SimulationOptions } from "@ottla/simulator";

/** The options of a simulation, as they are sent to a worker. */
export interface Job extends Omit<SimulationOptions, "without"> {
  readonly without: readonly number[];
}

// This is the main module of a worker process. It runs one simulation for each message and answers with the report.
process.on("message", ({ without, ...job }: Job) => {
  void simulate({ ...job, without: new Set(without) }).then((report) => process.send?.(report));
});
// These reach the whole process group. The parent ends its workers, and would take one that died first for a failing seed.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => {});
process.on("disconnect", () => process.exit());
