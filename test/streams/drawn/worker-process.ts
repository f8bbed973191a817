import { type ChildProcess, fork } from "node:child_process";
import type { Job, Report } from "./worker.ts";
import { bundleProgram } from "../../support/bundle-program.ts";
import { SIMULATION_V8_OPTIONS } from "../../support/v8-options.ts";

/** Real time, on a busy machine. */
const CASE_TIMEOUT_MS = 600_000;
/** Bounds what cases can leave behind in the heap. A new process is slow until V8 has compiled its code again. */
const CASES_PER_PROCESS = 200;

/** Runs one case at a time in another process, from a bundle. The TypeScript loader's code is slower: it names each closure at run time. */
export class WorkerProcess implements Disposable {
  readonly #bundle: string;
  #child: ChildProcess | null = null;
  #caseCount = 0;

  static async start(): Promise<WorkerProcess> {
    return new WorkerProcess(await bundleProgram(new URL("worker.ts", import.meta.url), []));
  }

  private constructor(bundle: string) {
    this.#bundle = bundle;
  }

  run(job: Job): Promise<Report> {
    if (this.#caseCount++ % CASES_PER_PROCESS === 0) this.#stop();
    const child = (this.#child ??= fork(this.#bundle, { execArgv: [...SIMULATION_V8_OPTIONS] }));
    return new Promise((resolve) => {
      const timeout = setTimeout(() => child.kill("SIGKILL"), CASE_TIMEOUT_MS);
      const end = (report: Report): void => {
        clearTimeout(timeout);
        child.off("message", end).off("exit", onExit);
        resolve(report);
      };
      const onExit = (code: number | null, signal: string | null): void => {
        this.#child = null;
        end({ differences: [`the process that ran it ended (${code ?? signal})`], cpuMs: 0 });
      };
      child.on("message", end).on("exit", onExit).send(job);
    });
  }

  [Symbol.dispose](): void {
    this.#stop();
  }

  #stop(): void {
    this.#child?.disconnect();
    this.#child = null;
  }
}
