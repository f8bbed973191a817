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
 * Whether the user is known to lack a permission. A broker logs each request that it denies, but not this check, so call it before a
 * request that the user has not asked for. It returns false on Apache Kafka, which would log the check itself.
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
  // The error is not retried, because that would delay the command's own report of an unknown topic.
  if (described?.errorCode !== 0) return ALL_OPERATIONS;
  return described.topicAuthorizedOperations;
}
