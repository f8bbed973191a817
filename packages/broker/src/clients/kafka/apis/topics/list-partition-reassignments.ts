import { getOrCreate } from "@ottla/host";
import type { Topic } from "@ottla/metadata";
import { requiredRights } from "@ottla/metadata";
import { kafka } from "@ottla/protocol";
import { clusterAuthorizationError } from "../../../../access/checks.ts";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { noError, ResponseErrors } from "../response-errors.ts";

type ResponseTopic = kafka.ListPartitionReassignmentsResponse["topics"][number];

/** Handles Kafka's ListPartitionReassignments request from this broker's copy of the cluster metadata. */
export const listPartitionReassignments = defineApi<kafka.ListPartitionReassignmentsRequest, kafka.ListPartitionReassignmentsResponse>({
  api: kafka.apis.listPartitionReassignments,
  versions: [0, 0],
  handle,
});

/** Lists only the reassignments in progress, not every partition that the request names. */
async function handle(
  broker: KafkaComponents,
  { version, context, body }: KafkaRequest<kafka.ListPartitionReassignmentsRequest>,
): Promise<kafka.ListPartitionReassignmentsResponse> {
  const { components } = broker;
  const { image } = components;
  const refusal = clusterAuthorizationError(components, context, requiredRights.listReassignments);
  if (refusal !== null)
    return { ...new ResponseErrors(broker, kafka.apis.listPartitionReassignments, version).fromError(refusal), topics: [] };
  // A reassignment that was just begun through another broker must be in the list, so wait until the local metadata is up to date.
  await components.controllerLink.waitUntilCaughtUp();
  const topics =
    body.topics === null
      ? [...image.topics()].map((topic) => reassignmentsOf(topic, null))
      : [...requestedPartitions(body.topics)].flatMap(([name, wanted]) => {
          const topic = image.topicByName(name);
          return topic === undefined ? [] : [reassignmentsOf(topic, wanted)];
        });
  return { ...noError, topics: topics.filter(({ partitions }) => partitions.length > 0) };
}

/** The requested partitions by topic name, without duplicates. */
function requestedPartitions(topics: NonNullable<kafka.ListPartitionReassignmentsRequest["topics"]>): Map<string, Set<number>> {
  const wanted = new Map<string, Set<number>>();
  for (const { name, partitionIndexes } of topics) {
    const partitions = getOrCreate(wanted, name, () => new Set());
    for (const partition of partitionIndexes) partitions.add(partition);
  }
  return wanted;
}

/** @param wanted the partitions to consider; null for all */
function reassignmentsOf({ name, partitions }: Topic, wanted: ReadonlySet<number> | null): ResponseTopic {
  const moving = partitions.filter(
    ({ partition, adding, removing }) => adding.length + removing.length > 0 && (wanted === null || wanted.has(partition)),
  );
  return {
    name,
    partitions: moving.map(({ partition, replicas, adding, removing }) => ({
      partitionIndex: partition,
      replicas,
      addingReplicas: adding,
      removingReplicas: removing,
    })),
  };
}
