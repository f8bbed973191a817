import { requiredRights } from "@ottla/metadata";
import { kafka, ProtocolError } from "@ottla/protocol";
import { withoutStackTracesIfMany } from "../../../../bulk.ts";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { wireCode } from "../../wire-error.ts";
import { ErrorTextBudget } from "../error-texts.ts";
import { PartitionSet } from "../partition-set.ts";
import { checkItemCount } from "../limits.ts";
import { duplicatePartitionError, errorByTopicName, topicIdOf } from "../topic-names.ts";

type PartitionResult = kafka.DescribeProducersResponse["topics"][number]["partitions"][number];

export const describeProducers = defineApi<kafka.DescribeProducersRequest, kafka.DescribeProducersResponse>({
  api: kafka.apis.describeProducers,
  versions: [0, 0],
  handle,
});

function handle(
  { operations, components, metrics }: KafkaComponents,
  { version, context, body }: KafkaRequest<kafka.DescribeProducersRequest>,
): kafka.DescribeProducersResponse {
  const count = checkItemCount("DescribeProducers", body.topics, ({ partitionIndexes }) => partitionIndexes);
  const seen = new PartitionSet();
  // Limits the total size of the error messages in the response.
  const texts = new ErrorTextBudget();
  const answer = ({ name, partitionIndexes }: (typeof body.topics)[number]) => {
    const topicId = topicIdOf(components, name);
    return {
      name,
      partitions: partitionIndexes.map((partitionIndex): PartitionResult => {
        // A partition may have thousands of producers. Repeats of a partition are refused, because otherwise a small request could cause a
        // response of gigabytes.
        const described = seen.add(name, partitionIndex)
          ? operations.call("describeProducers", context, { topicId, partition: partitionIndex })
          : duplicatePartitionError(name, partitionIndex);
        if (described instanceof ProtocolError) {
          // This API names topics, so an error about a topic id is translated. An unauthorized client must not learn whether the topic
          // exists. `wireCode` then picks a code that this version of the API knows.
          const error = errorByTopicName(components, context, requiredRights.describeProducers, described, name);
          metrics.countError("DescribeProducers", described.code);
          const errorCode = wireCode(kafka.apis.describeProducers.name, version, error.error);
          return { partitionIndex, errorCode, errorMessage: texts.takeIfFits(error.message), activeProducers: [] };
        }
        const activeProducers = described.map(
          ({ producerId, epoch, lastSequence, lastActiveMs, lastEndedTransaction, transactionStartOffset }) => ({
            producerId,
            producerEpoch: epoch,
            lastSequence,
            lastTimestamp: lastActiveMs,
            // This field carries the number of the producer's last ended transaction. Kafka's tool sends it back in WriteTxnMarkers to
            // abort the open one.
            coordinatorEpoch: lastEndedTransaction,
            currentTxnStartOffset: transactionStartOffset,
          }),
        );
        return { partitionIndex, errorCode: 0, activeProducers };
      }),
    };
  };
  return { topics: withoutStackTracesIfMany(count, () => body.topics.map(answer)) };
}
