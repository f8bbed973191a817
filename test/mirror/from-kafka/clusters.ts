import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { untilAnswered } from "../../compat/rig/until.ts";
import { ClusterProcesses } from "../../rigs/cluster-processes.ts";
import { fetchKafka } from "../../rigs/kafka/jars.ts";
import { KafkaCluster } from "../../rigs/kafka/kafka-cluster.ts";
import { SMALL_JVM } from "../../rigs/kafka/kafka-process.ts";
import { freePorts } from "../../rigs/ports.ts";

export const NODES = 3;
export const PARTITIONS = 3;
const SETTINGS = { "log.cleaner.backoff.ms": "2000" };

export interface Cluster extends AsyncDisposable {
  readonly name: "Kafka" | "Ottla";
  /** For `ottla mirror`. */
  readonly bootstrap: string;
  /** For the applications. */
  readonly kafkaBootstrap: string;
  readonly client: Ottla;
  readonly nodes: KafkaCluster | ClusterProcesses;
}

export async function startKafka(directory: string, version: string): Promise<Cluster> {
  const nodes = await KafkaCluster.start(fetchKafka(version), join(directory, "kafka"), NODES, {
    jvm: SMALL_JVM,
    ports: await freePorts(2 * NODES),
    settingsOf: () => ({
      ...SETTINGS,
      "offsets.topic.num.partitions": "3",
      "transaction.state.log.num.partitions": "3",
      "share.coordinator.state.topic.num.partitions": "3",
      "log.retention.check.interval.ms": "1000",
      "broker.heartbeat.interval.ms": "500",
      "broker.session.timeout.ms": "5000",
      "log.cleaner.dedupe.buffer.size": String(4 << 20),
      "log.index.size.max.bytes": String(64 << 10),
    }),
  });
  return withClient({ name: "Kafka", nodes, bootstrap: nodes.bootstrap, kafkaBootstrap: nodes.bootstrap });
}

export async function startOttla(directory: string, settings: Readonly<Record<string, string>> = {}): Promise<Cluster> {
  const nodes = await ClusterProcesses.start({ directory: join(directory, "ottla"), nodes: NODES, settings: { ...SETTINGS, ...settings } });
  return withClient({ name: "Ottla", nodes, bootstrap: nodes.bootstrap.join(), kafkaBootstrap: nodes.kafkaBootstrap.join() });
}

function withClient(cluster: Omit<Cluster, "client" | keyof AsyncDisposable>): Cluster {
  const client = new Ottla({ bootstrap: cluster.bootstrap, logger: false });
  return {
    ...cluster,
    client,
    async [Symbol.asyncDispose]() {
      await using _ = cluster.nodes;
      await client.close();
    },
  };
}

/** The high watermarks, in the order of topics and partitions. */
export async function endOffsets({ client }: Cluster, topics: readonly string[]): Promise<number[]> {
  const queries = topics.flatMap((topic) =>
    Array.from({ length: PARTITIONS }, (_, partition) => ({ topic, partition, at: "latest" as const })),
  );
  const listed = await untilAnswered(() => client.admin().listOffsets(queries, { isolation: "read_uncommitted" }));
  return listed.map(({ offset }) => offset);
}
