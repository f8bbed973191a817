// A real S3 server on loopback, which checks signatures: SeaweedFS from conda-forge. Run as a program, this file installs it.

import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, mkdirSync, mkdtempSync, openSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { AwsClient } from "aws4fetch";
import { downloads } from "../rigs/kafka/jars.ts";
import { freePorts } from "../rigs/ports.ts";
import { untilTrue } from "./wait.ts";

const VERSION = "4.18";
const installed = join(downloads, `seaweedfs-${VERSION}`);
const weed = process.env["WEED"] ?? join(installed, "bin", "weed");
const keys = { accessKeyId: "test-key", secretAccessKey: "test-secret" };
const INSTALL_TIMEOUT_MS = 300_000;
const START_TIMEOUT_MS = 120_000;
const PORT_OPTIONS = ["s3", "volume", "filer"].flatMap((part) => [`-${part}.port`, `-${part}.port.grpc`]);

/** The master, which only assigns volumes, accepts no writes for 15 seconds after its start. So it is a process that is never killed. */
type Command = "master" | "server";

/** Installs the server, unless it is there or the variable WEED names its program.
 * @returns null, or why there is no server */
export function installS3Server(): string | null {
  if (existsSync(weed)) return null;
  mkdirSync(downloads, { recursive: true });
  const partial = mkdtempSync(`${installed}-partial-`);
  try {
    const args = ["create", "-y", "-q", "-p", join(partial, "env"), "-c", "conda-forge", `seaweedfs=${VERSION}`];
    const { status, stderr, error } = spawnSync("micromamba", args, { encoding: "utf8", timeout: INSTALL_TIMEOUT_MS });
    if (status !== 0) return `SeaweedFS could not be installed (micromamba is needed): ${error?.message ?? stderr.trim()}`;
    // Another process may have been faster.
    if (!existsSync(installed)) renameSync(join(partial, "env"), installed);
    return existsSync(weed) ? null : `there is no program ${weed}`;
  } finally {
    rmSync(partial, { recursive: true, force: true });
  }
}

export class S3Server implements AsyncDisposable {
  readonly bucket = "ottla";
  readonly port: number;
  readonly endpoint: string;
  /** The variables that a client needs. */
  readonly environment: Readonly<Record<string, string>>;
  readonly #ports: readonly number[];
  readonly #directory = mkdtempSync(join(tmpdir(), "ottla-s3-"));
  readonly #client = new AwsClient({ ...keys, service: "s3", region: "us-east-1", retries: 0 });
  readonly #processes = new Map<Command, ChildProcess>();
  readonly #killAtExit = (): void => this.#processes.forEach((child) => child.kill("SIGKILL"));

  /** Starts a server with one empty bucket.
   * @throws Error if it cannot be installed */
  static async start(): Promise<S3Server> {
    const whyNot = installS3Server();
    if (whyNot !== null) throw new Error(whyNot);
    const server = new S3Server(await freePorts(PORT_OPTIONS.length + 2));
    try {
      await server.resume();
      return server;
    } catch (error) {
      await server.stop();
      throw error;
    }
  }

