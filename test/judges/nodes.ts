import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { ClusterProcesses, type Site } from "../rigs/cluster-processes.ts";
import { KafkaCluster } from "../rigs/kafka/kafka-cluster.ts";
import { SMALL_JVM } from "../rigs/kafka/kafka-process.ts";
import { freePorts } from "../rigs/ports.ts";
import type { Builds } from "../rigs/faulty/builds.ts";
import { type Network, nodePort } from "../rigs/faulty/network.ts";

export const NODE_IDS = [1, 2, 3];
/** StreamsSmokeTest closes its windows with records that are dated two days ahead. */
const SETTINGS = { "log.message.timestamp.after.max.ms": String(7 * 86_400_000) };

/** What the faults need of a cluster, so that Ottla and Kafka get the same ones. */
export interface Nodes extends Pick<KafkaCluster, "bootstrap" | "killNode" | "stopNode" | "signalNode">, AsyncDisposable {
  startNode(nodeId: number): Promise<void>;
}

export async function startOttla(directory: string, network: Network | null, builds: Builds): Promise<Nodes> {
  const cluster = await ClusterProcesses.plan({
    directory,
    settings: { ...SETTINGS, "log.level": "info" },
    launcher: (nodeId) => builds.launcher(nodeId),
    ...(network && {
      site: async (nodeId: number): Promise<Site> => ({
        host: network.host(nodeId),
        through: await network.leg(nodeId),
        kafka: 9092,
        grpc: 9093,
        http: 9094,
        node: nodePort,
      }),
    }),
  });
  const nodes: Nodes = {
    bootstrap: cluster.kafkaBootstrap.join(","),
    async startNode(nodeId) {
      const node = await cluster.startNode(nodeId);
      void node.exited.then(() => appendFileSync(join(directory, `node-${nodeId}.log`), node.errors));
    },
    killNode: (nodeId) => cluster.killNode(nodeId),
    stopNode: (nodeId) => cluster.stopNode(nodeId),
    signalNode: (nodeId, signal) => process.kill(cluster.node(nodeId).pid, signal),
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  };
  const starts = await Promise.allSettled(NODE_IDS.map((nodeId) => nodes.startNode(nodeId)));
  const failed = starts.find((start) => start.status === "rejected");
  if (failed === undefined) return nodes;
  await nodes[Symbol.asyncDispose]();
  throw failed.reason;
}

export async function startKafka(directory: string, network: Network | null, jars: string): Promise<Nodes> {
  const legs = network ? await Promise.all(NODE_IDS.map((nodeId) => network.leg(nodeId))) : [];
  return KafkaCluster.start(jars, directory, NODE_IDS.length, {
    jvm: SMALL_JVM,
    ports: await freePorts(2 * NODE_IDS.length),
    settingsOf: () => ({
      ...SETTINGS,
      "offsets.topic.num.partitions": "3",
      "transaction.state.log.num.partitions": "3",
      "share.coordinator.state.topic.num.partitions": "3",
      "log.cleaner.dedupe.buffer.size": String(8 << 20),
    }),
    ...(network && { siteOf: (nodeId: number) => ({ host: network.host(nodeId), through: legs[nodeId - 1] ?? [] }) }),
  });
}
