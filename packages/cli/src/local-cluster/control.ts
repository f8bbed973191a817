import { randomUUID } from "node:crypto";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { connect, createServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { shellQuote } from "@ottla/protocol";
import { messageOf } from "@ottla/host";
import { type ControlFile, controlFilePath } from "./control-file.ts";
import type { LocalCluster, NodeAction } from "./local-cluster.ts";

/** The response on the control socket: `done` says what was done, `failed` is the error message. */
interface ControlResponse {
  readonly done?: string;
  readonly failed?: string;
}

const actions: readonly NodeAction[] = ["kill", "stop", "restart"];

/**
 * Runs inside `ottla cluster start`, and receives `ottla cluster kill`, `stop` and `restart` from other terminals of this user over a local
 * socket.
 */
export class ControlServer implements AsyncDisposable {
  readonly #server: Server;
  readonly #socketPath: string;
  readonly #dataDir: string;

  private constructor(server: Server, socketPath: string, dataDir: string) {
    this.#server = server;
    this.#socketPath = socketPath;
    this.#dataDir = dataDir;
  }

  /** @throws Error when another terminal runs the cluster of this directory */
  static async open(dataDir: string, cluster: LocalCluster): Promise<ControlServer> {
    const other = await connectTo(dataDir);
    if (other !== null) {
      other.socket.destroy();
      throw new Error(
        `The cluster in ${dataDir} is already running, in process ${other.pid}; stop that process, or choose another directory with --data-dir and other ports with --base-port`,
      );
    }
    const socketPath = await newSocketPath();
    const server = createServer((connection) => serve(connection, cluster));
    await new Promise<void>((resolve, reject) => {
      server.once("error", reject);
      server.listen(socketPath, resolve);
    });
    const bootstrap = cluster.nodes.map(({ plan }) => plan.grpc);
    // Commands in other terminals read this file to find the socket and the gRPC addresses of the nodes.
    const controlFile: ControlFile = { pid: process.pid, socket: socketPath, bootstrap };
    await writeFile(controlFilePath(dataDir), `${JSON.stringify(controlFile)}\n`, { mode: 0o600 });
    return new ControlServer(server, socketPath, dataDir);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await new Promise((resolve) => this.#server.close(resolve));
    await rm(controlFilePath(this.#dataDir), { force: true });
    if (process.platform !== "win32") await rm(dirname(this.#socketPath), { recursive: true, force: true });
  }
}

/**
 * The path of a Unix socket may have at most 107 bytes, so the socket goes into the system's temporary directory and not into the data
 * directory. Windows uses a named pipe instead, which needs no cleanup.
 */
async function newSocketPath(): Promise<string> {
  if (process.platform === "win32") return `\\\\.\\pipe\\ottla-cluster-${randomUUID()}`;
  return join(await mkdtemp(join(tmpdir(), "ottla-cluster-")), "control");
}

function serve(connection: Socket, cluster: LocalCluster): void {
  connection.on("error", () => {}); // if the sending command disconnects early, its action is still carried out
  createInterface({ input: connection }).once("line", (line) => {
    void perform(line, cluster).then((answer) => connection.end(`${JSON.stringify(answer)}\n`));
  });
}

async function perform(line: string, cluster: LocalCluster): Promise<ControlResponse> {
  try {
    const { action, nodeId }: { action?: unknown; nodeId?: unknown } = JSON.parse(line);
    const known = actions.find((one) => one === action);
    if (!known || typeof nodeId !== "number") throw new Error(`Unknown request to the cluster: ${line}`);
    return { done: await cluster.perform(known, nodeId) };
  } catch (error) {
    return { failed: messageOf(error) };
  }
}

/**
 * Sends an action to the process that runs the cluster of this directory, which carries it out even if this command ends before the answer.
 * @returns a sentence that says what was done
 * @throws Error when no cluster runs there, or it refused
 */
export async function requestAction(dataDir: string, action: NodeAction, nodeId: number, signal: AbortSignal): Promise<string> {
  const running = await connectTo(dataDir);
  if (running === null)
    throw new Error(
      `No cluster runs in ${dataDir}; start one with ottla cluster start --data-dir ${shellQuote(dataDir)}, or pass the directory of a running cluster`,
    );
  const { socket } = running;
  socket.write(`${JSON.stringify({ action, nodeId })}\n`);
  const line = await new Promise<string>((resolve, reject) => {
    if (signal.aborted) reject(signal.reason);
    signal.addEventListener("abort", () => reject(signal.reason), { once: true });
    createInterface({ input: socket })
      .once("line", resolve)
      .once("close", () => reject(new Error("The cluster's process exited before it responded")));
  }).finally(() => socket.destroy());
  const { done, failed }: ControlResponse = JSON.parse(line);
  if (done === undefined) throw new Error(failed);
  return done;
}

/** Connects to the control socket of the cluster in this directory; null if no cluster runs there. */
async function connectTo(dataDir: string): Promise<{ pid: number; socket: Socket } | null> {
  const text = await readFile(controlFilePath(dataDir), "utf8").catch((error: unknown) => {
    if (error instanceof Error && "code" in error && error.code === "ENOENT") return null;
    throw error;
  });
  if (text === null) return null;
  const { pid, socket: path }: ControlFile = JSON.parse(text);
  // A process that was killed leaves its control file behind, with a socket that refuses connections.
  const socket = connect(path);
  return new Promise((resolve) => {
    socket.once("connect", () => resolve({ pid, socket })).once("error", () => resolve(null));
  });
}
