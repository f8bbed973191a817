import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect } from "vitest";
import { ClusterProcesses } from "../rigs/cluster-processes.ts";
import { ottla, type Outcome } from "./ottla.ts";

/** A cluster of three node processes, and the command with their addresses. */
export class ThreeNodes implements AsyncDisposable {
  readonly nodes: ClusterProcesses;
  readonly #directory: string;

  private constructor(nodes: ClusterProcesses, directory: string) {
    this.nodes = nodes;
    this.#directory = directory;
  }

  static async start(): Promise<ThreeNodes> {
    const directory = await mkdtemp(join(tmpdir(), "ottla-three-"));
    return new ThreeNodes(await ClusterProcesses.start({ directory }), directory);
  }

  /** Runs a command line, given as typed after `ottla`, with words separated by spaces. */
  run(line: string, options: Parameters<typeof ottla>[1] = {}): Promise<Outcome> {
    return ottla(line.split(" "), { ...options, env: { OTTLA_BOOTSTRAP: this.nodes.bootstrap.join(","), ...options.env } });
  }

  /** Runs a command with `--json` and returns what it printed. */
  async json(line: string): Promise<unknown> {
    const { code, stdout, stderr } = await this.run(`${line} --json`);
    expect({ code, stderr }).toEqual({ code: 0, stderr: "" });
    return JSON.parse(stdout);
  }

  /** Expects each command line to be refused with the text beside it. */
  async refuses(expected: Readonly<Record<string, string>>, code = 1): Promise<void> {
    const lines = Object.keys(expected);
    const outcomes = await Promise.all(lines.map((line) => this.run(line)));
    const seen = outcomes.map((outcome, at) => ({ line: lines[at], code: outcome.code, stdout: outcome.stdout, stderr: outcome.stderr }));
    expect(seen).toEqual(
      Object.entries(expected).map(([line, text]) => ({ line, code, stdout: "", stderr: expect.stringContaining(text) })),
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.nodes[Symbol.asyncDispose]();
    await rm(this.#directory, { recursive: true, force: true });
  }
}

export function shows(text: string | RegExp): object {
  return { code: 0, stdout: typeof text === "string" ? expect.stringContaining(text) : expect.stringMatching(text) };
}
