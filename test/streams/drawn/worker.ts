// A process that runs the cases which `main.ts` sends to it.
import { messageOf } from "@ottla/host";
import type { Case } from "./case.ts";
import { runLocally } from "./run-locally.ts";
import { type Protocol, runOnCluster } from "./run-on-cluster.ts";

export interface Job {
  readonly drawn: Case;
  /** Null to run the case only in `testProgram`. */
  readonly protocol: Protocol | null;
}

export interface Report {
  readonly differences: readonly string[];
  /** Since the previous report, or the start of the process. */
  readonly cpuMs: number;
}

let reportedCpuMs = 0;

async function report({ drawn, protocol }: Job): Promise<void> {
  const failed = (error: unknown): string[] => [`the run failed: ${messageOf(error)}`];
  const local = await runLocally(drawn).catch(failed);
  const onCluster = protocol === null ? [] : await runOnCluster(drawn, protocol).catch(failed);
  const { user, system } = process.cpuUsage();
  const cpuMs = (user + system) / 1000 - reportedCpuMs;
  reportedCpuMs += cpuMs;
  process.send?.({ differences: [...local.map((text) => `testProgram: ${text}`), ...onCluster], cpuMs } satisfies Report);
}

process.on("message", (job: Job) => void report(job));
process.on("disconnect", () => process.exit());
