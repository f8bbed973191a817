import { type ChildProcess, fork } from "node:child_process";
import { rmSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { bundled } from "../../../scripts/support/bundle-command.ts";
import type { Job, Report } from "./worker.ts";

/** Real time, on a busy machine. */
const CASE_TIMEOUT_MS = 600_000;
/** Bounds what cases can leave behind in the heap. A new process is slow until V8 has compiled its code again. */
const CASES_PER_PROCESS = 200;
/** A case runs much code for a short time, so with the defaults V8 spends much of it on compilation and garbage collection. */
const V8_OPTIONS = [
  "--max-semi-space-size=64",
  "--initial-heap-size=1024",
  "--single-threaded-gc",
  "--max-inlined-bytecode-size=120",
  "--max-inlined-bytecode-size-cumulative=250",
  "--always-sparkplug",
  "--no-flush-bytecode",
];

/** Runs one case at a time in another process, from a bundle. The TypeScript loader's code is slower: it names each closure at run time. */
export class WorkerProcess implements Disposable {
  readonly #bundle: string;
  #child: ChildProcess | null = null;
  #caseCount = 0;

  static async start(): Promise<WorkerProcess> {
    const outfile = fileURLToPath(new URL(`../../../node_modules/.cache/ottla-drawn/${process.pid}.cjs`, import.meta.url));
    await build({
      ...bundled,
      entryPoints: [fileURLToPath(new URL("worker.ts", import.meta.url))],
      outfile,
      // Simulated nodes have no HTTP, and the page that the gateway shows may not have been built.
      external: [...bundled.external, "level", "@grpc/grpc-js", "@ottla/gateway", "@ottla/registry"],
    });
    return new WorkerProcess(outfile);
  }

  private constructor(bundle: string) {
    this.#bundle = bundle;
  }

  run(job: Job): Promise<Report> {
    if (this.#caseCount++ % CASES_PER_PROCESS === 0) this.#stop();
    const child = (this.#child ??= fork(this.#bundle, { execArgv: V8_OPTIONS }));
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
    rmSync(this.#bundle, { force: true });
  }

  #stop(): void {
    this.#child?.disconnect();
    this.#child = null;
  }
}
