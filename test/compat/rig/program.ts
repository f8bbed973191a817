import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { setSessionPriority } from "../../support/session-priority.ts";

const leavesWithinMs = 15_000;

/** A program that runs until it is told to end. */
export class Program implements AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #gone: Promise<void>;
  #errors = "";

  /** @param onLine gets each line of its standard output */
  constructor([program = "", ...args]: readonly string[], { cwd, onLine }: { cwd?: string | undefined; onLine(line: string): void }) {
    const child = spawn(program, args, { detached: true, stdio: ["ignore", "pipe", "pipe"], ...(cwd ? { cwd } : {}) });
    setSessionPriority(child.pid);
    this.#child = child;
    child.stderr.on("data", (chunk: Buffer) => (this.#errors = (this.#errors + chunk.toString()).slice(-2_000)));
    createInterface({ input: child.stdout }).on("line", onLine);
    this.#gone = new Promise((resolve) => child.once("error", () => resolve()).once("close", () => resolve()));
  }

  /** For the message of a test that fails. */
  get state(): string {
    return `${this.#hasEnded ? "ended" : "runs"}, said ${this.#errors || "nothing"}`;
  }

  async stop(): Promise<void> {
    this.#signal("SIGTERM");
    const killer = setTimeout(() => this.#signal("SIGKILL"), leavesWithinMs);
    await this.#gone;
    clearTimeout(killer);
  }

  async kill(): Promise<void> {
    this.#signal("SIGKILL");
    await this.#gone;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }

  get #hasEnded(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  /** Reaches the programs that it started too: a tool may be a script that runs it. */
  #signal(signal: "SIGTERM" | "SIGKILL"): void {
    if (!this.#hasEnded && this.#child.pid !== undefined) process.kill(-this.#child.pid, signal);
  }
}
