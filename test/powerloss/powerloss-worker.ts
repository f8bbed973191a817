import type { BrokenBuild } from "./play-load.ts";
import { type Trial, type TrialResult, Trials } from "./trials.ts";

/** The trials that one worker runs. */
export interface Share {
  readonly sabotage: BrokenBuild | null;
  readonly plan: readonly { readonly seed: number; readonly trials: readonly Trial[] }[];
}

export interface TrialReport extends TrialResult {
  readonly description: string;
}

// This is the main module of a worker process. It runs the trials of one message and sends the result of each.
process.once("message", (share: Share) => {
  void work(share).then(() => process.disconnect?.());
});

async function work({ sabotage, plan }: Share): Promise<void> {
  for (const { seed, trials } of plan) {
    if (trials.length === 0) continue;
    const all = await Trials.of(seed, sabotage);
    for (const trial of trials) {
      const result: TrialReport = { ...(await all.run(trial)), description: all.describe(trial) };
      process.send?.({ seed, trial, result });
    }
  }
}
