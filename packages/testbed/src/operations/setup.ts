import type { Setup } from "@ottla/client";
import type { BrokerCluster } from "../brokers/broker-cluster.ts";
import { openRegistry } from "./schemas.ts";

/** Applies a set-up whose schemas are plain ones, not codecs. The cluster has started with its users. */
export async function applySetup(cluster: BrokerCluster, { users: _users, ...setup }: Setup): Promise<void> {
  const { topics = [] } = setup;
  // The schema libraries take a while to load.
  const hasSchemas = topics.some((topic) => typeof topic !== "string" && [topic.key ?? [], topic.value ?? []].flat().length > 0);
  const registry = hasSchemas ? (await import("@ottla/schemas")).setupRegistry(await openRegistry(cluster)) : undefined;
  await cluster.ottla.admin().apply({ ...setup, partial: true }, { registry });
}
