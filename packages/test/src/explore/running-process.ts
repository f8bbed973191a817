import { AsyncLocalStorage } from "node:async_hooks";
import type { Clock, Random } from "@ottla/host";

/** The parts of a simulated process that the code in it can see. */
export interface RunningProcess {
  readonly name: string;
  readonly clock: Clock;
  readonly random: Random;
}

/** The simulated process of the running code. It follows that code through promises and timers. */
export const currentProcess = new AsyncLocalStorage<RunningProcess>();
