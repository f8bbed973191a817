import { RegistryError } from "./errors.ts";
import type { Job, JobRunner, Jobs } from "./schema-jobs.ts";

/** Runs jobs in the calling thread, without limits. For simulations, whose virtual time would race with a worker thread. */
export async function inlineJobs(): Promise<JobRunner> {
  // Imported lazily, because a node loads the parsers only in its worker thread.
  const { outcomeOf } = await import("./run-job.ts");
  return {
    jobs: 0,
    async run<K extends keyof Jobs>(kind: K, job: Jobs[K]["job"]) {
      const outcome = outcomeOf({ kind, ...job } as Job);
      if ("invalid" in outcome) throw new RegistryError("INVALID_SCHEMA", outcome.invalid);
      return outcome.result as Jobs[K]["result"];
    },
    close: async () => {},
  };
}
