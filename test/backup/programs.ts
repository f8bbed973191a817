import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Journal } from "../fault/jobs/journal.ts";
import { PARTITIONS } from "./shop.ts";

/** The applications of the shop, each in a process of its own: transactions, a stream program and workers. */
export class Programs implements AsyncDisposable {
  /** What the workers have done. */
  readonly journal: Journal;
  readonly #directory: string;
  readonly #bootstrap: string;
  readonly #children = new Map<string, ChildProcess>();

  private constructor(directory: string, bootstrap: readonly string[], journal: Journal) {
    this.#directory = directory;
    this.#bootstrap = bootstrap.join(",");
    this.journal = journal;
  }

  /** @param directory has the state of the stream program, which therefore outlives a cluster */
  static async start(directory: string, bootstrap: readonly string[], journalName: string): Promise<Programs> {
    const programs = new Programs(directory, bootstrap, await Journal.create(join(directory, journalName)));
    const addresses = programs.#bootstrap;
    programs.#run("processor", new URL("../fault/processor.ts", import.meta.url), ["processor", addresses, String(PARTITIONS)]);
    programs.#run("counter", new URL("counter.ts", import.meta.url), [addresses, join(directory, "counter-state")]);
    programs.#run("workers", new URL("../fault/jobs/worker.ts", import.meta.url), [addresses, "3", "3"]);
    return programs;
  }

  startSenders(): void {
    this.#run("senders", new URL("senders.ts", import.meta.url), [this.#bootstrap]);
  }

  /** @throws Error if a program has ended */
  checkRunning(): void {
    for (const [name, { exitCode }] of this.#children)
      if (exitCode !== null) throw new Error(`The ${name} ended with ${exitCode}: see ${join(this.#directory, name)}.log`);
  }

  async kill(): Promise<void> {
    const running = [...this.#children.values()].filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null);
    for (const child of running) child.kill("SIGKILL");
    await Promise.all(running.map((child) => once(child, "exit")));
    this.journal.read();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    await this.journal[Symbol.asyncDispose]();
  }

  #run(name: string, file: URL, args: readonly string[]): void {
    const log = openSync(join(this.#directory, `${name}.log`), "a");
    const script = ["--import", "tsx", "--conditions=ottla-source", fileURLToPath(file)];
    const output = name === "workers" ? this.journal.fd : log;
    this.#children.set(name, spawn(process.execPath, [...script, ...args], { stdio: ["ignore", output, log] }));
    closeSync(log);
  }
}
