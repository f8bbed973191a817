import { type AccessOperation, accessOperations, CLUSTER_RESOURCE, kafka, ProtocolError } from "@ottla/protocol";
import type { Cluster } from "../../connection/cluster.ts";
import type { KafkaAttempt } from "../../kafka/attempt.ts";
import { Admin } from "../admin.ts";
import { missingRight } from "./missing-right.ts";

const ALL_OPERATIONS = ~0;

interface Permission {
  readonly operation: AccessOperation;
  /** Left out for a permission on the cluster. */
  readonly topic?: string;
}

/**
 * Whether the user is known to lack a permission. Call this before an optional request that the user has not asked for: a broker logs every
 * request that it denies, whereas Ottla's brokers do not log this check. On Apache Kafka the function returns false without checking,
 * because Kafka would log the check as a denial too.
 */
export async function isDenied(cluster: Cluster, { operation, topic }: Permission, signal: AbortSignal): Promise<boolean> {
  if ((await cluster.protocol({ signal })) === "grpc") {
    const resource = { resourceType: topic === undefined ? "cluster" : "topic", resource: topic ?? CLUSTER_RESOURCE } as const;
    return (await missingRight(new Admin(cluster), { ...resource, operation }, signal)) !== null;
  }
  if (!cluster.isOttla) return false;
  try {
    const allowed = await cluster.callKafka("authorizedOperations", (attempt) => authorizedOperations(attempt, topic), { signal });
    return (allowed & (1 << accessOperations[operation])) === 0;
  } catch (error) {
    if (error instanceof ProtocolError) return false;
    throw error;
  }
}

/** The operations that the user may perform on the topic or on the cluster, as a bit field (KIP-430). */
async function authorizedOperations(attempt: KafkaAttempt, topic: string | undefined): Promise<number> {
  if (topic === undefined) {
    const response = await attempt.request(kafka.apis.describeCluster, { includeClusterAuthorizedOperations: true });
    attempt.check(response.errorCode, "Cannot describe the cluster");
    return response.clusterAuthorizedOperations;
  }
  const request = { topics: [{ name: topic }], allowAutoTopicCreation: false, includeTopicAuthorizedOperations: true };
  const [described] = (await attempt.request(kafka.apis.metadata, request)).topics;
  // If the topic has an error, for example because it does not exist, nothing counts as denied. Retrying here would only delay the caller's
  // own request, which reports that error.
  if (described?.errorCode !== 0) return ALL_OPERATIONS;
  return described.topicAuthorizedOperations;
}
