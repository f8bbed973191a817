import { requiredRights, type Topic } from "@ottla/metadata";
import { assert, kafka, type pb, ProtocolError } from "@ottla/protocol";
import { clusterAuthorizationError } from "../../../../access/checks.ts";
import { withoutStackTracesIfMany } from "../../../../bulk.ts";
import { reassignmentError } from "../../../../operations/cluster/invalid-calls.ts";
import { withTimeout } from "../../../../operations/context.ts";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { checkItemCount } from "../limits.ts";
import { type ErrorFields, noError, ResponseErrors } from "../response-errors.ts";
import { PartitionResults } from "./partition-results.ts";

export const alterPartitionReassignments = defineApi<kafka.AlterPartitionReassignmentsRequest, kafka.AlterPartitionReassignmentsResponse>({
  api: kafka.apis.alterPartitionReassignments,
  versions: [0, 1],
  handle,
});

async function handle(
  broker: KafkaComponents,
  { version, context, body }: KafkaRequest<kafka.AlterPartitionReassignmentsRequest>,
): Promise<kafka.AlterPartitionReassignmentsResponse> {
  const { operations, components } = broker;
  const partitionCount = checkItemCount("AlterPartitionReassignments", body.topics, (topic) => topic.partitions);
  const responseErrors = new ResponseErrors(broker, kafka.apis.alterPartitionReassignments, version);
  const refusal = clusterAuthorizationError(components, context, requiredRights.reassignPartitions);
  const { allowReplicationFactorChange } = body;
  if (refusal !== null) return rejection(body, responseErrors.fromError(refusal));
  // The controllers do not check the replication factor, so this broker must know their latest assignments.
  if (!allowReplicationFactorChange && !(await components.controllerLink.waitUntilCaughtUp())) {
    const error = new ProtocolError(
      "REQUEST_TIMED_OUT",
      "Cannot check the replication factors, because no controller has responded: retry",
    );
    return rejection(body, responseErrors.fromError(error));
  }
  const results = new PartitionResults(broker, responseErrors);
  const partitions = withoutStackTracesIfMany(partitionCount, () => validReassignments(broker, body, results));
  try {
    const timedContext = withTimeout(components, context, body.timeoutMs);
    // A `rate` of 0 means that copying to the new replicas is not throttled by this call.
    if (partitions.length > 0) results.add((await operations.call("reassignPartitions", timedContext, { partitions, rate: 0 })).partitions);
  } catch (error) {
    return rejection(body, responseErrors.fromCaught(error));
  }
  const responses = [...results.byTopic()].map(([name, ofTopic]) => ({
    name,
    partitions: ofTopic.map(({ partition: partitionIndex, errorCode, errorMessage }) => ({ partitionIndex, errorCode, errorMessage })),
  }));
  return { ...noError, allowReplicationFactorChange, responses };
}

/**
 * Rejects the whole request. The response lists each partition, because Java's admin client would otherwise report missing results instead
 * of the error.
 */
function rejection(
  { topics, allowReplicationFactorChange }: kafka.AlterPartitionReassignmentsRequest,
  error: ErrorFields,
): kafka.AlterPartitionReassignmentsResponse {
  const responses = topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode: error.errorCode, errorMessage: null })),
  }));
  return { ...error, allowReplicationFactorChange, responses };
}

/**
 * The reassignments that pass this broker's own checks and go on to the controllers. The errors of the others are recorded in `results`:
 * one invalid reassignment does not fail the rest of the request.
 */
function validReassignments(
  { components }: KafkaComponents,
  { topics, allowReplicationFactorChange }: kafka.AlterPartitionReassignmentsRequest,
  results: PartitionResults,
): pb.Reassignment[] {
  const partitions: pb.Reassignment[] = [];
  for (const { name, partitions: asked } of topics) {
    for (const { partitionIndex: partition, replicas } of asked) {
      const topicId = results.topicIdOrRefuse(name, partition);
      if (topicId === null) continue;
      const reassignment = { topicId, partition, replicas: [...(replicas ?? [])], cancel: replicas === null, isRepair: false };
      const error =
        reassignmentError(reassignment) ??
        (allowReplicationFactorChange ? null : factorChangeError(components.image.topicByName(name), reassignment));
      if (error === null) partitions.push(reassignment);
      else results.refuse(name, partition, error);
    }
  }
  return partitions;
}

/**
 * The error for a reassignment that changes the number of replicas (KIP-860); otherwise null. As in Kafka, a partition that is being
 * reassigned counts with the replicas that it will have afterwards, and a cancellation is always allowed.
 */
function factorChangeError(topic: Topic | undefined, { partition, replicas, cancel }: pb.Reassignment): ProtocolError | null {
  const current = topic?.partitions[partition];
  assert(topic !== undefined && current !== undefined, `partition ${partition} was found before its reassignment is checked`);
  const factor = current.replicas.length - current.removing.length;
  if (cancel || replicas.length === factor) return null;
  return new ProtocolError(
    "INVALID_REPLICATION_FACTOR",
    `Cannot change the replication factor of partition ${partition} of topic "${topic.name}" from ${factor} to ${replicas.length}, because the request does not allow that: keep the number of replicas, or allow the change`,
  );
}
