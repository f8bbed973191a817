import { type ChildProcess, execFile, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Site } from "../cluster-processes.ts";
import { canConnect, untilTrue } from "../../support/wait.ts";

const firstPort = 6_692;
/** What Kafka's own start script uses. */
const PRODUCTION_JVM = ["-server", "-Xms1G", "-Xmx1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35"];
/** For a JVM that must start quickly and use little CPU time, but need not be fast. */
export const SMALL_JVM = ["-Xmx384m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"];

export interface KafkaOptions {
  /** Whether to begin with an empty directory, whose formatting does not count in `startMs`; false reuses that of an earlier run. */
  readonly fresh: boolean;
  /** From 1 to `nodes`; 1 by default. */
  readonly nodeId?: number;
  /** The number of nodes in the cluster; 1 by default. */
  readonly nodes?: number;
  /** The same for all nodes of a cluster; random by default. */
  readonly clusterId?: string;
  /** The address of an additional listener with TLS, HOST:PORT. */
  readonly secured?: string;
  /** The options of the JVM; by default those for production. */
  readonly jvm?: readonly string[];
  /** The client port and the controller port of node 1, then those of node 2, and so on. Fixed ports by default. */
  readonly ports?: readonly number[];
  /** Where each node runs; by default on the loopback interface. */
  readonly siteOf?: (nodeId: number) => Pick<Site, "host" | "through">;
  /** Further settings, by their names. */
  readonly settings?: Readonly<Record<string, string>>;
}

/** A node of Apache Kafka, with which Ottla is compared. `libs` is the directory with Kafka's jars; Java must be on the path. */
export class KafkaProcess implements AsyncDisposable {
  readonly bootstrap: string;
  /** The time from the start of the process until its port accepted a connection. */
  readonly startMs: number;
  readonly #child: ChildProcess;
  readonly #gone: Promise<unknown>;

  private constructor(child: ChildProcess, gone: Promise<unknown>, bootstrap: string, startMs: number) {
    this.#child = child;
    this.#gone = gone;
    this.bootstrap = bootstrap;
    this.startMs = startMs;
  }

  static async start(
    libs: string,
    directory: string,
    {
      fresh,
      nodeId = 1,
      nodes = 1,
      clusterId,
      secured,
      jvm = PRODUCTION_JVM,
      ports = [],
      settings = {},
      siteOf = () => ({ host: "127.0.0.1" }),
    }: KafkaOptions,
  ): Promise<KafkaProcess> {
    const config = join(directory, "node.properties");
    if (fresh) {
      await rm(directory, { recursive: true, force: true });
      await mkdir(directory, { recursive: true });
      const further = Object.entries(settings).map(([name, value]) => `${name}=${value}`);
      await writeFile(
        config,
        [...properties(nodeId, nodes, ports, (id) => siteOf(id).host, join(directory, "data"), secured), ...further].join("\n"),
      );
      const format = ["kafka.tools.StorageTool", "format", "-t", clusterId ?? randomClusterId(), "-c", config];
      await promisify(execFile)("java", [...SMALL_JVM, "-cp", `${libs}/*`, ...format]);
    }
    const startedMs = performance.now();
    const { host, through = [] } = siteOf(nodeId);
    const [program, ...args] = [...through, "java", ...jvm, "-cp", `${libs}/*`, "kafka.Kafka", config];
    const child = spawn(program, args, { stdio: "ignore" });
    const gone = new Promise((resolve) => child.once("exit", resolve));
    const { port } = portsOf(nodeId, ports);
    try {
      await untilTrue(() => canConnect(port, host), 120_000, `the port of Kafka's node ${nodeId}`);
    } catch (error) {
      child.kill("SIGKILL");
      throw error;
    }
    return new KafkaProcess(child, gone, `${host}:${port}`, performance.now() - startedMs);
  }

  get pid(): number {
    if (this.#child.pid === undefined) throw new Error("The process was never started");
    return this.#child.pid;
  }

  async stop(): Promise<void> {
    this.#child.kill("SIGTERM");
    const killer = setTimeout(() => this.#child.kill("SIGKILL"), 30_000);
    await this.#gone;
    clearTimeout(killer);
  }

  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#gone;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }
}

export function randomClusterId(): string {
  // Kafka's tools would take an id that begins with a dash for an option.
  return randomBytes(16).toString("base64url").replace(/^-/, "A");
}

function portsOf(nodeId: number, ports: readonly number[]): { port: number; controllerPort: number } {
  const fixed = firstPort + 10 * (nodeId - 1);
  const [port = fixed, controllerPort = fixed + 1] = ports.slice(2 * (nodeId - 1));
  return { port, controllerPort };
}

function properties(
  nodeId: number,
  nodes: number,
  ports: readonly number[],
  hostOf: (nodeId: number) => string,
  dataDirectory: string,
  secured: string | undefined,
): string[] {
  const { port, controllerPort } = portsOf(nodeId, ports);
  const host = hostOf(nodeId);
  const voters = Array.from({ length: nodes }, (_, at) => `${at + 1}@${hostOf(at + 1)}:${portsOf(at + 1, ports).controllerPort}`);
  const majority = Math.floor(nodes / 2) + 1;
  return [
    "process.roles=broker,controller",
    `node.id=${nodeId}`,
    `controller.quorum.voters=${voters.join(",")}`,
    `listeners=PLAINTEXT://${host}:${port},CONTROLLER://${host}:${controllerPort}${secured === undefined ? "" : `,SSL://${secured}`}`,
    "controller.listener.names=CONTROLLER",
    "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL",
    `log.dirs=${dataDirectory}`,
    `default.replication.factor=${nodes}`,
    `min.insync.replicas=${majority}`,
    `offsets.topic.replication.factor=${nodes}`,
    `transaction.state.log.replication.factor=${nodes}`,
    `transaction.state.log.min.isr=${majority}`,
    `share.coordinator.state.topic.replication.factor=${nodes}`,
    `share.coordinator.state.topic.min.isr=${majority}`,
    "group.initial.rebalance.delay.ms=0",
  ];
}
