import { type ChildProcess, fork } from "node:child_process";
import { readFileSync } from "node:fs";
import type { SimulationReport } from "@ottla/simulator";
import { SIMULATION_V8_OPTIONS } from "../support/v8-options.ts";
import type { Job } from "./simulator-worker.ts";

/** Real time that one seed may take, apart from its waits for a processor. Under `nice` those last for as long as other work runs. */
const SEED_TIMEOUT_MS = 600_000;

/**
 * A process is replaced after this many seeds. Its heap grows with each, and after some hundred it spends most of its time collecting
 * garbage.
 */
const SEEDS_PER_PROCESS = 50;

/** A pool of processes that run simulations. */
export class Workers implements Disposable {
  readonly #bundle: string;
  readonly #idle: ChildProcess[] = [];
  readonly #all = new Set<ChildProcess>();
  readonly #seedCounts = new WeakMap<ChildProcess, number>();

  constructor(bundle: string) {
    this.#bundle = bundle;
  }

  /** Runs one seed in an idle process or a new one.
   * @param alone whether to use a new process for this seed only, in which other seeds cannot have left anything behind
   * @returns the report, or why the process ended without one */
  run(job: Job, alone = false): Promise<SimulationReport | string> {
    const child = (alone ? undefined : this.#idle.pop()) ?? this.#start();
    return new Promise((resolve) => {
      const ownMs = (): number => performance.now() - waitedForProcessorMs(child);
      const deadlineMs = ownMs() + SEED_TIMEOUT_MS;
      const watch = setInterval(() => ownMs() > deadlineMs && child.kill("SIGKILL"), 10_000);
      const end = (result: SimulationReport | string): void => {
        clearInterval(watch);
        child.off("message", onMessage);
        child.off("exit", onExit);
        resolve(result);
      };
      const onMessage = (report: SimulationReport): void => {
        end(report);
        const seedCount = (this.#seedCounts.get(child) ?? 0) + 1;
        this.#seedCounts.set(child, seedCount);
        if (alone || seedCount >= SEEDS_PER_PROCESS) child.disconnect();
        else this.#idle.push(child);
      };
      const onExit = (code: number | null, signal: string | null): void => end(`the process that ran it ended (${code ?? signal})`);
      child.on("message", onMessage);
      child.once("exit", onExit);
      child.send(job);
    });
  }

  [Symbol.dispose](): void {
    for (const child of this.#all) child.kill("SIGKILL");
  }

  #start(): ChildProcess {
    const child = fork(this.#bundle, {
      serialization: "advanced",
      execArgv: ["--enable-source-maps", ...SIMULATION_V8_OPTIONS],
    });
    this.#all.add(child);
    child.once("exit", () => this.#all.delete(child));
    return child;
  }
}

function waitedForProcessorMs({ pid }: ChildProcess): number {
  try {
    return Number(readFileSync(`/proc/${pid}/schedstat`, "utf8").split(" ")[1]) / 1e6;
  } catch {
    // Only Linux counts it.
    return 0;
  }
}
