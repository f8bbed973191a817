import { requiredRights } from "@ottla/metadata";
import { kafka, type pb } from "@ottla/protocol";
import { clusterAuthorizationError } from "../../../../access/checks.ts";
import { withoutStackTracesIfMany } from "../../../../bulk.ts";
import { reassignmentError } from "../../../../operations/cluster/invalid-calls.ts";
import { withTimeout } from "../../../../operations/context.ts";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { checkItemCount } from "../limits.ts";
import { noError, ResponseErrors } from "../response-errors.ts";
import { PartitionResults } from "./partition-results.ts";

export const alterPartitionReassignments = defineApi<kafka.AlterPartitionReassignmentsRequest, kafka.AlterPartitionReassignmentsResponse>({
  api: kafka.apis.alterPartitionReassignments,
  versions: [0, 0],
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
  if (refusal !== null) return { ...responseErrors.fromError(refusal), responses: [] };
  const results = new PartitionResults(broker, responseErrors);
  const partitions = withoutStackTracesIfMany(partitionCount, () => validReassignments(body, results));
  try {
    const timedContext = withTimeout(components, context, body.timeoutMs);
    // A `rate` of 0 means that copying to the new replicas is not throttled by this call.
    if (partitions.length > 0) results.add((await operations.call("reassignPartitions", timedContext, { partitions, rate: 0 })).partitions);
  } catch (error) {
    return { ...responseErrors.fromCaught(error), responses: [] };
  }
  const responses = [...results.byTopic()].map(([name, ofTopic]) => ({
    name,
    partitions: ofTopic.map(({ partition: partitionIndex, errorCode, errorMessage }) => ({ partitionIndex, errorCode, errorMessage })),
  }));
  return { ...noError, responses };
}

/**
 * The reassignments that pass this broker's own checks and go on to the controllers. The errors of the others are recorded in `results`:
 * one invalid reassignment does not fail the rest of the request.
 */
function validReassignments({ topics }: kafka.AlterPartitionReassignmentsRequest, results: PartitionResults): pb.Reassignment[] {
  const partitions: pb.Reassignment[] = [];
  for (const { name, partitions: asked } of topics) {
    for (const { partitionIndex: partition, replicas } of asked) {
      const topicId = results.topicIdOrRefuse(name, partition);
      if (topicId === null) continue;
      const reassignment = { topicId, partition, replicas: [...(replicas ?? [])], cancel: replicas === null };
      const error = reassignmentError(reassignment);
      if (error === null) partitions.push(reassignment);
      else results.refuse(name, partition, error);
    }
  }
  return partitions;
}
