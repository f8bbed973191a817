import { spawn } from "node:child_process";
import { once } from "node:events";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { ClusterProcesses } from "../../test/rigs/cluster-processes.ts";
import { KafkaCluster } from "../../test/rigs/kafka/kafka-cluster.ts";
import { KafkaProcess } from "../../test/rigs/kafka/kafka-process.ts";
import { command } from "../../test/rigs/node-process.ts";
import { freePorts } from "../../test/rigs/ports.ts";
import { usage } from "./process-usage.ts";

/** `commit`: records are synced before their acknowledgement; `os`: they are not. */
export type Policy = "commit" | "os";

/** A new cluster of Ottla or of Kafka. Benchmarks measure both in the same way, through Kafka's protocol. */
export interface Subject extends AsyncDisposable {
  readonly bootstrap: string;
  /** In the order of the node ids. */
  readonly pids: readonly number[];
  /** How long a single node took from the start of its process until it listened. */
  readonly startMs?: number | undefined;
  /** The settings that topics need, so that Kafka syncs as the policy says. */
  readonly topicConfigs: Readonly<Record<string, string>>;
}

export interface SubjectOptions {
  readonly nodes: 1 | 3;
  readonly policy: Policy;
  readonly directory: string;
}

export async function ottla({
  nodes,
  policy,
  directory,
  launcher = command,
}: SubjectOptions & { readonly launcher?: string }): Promise<Subject> {
  const settings = { "log.flush.policy": policy };
  const place = join(directory, "ottla");
  const cluster = await ClusterProcesses.start({ directory: place, nodes, settings, launcher: () => launcher });
  return {
    bootstrap: cluster.kafkaBootstrap.join(","),
    pids: Array.from({ length: nodes }, (_, at) => cluster.node(at + 1).pid),
    startMs: cluster.running[0]?.startMs,
    topicConfigs: {},
    [Symbol.asyncDispose]: async () => {
      await cluster[Symbol.asyncDispose]();
      // The data of all rounds together may not fit on the disk.
      await rm(place, { recursive: true });
    },
  };
}

/** @param libs the directory with Kafka's jars */
export async function kafka(libs: string, { nodes, policy, directory }: SubjectOptions): Promise<Subject> {
  const topicConfigs: Record<string, string> = policy === "commit" ? { "flush.messages": "1" } : {};
  const place = join(directory, "kafka");
  if (nodes === 1) {
    const node = await KafkaProcess.start(libs, place, { fresh: true, ports: await freePorts(2) });
    return { bootstrap: node.bootstrap, pids: [node.pid], startMs: node.startMs, topicConfigs, [Symbol.asyncDispose]: () => node.kill() };
  }
  const cluster = await KafkaCluster.start(libs, place);
  return { bootstrap: cluster.bootstrap, pids: cluster.pids, topicConfigs, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() };
}

/** A bare server that only takes records, for the one topic that it has from its start. */
export async function floor(directory: string, topic: string, partitions: number): Promise<Subject> {
  const args = [join(import.meta.dirname, "floor-server.ts"), join(directory, "floor"), topic, String(partitions)];
  const child = spawn(process.execPath, [...process.execArgv, ...args], { stdio: ["pipe", "pipe", "inherit"] });
  const [address] = await once(child.stdout, "data", { signal: AbortSignal.timeout(30_000) });
  return {
    bootstrap: String(address).trim(),
    pids: [child.pid ?? -1],
    topicConfigs: {},
    [Symbol.asyncDispose]: async () => void child.kill(),
  };
}

export async function cpuSeconds(pids: readonly number[]): Promise<number> {
  const used = await Promise.all(pids.map((pid) => usage(pid)));
  return used.reduce((sum, one) => sum + one.cpuSeconds, 0);
}
