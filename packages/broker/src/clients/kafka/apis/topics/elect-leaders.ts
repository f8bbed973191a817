import { requiredRights } from "@ottla/metadata";
import { kafka, type pb, ProtocolError } from "@ottla/protocol";
import { requireClusterRight } from "../../../../access/checks.ts";
import { withoutStackTracesIfMany } from "../../../../bulk.ts";
import { withTimeout } from "../../../../operations/context.ts";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { checkItemCount } from "../limits.ts";
import { ResponseErrors } from "../response-errors.ts";
import { PartitionResults } from "./partition-results.ts";

const PREFERRED = 0;
const UNCLEAN = 1;

/**
 * Handles Kafka's ElectLeaders request: validates the partitions, and has the controllers run a preferred or an unclean election for them.
 */
export const electLeaders = defineApi<kafka.ElectLeadersRequest, kafka.ElectLeadersResponse>({
  api: kafka.apis.electLeaders,
  versions: [0, 2],
  handle,
});

async function handle(
  broker: KafkaComponents,
  { version, context, body }: KafkaRequest<kafka.ElectLeadersRequest>,
): Promise<kafka.ElectLeadersResponse> {
  const { electionType, topicPartitions, timeoutMs } = body;
  const partitionCount = checkItemCount("ElectLeaders", topicPartitions ?? [], (topic) => topic.partitions);
  const responseErrors = new ResponseErrors(broker, kafka.apis.electLeaders, version);
  const partitionResults = new PartitionResults(broker, responseErrors);
  try {
    requireClusterRight(broker.components, context, requiredRights.electLeaders);
    if (electionType !== PREFERRED && electionType !== UNCLEAN)
      throw new ProtocolError(
        "INVALID_REQUEST",
        `Cannot hold an election of type ${electionType}: the type must be ${PREFERRED} (preferred) or ${UNCLEAN} (unclean)`,
      );
    const partitions = withoutStackTracesIfMany(partitionCount, () =>
      topicPartitions?.flatMap(({ topic, partitions: indexes }) =>
        indexes.flatMap((partition): pb.TopicPartition[] => {
          // Null for a partition that does not exist or is named twice; its error is then recorded in `partitionResults`.
          const topicId = partitionResults.topicIdOrRefuse(topic, partition);
          return topicId === null ? [] : [{ topicId, partition }];
        }),
      ),
    );
    // `partitions` is undefined if the request is for all partitions, and empty if it names no valid one. In the second case the operation
    // must not be called, because it treats an empty list as all partitions.
    if (partitions?.length !== 0) {
      const call = { partitions: partitions ?? [], unclean: electionType === UNCLEAN, leader: undefined };
      partitionResults.add(
        (await broker.operations.call("electLeaders", withTimeout(broker.components, context, timeoutMs), call)).partitions,
      );
    }
  } catch (error) {
    return { errorCode: responseErrors.fromCaught(error).errorCode, replicaElectionResults: [] };
  }
  const replicaElectionResults = [...partitionResults.byTopic()].map(([topic, results]) => ({
    topic,
    partitionResult: results.map(({ partition: partitionId, errorCode, errorMessage }) => ({ partitionId, errorCode, errorMessage })),
  }));
  return { errorCode: 0, replicaElectionResults };
}