  private constructor(ports: readonly number[]) {
    this.#ports = ports;
    this.port = ports[0]!;
    this.endpoint = `http://127.0.0.1:${this.port}`;
    this.environment = {
      AWS_ENDPOINT_URL: this.endpoint,
      AWS_REGION: "us-east-1",
      AWS_ACCESS_KEY_ID: keys.accessKeyId,
      AWS_SECRET_ACCESS_KEY: keys.secretAccessKey,
    };
    const identity = {
      name: "test",
      credentials: [{ accessKey: keys.accessKeyId, secretKey: keys.secretAccessKey }],
      actions: ["Admin", "Read", "List", "Write"],
    };
    writeFileSync(join(this.#directory, "users.json"), JSON.stringify({ identities: [identity] }));
    process.once("exit", this.#killAtExit);
  }

  /** The process that serves S3 and stores the objects; undefined while it is not running. */
  get pid(): number | undefined {
    return this.#processes.get("server")?.pid;
  }

  url(prefix: string): string {
    return `s3://${this.bucket}/${prefix}`;
  }

  /** Ends the server with SIGKILL. Its objects stay. */
  kill(): Promise<void> {
    return this.#kill("server");
  }

  /** Starts the server on the same port and with the same objects, and waits until it stores objects. */
  async resume(): Promise<void> {
    await this.kill();
    const [masterPort, masterGrpcPort] = this.#ports.slice(PORT_OPTIONS.length);
    if (!this.#processes.has("master"))
      await this.#spawn("master", [
        `-mdir=${this.#path("master")}`,
        `-port=${masterPort}`,
        `-port.grpc=${masterGrpcPort}`,
        "-peers=none",
        "-telemetry=false",
        "-volumeSizeLimitMB=1024",
      ]);
    await this.#spawn("server", [
      `-dir=${this.#path("server")}`,
      ...PORT_OPTIONS.map((option, at) => `${option}=${this.#ports[at]}`),
      "-master=false",
      `-master.peers=127.0.0.1:${masterPort}.${masterGrpcPort}`,
      "-volume.max=60",
      `-filer.localSocket=${this.#path("filer.sock")}`,
      "-s3",
      "-s3.port.iceberg=0",
      `-s3.localSocket=${this.#path("s3.sock")}`,
      `-s3.config=${this.#path("users.json")}`,
    ]);
    const isReady = async (): Promise<boolean> => {
      if (this.#processes.size < 2) throw new Error(`The S3 server ended:\n${readFileSync(this.#path("log"), "utf8").slice(-4000)}`);
      await this.#succeeds("PUT", "");
      // The very first upload succeeds even while the master is warming up.
      for (const method of ["PUT", "PUT", "GET", "DELETE"])
        if (!(await this.#succeeds(method, "/ready", method === "PUT" ? "ready" : null))) return false;
      return true;
    };
    await untilTrue(isReady, START_TIMEOUT_MS, "the S3 server");
  }

  /** Ends the server and deletes its objects. */
  async stop(): Promise<void> {
    await Promise.all([this.#kill("server"), this.#kill("master")]);
    process.off("exit", this.#killAtExit);
    rmSync(this.#directory, { recursive: true, force: true });
    // No option moves these sockets.
    for (const part of ["s3", "volume", "filer"])
      rmSync(`/tmp/seaweedfs-${part}-grpc-${this.#ports[PORT_OPTIONS.indexOf(`-${part}.port.grpc`)]}.sock`, { force: true });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }

  async #spawn(command: Command, options: readonly string[]): Promise<void> {
    mkdirSync(this.#path(command), { recursive: true });
    const log = openSync(this.#path("log"), "a");
    const args = [command, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", ...options];
    // It would add the keys of AWS_* variables to its users.
    const child = spawn(weed, args, { cwd: this.#directory, env: { HOME: this.#directory }, stdio: ["ignore", log, log] });
    closeSync(log);
    await once(child, "spawn");
    this.#processes.set(command, child);
    child.once("exit", () => this.#processes.delete(command));
  }

  async #kill(command: Command): Promise<void> {
    const child = this.#processes.get(command);
    if (child === undefined) return;
    const exited = once(child, "exit");
    child.kill("SIGKILL");
    await exited;
  }

  async #succeeds(method: string, path: string, body: string | null = null): Promise<boolean> {
    try {
      const response = await this.#client.fetch(`${this.endpoint}/${this.bucket}${path}`, {
        method,
        body,
        signal: AbortSignal.timeout(10_000),
      });
      await response.arrayBuffer();
      return response.ok;
    } catch {
      return false;
    }
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const whyNot = installS3Server();
  if (whyNot !== null) console.log(`SKIPPED: the tests with an S3 server: ${whyNot}`);
}
