import { CLUSTER_RESOURCE } from "@ottla/protocol";
import { isDeniedOverKafka, type Permission } from "../../connection/authorized-operations.ts";
import type { Cluster } from "../../connection/cluster.ts";
import { Admin } from "../admin.ts";
import { missingRight } from "./missing-right.ts";

/**
 * Whether the user is known to lack a permission. Call this before an optional request that the user has not asked for: a broker logs every
 * request that it denies, whereas Ottla's brokers do not log this check. On Apache Kafka the function returns false without checking,
 * because Kafka would log the check as a denial too.
 */
export async function isDenied(cluster: Cluster, permission: Permission, signal: AbortSignal): Promise<boolean> {
  const { operation, topic } = permission;
  if ((await cluster.protocol({ signal })) === "grpc") {
    const resource = { resourceType: topic === undefined ? "cluster" : "topic", resource: topic ?? CLUSTER_RESOURCE } as const;
    return (await missingRight(new Admin(cluster), { ...resource, operation }, signal)) !== null;
  }
  return cluster.isOttla && (await isDeniedOverKafka(cluster, permission, signal));
}
