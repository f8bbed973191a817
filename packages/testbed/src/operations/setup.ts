import type { Setup, TopicSetup } from "@ottla/client";
import type { BrokerCluster } from "../brokers/broker-cluster.ts";
import { openRegistry } from "./schemas.ts";

/** Applies a set-up that may have been written for a larger cluster. Its schemas are plain ones, not codecs. */
export async function applySetup(cluster: BrokerCluster, setup: Setup): Promise<void> {
  const topics = (setup.topics ?? []).map((topic) => fitted(typeof topic === "string" ? { name: topic } : topic, cluster.brokers.length));
  // The schema libraries take a while to load.
  const hasSchemas = topics.some(({ key = [], value = [] }) => [key, value].flat().length > 0);
  const registry = hasSchemas ? (await import("@ottla/schemas")).setupRegistry(await openRegistry(cluster)) : undefined;
  await cluster.ottla.admin().apply({ ...setup, topics }, { registry });
}

function fitted(topic: TopicSetup, brokers: number): TopicSetup {
  const { replicationFactor = 0, configs } = topic;
  return {
    ...topic,
    ...(replicationFactor > brokers && { replicationFactor: brokers }),
    ...(Number(configs?.["min.insync.replicas"]) > brokers && { configs: { ...configs, "min.insync.replicas": brokers } }),
  };
}
