import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";

/** Longer than the timeouts of Kafka's clients, with time to spare for a busy machine. */
export const PATIENCE_MS = 180_000;
const STOP_WITHIN_MS = 30_000;
/** Errors quote these, because a log may be in a temporary directory. */
const LAST_LINES = 10;

export interface RunningProgram {
  readonly pid: number;
  /** Whether it has ended with status 0. */
  readonly isDone: boolean;
  stop(): Promise<void>;
  kill(): Promise<void>;
}

export interface ProgramOptions {
  /** The name of its log. */
  readonly name: string;
  readonly args: readonly string[];
  /** What it means if the program ends by itself with status 0. Any other status is a failure. */
  readonly onExit: "fail" | "done" | "restart";
  onLine?(line: string): void;
}

/** Processes that belong together, each with a log. The failure of one ends every wait. */
export class Programs implements AsyncDisposable {
  readonly directory: string;
  /** Each with its last lines. */
  readonly #running = new Map<ChildProcess, readonly string[]>();
  readonly #failure = new AbortController();

  constructor(directory: string) {
    this.directory = directory;
  }

  spawn(executable: string, { name, args, onExit, onLine }: ProgramOptions): RunningProgram {
    this.#failure.signal.throwIfAborted();
    const log = join(this.directory, `${name}.log`);
    const lastLines: string[] = [];
    let state: "running" | "stopped" | "done" = "running";
    const exited = (status: number | string | null): void => {
      appendFileSync(log, `exit status ${status}\n`);
      this.#running.delete(program);
      if (state === "stopped" || this.#failure.signal.aborted) return;
      if (status !== 0 || onExit === "fail")
        this.#failure.abort(new Error([`${name} ended with status ${status}: see ${log}`, ...lastLines].join("\n")));
      else if (onExit === "restart") program = launch();
      else state = "done";
    };
    const launch = (): ChildProcess => {
      // Not detached: Linux shares the CPU between sessions, so a dozen JVMs with one each would starve the nodes and ignore `nice`.
      const child = spawn(executable, args, { stdio: ["ignore", "pipe", "pipe"] });
      for (const input of [child.stdout, child.stderr])
        createInterface({ input }).on("line", (line) => {
          appendFileSync(log, `${line}\n`);
          if (lastLines.push(`${name}: ${line}`) > LAST_LINES) lastLines.shift();
          try {
            onLine?.(line);
          } catch (error) {
            this.#failure.abort(error);
          }
        });
      this.#running.set(child, lastLines);
      return child.once("error", (error) => this.#failure.abort(error)).once("close", (code, signal) => exited(code ?? signal));
    };
    let program = launch();
    const end = (signal: "SIGTERM" | "SIGKILL"): Promise<void> => {
      state = "stopped";
      return this.#end(program, signal);
    };
    return {
      get pid() {
        if (program.pid === undefined) throw new Error(`${name} has not started`);
        return program.pid;
      },
      get isDone() {
        return state === "done";
      },
      stop: () => end("SIGTERM"),
      kill: () => end("SIGKILL"),
    };
  }

  /** @throws Error at the deadline, or as soon as a program has failed or its `onLine` has thrown */
  async until(what: string, holds: () => boolean | Promise<boolean>, withinMs = PATIENCE_MS): Promise<void> {
    for (const deadlineMs = performance.now() + withinMs; performance.now() < deadlineMs; await delay(200)) {
      this.#failure.signal.throwIfAborted();
      if (await holds()) return;
    }
    throw new Error([`Waited ${withinMs / 1_000} s in vain for ${what}`, ...[...this.#running.values()].flat()].join("\n"));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#failure.abort(new Error("The run has ended"));
    await Promise.all([...this.#running.keys()].map((program) => this.#end(program, "SIGKILL")));
  }

  async #end(program: ChildProcess, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    if (!this.#running.has(program)) return;
    const killer = setTimeout(() => program.kill("SIGKILL"), STOP_WITHIN_MS);
    program.kill(signal);
    await once(program, "close").finally(() => clearTimeout(killer));
  }
}
