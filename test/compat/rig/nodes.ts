import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { givenNodes } from "./given-nodes.ts";
import { ClusterProcesses } from "../../rigs/cluster-processes.ts";
import { KafkaCluster } from "../../rigs/kafka/kafka-cluster.ts";
import type { Nodes } from "./cluster.ts";

export interface NodesUnderTest {
  /** Why there is no such cluster. */
  readonly whyNot: string | null;
  readonly whyNoKills: string | null;
  start(): Promise<Nodes>;
}

/** Ottla's, Kafka's with `--kafka`, or those that `--against` names. */
export function nodesUnderTest(count: 1 | 3): NodesUnderTest {
  const against = process.env["COMPAT_AGAINST"];
  const pids = process.env["COMPAT_PIDS"];
  const jars = process.env["COMPAT_KAFKA"];
  if (jars !== undefined) return { whyNot: null, whyNoKills: null, start: () => kafkaNodes(jars, count) };
  if (against === undefined) return { whyNot: null, whyNoKills: null, start: () => ottlaNodes(count) };
  const given = against.split(",").length;
  return {
    whyNot: given === count ? null : `--against names ${given} nodes, this takes ${count}`,
    whyNoKills: pids === undefined ? "without --pids no node of the given cluster is killed" : null,
    start: () => givenNodes(against, pids),
  };
}

const settings = {
  // Whoever is killed is soon missed.
  "group.consumer.session.timeout.ms": "6000",
  "group.consumer.heartbeat.interval.ms": "1000",
  // A test that reads expired records should fail often, not only when it meets the check of every five minutes.
  "log.retention.check.interval.ms": "500",
};

async function ottlaNodes(nodes: 1 | 3): Promise<Nodes> {
  const directory = await mkdtemp(join(tmpdir(), "ottla-compat-"));
  const cluster = await ClusterProcesses.start({ directory, nodes, settings });
  return nodesOf(cluster, cluster.kafkaBootstrap.join(","), directory);
}

async function kafkaNodes(jars: string, nodes: 1 | 3): Promise<Nodes> {
  const directory = await mkdtemp(join(tmpdir(), "ottla-compat-"));
  const cluster = await KafkaCluster.start(jars, directory, nodes);
  return nodesOf(cluster, cluster.bootstrap, directory);
}

function nodesOf(cluster: ClusterProcesses | KafkaCluster, bootstrap: string, directory: string): Nodes {
  return {
    bootstrap,
    power: {
      kill: (nodeId) => cluster.killNode(nodeId),
      start: async (nodeId) => void (await cluster.startNode(nodeId)),
    },
    async [Symbol.asyncDispose]() {
      await cluster[Symbol.asyncDispose]();
      await rm(directory, { recursive: true, force: true });
    },
  };
}
