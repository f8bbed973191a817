// A real S3 server on loopback, which checks signatures: SeaweedFS from conda-forge. Run as a program, this file installs it.

import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, mkdirSync, mkdtempSync, openSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { AwsClient } from "aws4fetch";
import { downloads } from "../../scripts/support/kafka/jars.ts";
import { freePorts } from "../../scripts/support/node-process.ts";
import { untilTrue } from "../../scripts/support/wait.ts";

const VERSION = "4.18";
const installed = join(downloads, `seaweedfs-${VERSION}`);
const weed = process.env["WEED"] ?? join(installed, "bin", "weed");
const keys = { accessKeyId: "test-key", secretAccessKey: "test-secret" };
const INSTALL_TIMEOUT_MS = 300_000;
const START_TIMEOUT_MS = 120_000;
const PORT_OPTIONS = ["s3", "master", "volume", "filer"].flatMap((part) => [`-${part}.port`, `-${part}.port.grpc`]);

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
  #process: ChildProcess | null = null;
  readonly #killAtExit = (): void => void this.#process?.kill("SIGKILL");

  /** Starts a server with one empty bucket.
   * @throws Error if it cannot be installed */
  static async start(): Promise<S3Server> {
    const whyNot = installS3Server();
    if (whyNot !== null) throw new Error(whyNot);
    const server = new S3Server(await freePorts(PORT_OPTIONS.length));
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
    mkdirSync(join(this.#directory, "data"));
    process.once("exit", this.#killAtExit);
  }

  /** Undefined while it is not running. */
  get pid(): number | undefined {
    return this.#process?.pid;
  }

  url(prefix: string): string {
    return `s3://${this.bucket}/${prefix}`;
  }

  /** Ends the process with SIGKILL. Its objects stay. */
  async kill(): Promise<void> {
    const child = this.#process;
    if (child === null) return;
    const exited = once(child, "exit");
    child.kill("SIGKILL");
    await exited;
  }

  /** Starts the process on the same ports and with the same objects, and waits until it stores objects. */
  async resume(): Promise<void> {
    await this.kill();
    const inDirectory = (name: string): string => join(this.#directory, name);
    const args = [
      "server",
      `-dir=${inDirectory("data")}`,
      "-ip=127.0.0.1",
      "-ip.bind=127.0.0.1",
      ...PORT_OPTIONS.map((option, at) => `${option}=${this.#ports[at]}`),
      "-master.peers=none",
      "-master.telemetry=false",
      "-master.volumeSizeLimitMB=1024",
      "-volume.max=60",
      `-filer.localSocket=${inDirectory("filer.sock")}`,
      "-s3",
      "-s3.port.iceberg=0",
      `-s3.localSocket=${inDirectory("s3.sock")}`,
      `-s3.config=${inDirectory("users.json")}`,
    ];
    const log = openSync(inDirectory("log"), "a");
    const child = spawn(weed, args, { cwd: this.#directory, stdio: ["ignore", log, log] });
    closeSync(log);
    await once(child, "spawn");
    this.#process = child;
    child.once("exit", () => (this.#process = null));

    const isReady = async (): Promise<boolean> => {
      if (this.#process === null) throw new Error(`The S3 server ended:\n${readFileSync(inDirectory("log"), "utf8").slice(-4000)}`);
      await this.#succeeds("PUT", "");
      return (
        (await this.#succeeds("PUT", "/ready", "ready")) && (await this.#succeeds("GET", "/ready")) && this.#succeeds("DELETE", "/ready")
      );
    };
    await untilTrue(isReady, START_TIMEOUT_MS, "the S3 server");
  }

  /** Ends the process and deletes its objects. */
  async stop(): Promise<void> {
    await this.kill();
    process.off("exit", this.#killAtExit);
    rmSync(this.#directory, { recursive: true, force: true });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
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
