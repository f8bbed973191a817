import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as delay } from "node:timers/promises";
import { downloads, fetchJars, fetchKafka } from "../rigs/kafka/jars.ts";
import { SMALL_JVM } from "../rigs/kafka/kafka-process.ts";

/** Longer than the timeouts of Kafka's clients, with time to spare for a busy machine. */
export const PATIENCE_MS = 180_000;
const STREAMS_VERSION = "4.4.0";
const STOP_WITHIN_MS = 30_000;
const LOGGING = ["logFile=System.out", "showDateTime=true", "dateTimeFormat=HH:mm:ss.SSS"].map(
  (option) => `-Dorg.slf4j.simpleLogger.${option}`,
);

/** Class paths, by the package below org.apache.kafka. */
export type ClassPaths = Readonly<Record<"tools" | "streams.tests", string>>;

export function fetchPrograms(toolsVersion: string): ClassPaths {
  const streams = fetchJars(join(import.meta.dirname, "pom.xml"), STREAMS_VERSION, join(downloads, `streams-tests-${STREAMS_VERSION}`));
  // The first logger on the class path wins, and that of the tools discards everything.
  return { tools: `${streams}/slf4j-simple-1.7.36.jar:${fetchKafka(toolsVersion)}/*`, "streams.tests": `${streams}/*` };
}

export interface JavaProgram {
  /** Whether it has ended with status 0. */
  readonly isDone: boolean;
  stop(): Promise<void>;
}

export interface JavaCommand {
  /** The name of its log. */
  readonly name: string;
  readonly main: readonly [keyof ClassPaths, string];
  readonly args: readonly string[];
  /** What it means if the program ends by itself with status 0. Any other status is a failure. */
  readonly onExit: "fail" | "done" | "restart";
  onLine?(line: string): void;
}

/** The Java programs of one judge, with their logs and files. */
export class Java implements AsyncDisposable {
  readonly directory: string;
  readonly #classPaths: ClassPaths;
  readonly #running = new Set<ChildProcess>();
  readonly #failure = new AbortController();

  constructor(classPaths: ClassPaths, directory: string) {
    this.#classPaths = classPaths;
    this.directory = directory;
  }

  /** Writes a properties file, and returns its path. */
  properties(name: string, values: Readonly<Record<string, string | number | boolean>>): string {
    const path = join(this.directory, `${name}.properties`);
    writeFileSync(
      path,
      Object.entries(values)
        .map(([key, value]) => `${key}=${value}\n`)
        .join(""),
    );
    return path;
  }

  start({ name, main, args, onExit, onLine }: JavaCommand): JavaProgram {
    this.#failure.signal.throwIfAborted();
    const log = join(this.directory, `${name}.log`);
    const jvm = [...SMALL_JVM, ...LOGGING, `-Djava.io.tmpdir=${this.directory}`, "-cp", this.#classPaths[main[0]]];
    let state: "running" | "stopped" | "done" = "running";
    const exited = (status: number | string | null): void => {
      appendFileSync(log, `exit status ${status}\n`);
      this.#running.delete(program);
      if (state === "stopped" || this.#failure.signal.aborted) return;
      if (status !== 0 || onExit === "fail") this.#failure.abort(new Error(`${main[1]} ended with status ${status}: see ${log}`));
      else if (onExit === "restart") program = launch();
      else state = "done";
    };
    const launch = (): ChildProcess => {
      // Not detached: Linux shares the CPU between sessions, so a dozen JVMs with one each would starve the nodes and ignore `nice`.
      const child = spawn("java", [...jvm, `org.apache.kafka.${main.join(".")}`, ...args], { stdio: ["ignore", "pipe", "pipe"] });
      for (const input of [child.stdout, child.stderr])
        createInterface({ input }).on("line", (line) => {
          appendFileSync(log, `${line}\n`);
          try {
            onLine?.(line);
          } catch (error) {
            this.#failure.abort(error);
          }
        });
      this.#running.add(child);
      return child.once("error", (error) => this.#failure.abort(error)).once("close", (code, signal) => exited(code ?? signal));
    };
    let program = launch();
    return {
      get isDone() {
        return state === "done";
      },
      stop: () => {
        state = "stopped";
        return this.#end(program, "SIGTERM");
      },
    };
  }

  /** @throws Error at the deadline, or as soon as a program has failed or its `onLine` has thrown */
  async until(what: string, holds: () => boolean | Promise<boolean>, withinMs = PATIENCE_MS): Promise<void> {
    for (const deadlineMs = performance.now() + withinMs; performance.now() < deadlineMs; await delay(200)) {
      this.#failure.signal.throwIfAborted();
      if (await holds()) return;
    }
    throw new Error(`Waited ${withinMs / 1_000} s in vain for ${what}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#failure.abort(new Error("The run has ended"));
    await Promise.all([...this.#running].map((program) => this.#end(program, "SIGKILL")));
  }

  async #end(program: ChildProcess, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    if (!this.#running.has(program)) return;
    const killer = setTimeout(() => program.kill("SIGKILL"), STOP_WITHIN_MS);
    program.kill(signal);
    await once(program, "close").finally(() => clearTimeout(killer));
  }
}

/** Turns `{ topic: "a" }` into `--topic a`. */
export function flags(values: Readonly<Record<string, string | number | boolean>>): string[] {
  return Object.entries(values).flatMap(([name, value]) => [`--${name}`, String(value)]);
}
