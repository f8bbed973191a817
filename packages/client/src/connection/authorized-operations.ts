import { type AccessOperation, accessOperations, kafka, ProtocolError } from "@ottla/protocol";
import type { KafkaAttempt } from "../kafka/attempt.ts";
import type { Cluster } from "./cluster.ts";

const ALL_OPERATIONS = ~0;

export interface Permission {
  readonly operation: AccessOperation;
  /** Left out for a permission on the cluster. */
  readonly topic?: string;
}

/** Whether a broker says over Kafka's protocol that the user lacks a permission. Apache Kafka logs this check as a denial. */
export async function isDeniedOverKafka(cluster: Cluster, { operation, topic }: Permission, signal: AbortSignal): Promise<boolean> {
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
