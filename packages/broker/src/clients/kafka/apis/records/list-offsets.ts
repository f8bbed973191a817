import { requiredRights } from "@ottla/metadata";
import { assert, errorName, kafka, type pb, ProtocolError, uuidToBytes } from "@ottla/protocol";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { wireCode } from "../../wire-error.ts";
import { PartitionSet } from "../partition-set.ts";
import { checkItemCount } from "../limits.ts";
import { duplicatePartitionError, errorByTopicName, topicIdOf } from "../topic-names.ts";

/** The first version that knows each of the special timestamps: latest, earliest, highest timestamp, earliest local, latest tiered, earliest pending upload. */
const firstVersionByTimestamp: ReadonlyMap<number, number> = new Map([
  [-1, 1],
  [-2, 1],
  [-3, 7],
  [-4, 8],
  [-5, 9],
  [-6, 11],
]);

type PartitionResult = kafka.ListOffsetsResponse["topics"][number]["partitions"][number];

export const listOffsets = defineApi<kafka.ListOffsetsRequest, kafka.ListOffsetsResponse>({
  api: kafka.apis.listOffsets,
  // Version 0 asks for several offsets of a partition at once; no current client uses it.
  versions: [1, 11],
  readsDisk: true,
  handle,
});

async function handle(broker: KafkaComponents, request: KafkaRequest<kafka.ListOffsetsRequest>): Promise<kafka.ListOffsetsResponse> {
  const { operations, components, metrics } = broker;
  const { version, context, body } = request;
  checkItemCount("ListOffsets", body.topics, ({ partitions }) => partitions);
  const requested: pb.ListOffsetsPartition[] = [];
  const [seen, repeated] = [new PartitionSet(), new PartitionSet()];
  for (const { name, partitions } of body.topics) {
    // An unknown name gives the all-zero id, for which the operation returns an error.
    const topicId = uuidToBytes(topicIdOf(components, name));
    for (const { partitionIndex: partition, timestamp, currentLeaderEpoch: leaderEpoch } of partitions) {
      if (!seen.add(name, partition)) repeated.add(name, partition);
      requested.push({ topicId, partition, timestamp, leaderEpoch, atOffset: undefined });
    }
  }
  const call = { partitions: requested, isolation: body.isolationLevel };
  const kafkajs = broker.kafkajs.recognize("listOffsets", request);
  const { partitions: found } = await (kafkajs?.listOffsets(request, call) ?? operations.call("listOffsets", context, call));
  let at = 0;
  const topics = body.topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex, timestamp }): PartitionResult => {
      const result = found[at++];
      assert(result !== undefined, `${found.length} offsets for ${requested.length} partitions`);
      const refusal = repeated.has(name, partitionIndex)
        ? duplicatePartitionError(name, partitionIndex)
        : unsupportedTimestampError(version, timestamp);
      const { offset, timestamp: foundMs, leaderEpoch, errorCode, errorMessage } = result;
      if (refusal === null && errorCode === 0) return { partitionIndex, errorCode, offset, timestamp: foundMs, leaderEpoch };
      metrics.countError("ListOffsets", refusal?.code ?? errorCode);
      const error = refusal ?? { error: errorName(errorCode), message: errorMessage };
      // The operation works with topic ids, so its error is translated for a client that sent a name.
      // An unauthorized client gets the same error whether the topic exists or not.
      const clientError = errorByTopicName(components, context, requiredRights.listOffsets, error, name);
      return { partitionIndex, errorCode: wireCode(kafka.apis.listOffsets.name, version, clientError.error), timestamp: -1, offset: -1 };
    }),
  }));
  return { topics };
}

function unsupportedTimestampError(version: number, timestamp: number): ProtocolError | null {
  if (timestamp >= 0 || version >= (firstVersionByTimestamp.get(timestamp) ?? Infinity)) return null;
  return new ProtocolError("UNSUPPORTED_VERSION", `Version ${version} of ListOffsets does not support the special timestamp ${timestamp}`);
}
