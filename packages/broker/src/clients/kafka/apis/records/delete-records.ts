import { requiredRights } from "@ottla/metadata";
import { assert, kafka, type pb, uuidToBytes, errorName } from "@ottla/protocol";
import { withTimeout } from "../../../../operations/context.ts";
import { withoutStackTracesIfMany } from "../../../../bulk.ts";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { wireCode } from "../../wire-error.ts";
import { checkItemCount } from "../limits.ts";
import { errorByTopicName, topicIdOf } from "../topic-names.ts";

type PartitionResult = kafka.DeleteRecordsResponse["topics"][number]["partitions"][number];

export const deleteRecords = defineApi<kafka.DeleteRecordsRequest, kafka.DeleteRecordsResponse>({
  api: kafka.apis.deleteRecords,
  versions: [0, 2],
  handle,
});

async function handle(broker: KafkaComponents, request: KafkaRequest<kafka.DeleteRecordsRequest>): Promise<kafka.DeleteRecordsResponse> {
  const { operations, components, metrics } = broker;
  const { version, body } = request;
  const context = withTimeout(components, request.context, body.timeoutMs);
  const count = checkItemCount("DeleteRecords", body.topics, (topic) => topic.partitions);
  const partitions = body.topics.flatMap(({ name, partitions: requested }) => {
    // An unknown name gets the all-zero id, for which the operation reports an error.
    const topicId = uuidToBytes(topicIdOf(components, name));
    return requested.map(({ partitionIndex, offset }): pb.DeleteRecordsPartition => ({
      topicId,
      partition: partitionIndex,
      beforeOffset: offset,
    }));
  });
  const kafkajs = broker.kafkajs.recognize("deleteRecords", request);
  const deleting = withoutStackTracesIfMany(
    count,
    () => kafkajs?.deleteRecords(context, { partitions }) ?? operations.call("deleteRecords", context, { partitions }),
  );
  const { partitions: deleted } = await deleting;
  let at = 0;
  const topics = body.topics.map(({ name, partitions: requested }) => ({
    name,
    partitions: requested.map(({ partitionIndex }): PartitionResult => {
      const result = deleted[at++];
      assert(result !== undefined, `${deleted.length} answers for ${partitions.length} partitions`);
      if (result.errorCode === 0) return { partitionIndex, lowWatermark: result.logStartOffset, errorCode: 0 };
      metrics.countError("DeleteRecords", result.errorCode);
      // The operation knows topics by id, so its error is translated for a client that uses names.
      // An unauthorized client must not learn whether the topic exists.
      const error = errorByTopicName(
        components,
        context,
        requiredRights.deleteRecords,
        { error: errorName(result.errorCode), message: result.errorMessage },
        name,
      );
      return { partitionIndex, lowWatermark: -1, errorCode: wireCode(kafka.apis.deleteRecords.name, version, error.error) };
    }),
  }));
  return { topics };
}
