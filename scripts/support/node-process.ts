import { type ChildProcess, spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { createServer } from "node:net";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { PortBlock } from "../../packages/testbed/src/brokers/port-block.ts";

/** The launcher of the built command. */
export const command = join(dirname(fileURLToPath(import.meta.url)), "../../packages/cli/bin/ottla.cjs");
const startTimeoutMs = 30_000;

export interface NodeProcessOptions {
  readonly dataDir: string;
  /** Settings by their dotted names. */
  readonly settings?: Readonly<Record<string, string>>;
  readonly env?: Readonly<Record<string, string>>;
  /** The launcher of the command, if it is not that of the repository. */
  readonly launcher?: string;
  /** A command that runs the node, such as `ip netns exec n1`; it must become the node's process. */
  readonly through?: readonly string[];
}

/** `ottla start` as a user runs it: the built command in a process of its own. */
export class NodeProcess {
  readonly bootstrap: string[];
  readonly kafkaBootstrap: string[];
  readonly http: string;
  /** The time from the start of the process until the node was ready. */
  readonly startMs: number;
  readonly #child: ChildProcess;
  /** Resolves with how the process ended. */
  readonly exited: Promise<{ code: number | null; signal: NodeJS.Signals | null }>;
  readonly #errors: string[];

  private constructor(
    child: ChildProcess,
    exited: NodeProcess["exited"],
    errors: string[],
    ready: { bootstrap: string[]; kafka: string[]; http: string },
    startMs: number,
  ) {
    this.#child = child;
    this.exited = exited;
    this.#errors = errors;
    this.bootstrap = ready.bootstrap;
    this.kafkaBootstrap = ready.kafka;
    this.http = ready.http;
    this.startMs = startMs;
  }

  /** @throws Error with what the process wrote to standard error, if it ends before it is ready */
  static async start(options: NodeProcessOptions): Promise<NodeProcess> {
    const flags = Object.entries({
      "data.dir": options.dataDir,
      "http.listeners": "127.0.0.1:0",
      "log.level": "warn",
      ...options.settings,
    }).map(([name, value]) => `--${name}=${value}`);
    const startedMs = performance.now();
    const [program = process.execPath, ...args] = [
      ...(options.through ?? []),
      process.execPath,
      options.launcher ?? command,
      "start",
      "--json",
      ...flags,
    ];
    const child = spawn(program, args, {
      stdio: ["ignore", "pipe", "pipe"],
      env: { ...process.env, ...options.env },
    });
    const errors: string[] = [];
    child.stderr.on("data", (chunk: Buffer) => {
      errors.push(chunk.toString());
      if (errors.length > 200) errors.shift();
    });
    const exited = new Promise<{ code: number | null; signal: NodeJS.Signals | null }>((resolve) =>
      child.once("exit", (code, signal) => resolve({ code, signal })),
    );
    let late = false;
    const timer = setTimeout(() => {
      late = true;
      child.kill("SIGKILL");
    }, startTimeoutMs);
    const ended = exited.then(({ code, signal }) => {
      const how = late ? `was not ready after ${startTimeoutMs} ms` : `ended (${code ?? signal}) before it was ready`;
      return Promise.reject(new Error(`The node ${how}:\n${errors.join("")}`));
    });
    const line = await Promise.race([
      new Promise<string>((resolve) => createInterface({ input: child.stdout }).once("line", resolve)),
      ended,
    ]).finally(() => clearTimeout(timer));
    const ready: { bootstrap: string[]; kafka: string[]; http: string } = JSON.parse(line);
    return new NodeProcess(child, exited, errors, ready, performance.now() - startedMs);
  }

  get pid(): number {
    if (this.#child.pid === undefined) throw new Error("The process was never started");
    return this.#child.pid;
  }

  get hasEnded(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  /** The end of what the process wrote to standard error. */
  get errors(): string {
    return this.#errors.join("");
  }

  /** Kills the process (SIGKILL), and waits until it has ended. */
  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.exited;
  }

  /** Suspends the process (SIGSTOP): it keeps its connections and sends nothing until {@link thaw}. */
  freeze(): void {
    this.#child.kill("SIGSTOP");
  }

  thaw(): void {
    this.#child.kill("SIGCONT");
  }

  /** Stops the node in order (SIGTERM), and waits until it has ended. */
  async stop(): Promise<{ code: number | null; signal: NodeJS.Signals | null }> {
    this.#child.kill("SIGTERM");
    return this.exited;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
  }
}

/**
 * The ports that this process has reserved and not yet used. It keeps every block until it ends, because a node may start again at any
 * time.
 */
let block: Promise<PortBlock> | undefined;

/** Finds a free port that no other test gets, also in another process, for a node that must keep its address when it is started again.
 * @param wanted returned if it is free */
export async function freePort(wanted?: number): Promise<number> {
  if (wanted !== undefined && (await isFree(wanted))) return wanted;
  for (;;) {
    const current = (block ??= PortBlock.take().then((taken) => taken.unref()));
    const port = await (await current).next().catch(() => null);
    if (port !== null) return port;
    // The block is used up. Another call may have replaced it already.
    if (block === current) block = undefined;
  }
}

/** Finds so many free ports, all different. */
export function freePorts(count: number): Promise<number[]> {
  return Promise.all(Array.from({ length: count }, () => freePort()));
}

/** Finds a first port for the three nodes of `ottla cluster start`: each has four listeners, and their ports are 100 apart. That is more
 * than a block holds, so they lie below all blocks. */
export async function freeBasePort(): Promise<number> {
  for (let port = 7_100; port < 7_200; port += 4) {
    const ports = [0, 100, 200].flatMap((node) => [0, 1, 2, 3].map((listener) => port + node + listener));
    if ((await claim(port)) && (await Promise.all(ports.map(isFree))).every(Boolean)) return port;
  }
  throw new Error("All base ports from 7100 to 7199 are in use: end the other test runs on this machine");
}

/** Keeps other tests from choosing a TCP port until this process ends: the UDP port of the same number serves as a lock.
 * @returns false if another test has claimed the port */
function claim(port: number): Promise<boolean> {
  const socket = createSocket("udp4").unref();
  return new Promise((resolve) => {
    socket.once("error", () => socket.close(() => resolve(false)));
    socket.bind(port, "127.0.0.1", () => resolve(true));
  });
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer();
  const listening = await new Promise<boolean>((resolve) => {
    server.once("error", () => resolve(false));
    server.listen(port, "127.0.0.1", () => resolve(true));
  });
  if (listening) await new Promise((resolve) => server.close(resolve));
  return listening;
}
