import { requiredRights } from "@ottla/metadata";
import { kafka, ProtocolError } from "@ottla/protocol";
import { withoutStackTracesIfMany } from "../../../../bulk.ts";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { wireCode } from "../../wire-error.ts";
import { checkItemCount } from "../limits.ts";
import { errorByTopicName, topicIdOf } from "../topic-names.ts";

type PartitionResult = kafka.OffsetForLeaderEpochResponse["topics"][number]["partitions"][number];

/**
 * Returns the offset at which a leader epoch ends, by which consumers detect log truncation. Version 2 is supported for librdkafka, which
 * uses no other.
 */
export const offsetForLeaderEpoch = defineApi<kafka.OffsetForLeaderEpochRequest, kafka.OffsetForLeaderEpochResponse>({
  api: kafka.apis.offsetForLeaderEpoch,
  versions: [2, 4],
  handle,
});

function handle(
  { operations, components, metrics }: KafkaComponents,
  { version, context, body }: KafkaRequest<kafka.OffsetForLeaderEpochRequest>,
): kafka.OffsetForLeaderEpochResponse {
  const count = checkItemCount("OffsetForLeaderEpoch", body.topics, ({ partitions }) => partitions);
  const answer = ({ topic, partitions }: (typeof body.topics)[number]) => {
    const topicId = topicIdOf(components, topic);
    return {
      topic,
      partitions: partitions.map(({ partition, currentLeaderEpoch, leaderEpoch: epoch }): PartitionResult => {
        const end = operations.call("epochEnd", context, { topicId, partition, leaderEpoch: currentLeaderEpoch, epoch });
        if (!(end instanceof ProtocolError)) return { errorCode: 0, partition, leaderEpoch: end.epoch, endOffset: end.endOffset };
        metrics.countError("OffsetForLeaderEpoch", end.code);
        // This client names topics, so UNKNOWN_TOPIC_ID has to be translated. An unauthorized client must not learn whether the topic
        // exists.
        const { error } = errorByTopicName(components, context, requiredRights.epochEnd, end, topic);
        return { errorCode: wireCode(kafka.apis.offsetForLeaderEpoch.name, version, error), partition };
      }),
    };
  };
  return { topics: withoutStackTracesIfMany(count, () => body.topics.map(answer)) };
}
