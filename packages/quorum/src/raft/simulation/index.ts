import { simulate, type Outcome, type SimulationOptions } from "./simulation.ts";

// A sabotage is a deliberate bug in Raft's caller, such as sending before persisting. The simulation's checks must notice each one.
export { SABOTAGES, type Sabotage } from "./sabotage.ts";

export type SeedResult = Outcome | { readonly failure: string; readonly replay: string };

/** Runs the Raft simulation with one seed.
 * @returns the statistics of the run; or, on failure, the invariant that was violated and the command that repeats the run */
export function runSeed(options: SimulationOptions): SeedResult {
  const { seed, voters, steps, sabotage } = options;
  try {
    return simulate(options);
  } catch (error) {
    const replay = `npm run suite raft -- --seeds 1 --from ${seed} --voters ${voters} --steps ${steps}${sabotage === null ? "" : ` --sabotage ${sabotage}`}`;
    return { failure: `seed ${seed}, ${voters} voters: ${error instanceof Error ? error.message : String(error)}`, replay };
  }
}
