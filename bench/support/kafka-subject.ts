import { rm } from "node:fs/promises";
import { join } from "node:path";
import { ClusterProcesses } from "../../test/rigs/cluster-processes.ts";
import { KafkaCluster } from "../../test/rigs/kafka/kafka-cluster.ts";
import { KafkaProcess } from "../../test/rigs/kafka/kafka-process.ts";
import { usage } from "./process-usage.ts";

/** `commit`: records are synced before their acknowledgement; `os`: they are not. */
export type Policy = "commit" | "os";

/** A new cluster of Ottla or of Kafka. Benchmarks measure both in the same way, through Kafka's protocol. */
export interface Subject extends AsyncDisposable {
  readonly bootstrap: string;
  readonly pids: readonly number[];
  /** The settings that topics need, so that Kafka syncs as the policy says. */
  readonly topicConfigs: Readonly<Record<string, string>>;
}

export interface SubjectOptions {
  readonly nodes: 1 | 3;
  readonly policy: Policy;
  readonly directory: string;
}

export async function ottla({ nodes, policy, directory }: SubjectOptions): Promise<Subject> {
  const settings = { "log.flush.policy": policy };
  const place = join(directory, "ottla");
  const cluster = await ClusterProcesses.start({ directory: place, nodes, settings });
  return {
    bootstrap: cluster.kafkaBootstrap.join(","),
    pids: cluster.running.map(({ pid }) => pid),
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
    const node = await KafkaProcess.start(libs, place, { fresh: true });
    return { bootstrap: node.bootstrap, pids: [node.pid], topicConfigs, [Symbol.asyncDispose]: () => node.kill() };
  }
  const cluster = await KafkaCluster.start(libs, place);
  return { bootstrap: cluster.bootstrap, pids: cluster.pids, topicConfigs, [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() };
}

export async function cpuSeconds(pids: readonly number[]): Promise<number> {
  const used = await Promise.all(pids.map((pid) => usage(pid)));
  return used.reduce((sum, one) => sum + one.cpuSeconds, 0);
}
