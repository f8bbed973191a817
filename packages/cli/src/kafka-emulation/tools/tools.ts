import { UsageError } from "../../exit-codes.ts";
import type { CommandContext } from "../../invocation.ts";

type Tool = (args: readonly string[], context: CommandContext) => Promise<void>;

/** Ottla's emulations of the commands in Kafka and Redpanda images that compose files and scripts use. Each is loaded when it is called. */
const tools: Readonly<Record<string, () => Promise<Tool>>> = {
  "kafka-topics": async () => (await import("./topics.ts")).topics,
  "kafka-console-producer": async () => (await import("./console-producer.ts")).consoleProducer,
  "kafka-console-consumer": async () => (await import("./console-consumer.ts")).consoleConsumer,
  "kafka-consumer-groups": async () => (await import("./consumer-groups.ts")).consumerGroups,
  "kafka-configs": async () => (await import("./configs.ts")).configs,
  "kafka-acls": async () => (await import("./acls.ts")).acls,
  "kafka-broker-api-versions": async () => (await import("./broker-api-versions.ts")).brokerApiVersions,
  "kafka-get-offsets": async () => (await import("./get-offsets.ts")).getOffsets,
  "kafka-run-class": async () => (await import("./get-offsets.ts")).runClass,
  "kafka-storage": async () => (await import("./cluster-id.ts")).storage,
  "kafka-cluster": async () => (await import("./cluster-id.ts")).cluster,
  "kafka-server-start": async () => (await import("./start.ts")).serverStart,
  "zookeeper-server-start": async () => (await import("./zookeeper-server.ts")).zookeeperServer,
  redpanda: async () => (await import("./start.ts")).redpanda,
  cub: async () => (await import("./cub.ts")).cub,
  curl: async () => (await import("./curl.ts")).curl,
  nc: async () => (await import("./nc.ts")).nc,
  rpk: async () => (await import("./rpk.ts")).rpk,
};

/** For Kafka tools that are not emulated: the Ottla command to use instead. */
const instead: Readonly<Record<string, string>> = {
  "kafka-share-groups": "ottla group",
  "kafka-console-share-consumer": "ottla consume, which reads records without taking them from a share group",
  "kafka-leader-election": "ottla partition",
  "kafka-reassign-partitions": "ottla partition reassign",
  "kafka-metadata-quorum": "ottla controller",
  "kafka-delete-records": "ottla topic trim",
  "kafka-log-dirs": "ottla topic describe",
  "kafka-producer-perf-test": "ottla bench",
  "kafka-consumer-perf-test": "ottla bench",
  "kafka-transactions": "ottla transaction",
  "kafka-features": "ottla feature",
};

/** Runs one of Kafka's commands, with or without the ending .sh.
 * @throws UsageError for a tool that is not emulated, with what to use instead */
export async function runTool(name: string, args: readonly string[], context: CommandContext): Promise<void> {
  const plain = name.replace(/\.sh$/, "");
  const load = tools[plain];
  if (load !== undefined) return await (await load())(args, context);
  const other = instead[plain];
  throw new UsageError(
    `${name} is not included in Ottla; ${other === undefined ? `the included tools are ${Object.keys(tools).join(", ")}. Kafka's own tools also work with this cluster` : `use ${other}, or Kafka's own tool from its own image`}`,
  );
}
