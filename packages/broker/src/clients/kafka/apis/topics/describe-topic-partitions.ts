import { requiredRights } from "@ottla/metadata";
import { errors, kafka, type pb, uuidFromBytes } from "@ottla/protocol";
import { isInternalTopic } from "@ottla/settings";
import { mayList } from "../../../../access/checks.ts";
import { withTimeout } from "../../../../operations/context.ts";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { ResponseErrors } from "../response-errors.ts";
import { NO_TOPIC_ID } from "../topic-names.ts";

type Cursor = NonNullable<kafka.DescribeTopicPartitionsRequest["cursor"]>;
type ResponseTopic = kafka.DescribeTopicPartitionsResponse["topics"][number];

/** The default of Kafka's max.request.partition.size.limit. */
const PARTITIONS_MAX = 2000;

/** Handles Kafka's DescribeTopicPartitions request (KIP-966), which returns topic metadata in pages. */
export const describeTopicPartitions = defineApi<kafka.DescribeTopicPartitionsRequest, kafka.DescribeTopicPartitionsResponse>({
  api: kafka.apis.describeTopicPartitions,
  versions: [0, 0],
  handle,
});

/** Answers with one page of partitions, in the order of topic names. The cursor says where the next page begins. */
async function handle(
  broker: KafkaComponents,
  { version, context, body }: KafkaRequest<kafka.DescribeTopicPartitionsRequest>,
): Promise<kafka.DescribeTopicPartitionsResponse> {
  const responseErrors = new ResponseErrors(broker, kafka.apis.describeTopicPartitions, version);
  const { image } = broker.components;
  const from = body.cursor;
  // How many more partitions fit on this page.
  let room = Math.max(1, Math.min(body.responsePartitionLimit, PARTITIONS_MAX));
  const maySee = (name: string): boolean => mayList(broker.components, context, requiredRights.metadata, "topic", name);
  const requested =
    body.topics.length > 0 ? body.topics.map(({ name }) => name) : [...image.topics()].map(({ name }) => name).filter(maySee);
  const names = [...new Set(requested)].filter((name) => from === null || name >= from.topicName).sort(byName);
  const partitionCountOf = (name: string): number => (maySee(name) ? (image.topicByName(name)?.partitions.length ?? 0) : 0);
  const namesOnPage = names.slice(0, countTopicsOnPage(names, room, partitionCountOf, from));
  const call = { names: namesOnPage, topicIds: [], allTopics: false, allowAutoCreation: false };
  const described =
    namesOnPage.length === 0 ? [] : (await broker.operations.call("metadata", withTimeout(broker.components, context), call)).topics;
  const topics: ResponseTopic[] = [];
  for (const topic of described) {
    const first = from !== null && topic.name === from.topicName ? Math.max(0, from.partitionIndex) : 0;
    if (room === 0) return { topics, nextCursor: { topicName: topic.name, partitionIndex: first } };
    const page = topic.partitions.slice(first, first + room);
    room -= page.length;
    const { errorCode } = responseErrors.fromResult(topic);
    topics.push({
      errorCode,
      name: topic.name,
      topicId: topic.topicId.length === 0 ? NO_TOPIC_ID : uuidFromBytes(topic.topicId),
      isInternal: isInternalTopic(topic.name),
      partitions: page.map(toResponsePartition),
      ...(errorCode === 0
        ? { topicAuthorizedOperations: broker.components.access.authorizedOperations(context, "topic", topic.name) }
        : {}),
    });
    const next = first + page.length;
    if (next < topic.partitions.length) return { topics, nextCursor: { topicName: topic.name, partitionIndex: next } };
  }
  const next = names[namesOnPage.length];
  return next === undefined ? { topics } : { topics, nextCursor: { topicName: next, partitionIndex: 0 } };
}

/** The number of topics that have partitions on this page. Only these are described. */
function countTopicsOnPage(
  names: readonly string[],
  room: number,
  partitionCountOf: (name: string) => number,
  from: Cursor | null,
): number {
  let left = room;
  const end = names.findIndex((name) => {
    if (left <= 0) return true;
    const skipped = from?.topicName === name ? Math.max(0, from.partitionIndex) : 0;
    left -= Math.max(0, partitionCountOf(name) - skipped);
    return false;
  });
  return end < 0 ? names.length : end;
}

/** Kafka's order of names, which does not depend on a locale. */
function byName(one: string, other: string): number {
  return one < other ? -1 : one > other ? 1 : 0;
}

function toResponsePartition({
  partition: index,
  leader,
  leaderEpoch,
  replicas,
  isr,
  elr,
  offline,
}: pb.PartitionMetadata): ResponseTopic["partitions"][number] {
  return {
    errorCode: leader === -1 ? errors.LEADER_NOT_AVAILABLE.code : 0,
    partitionIndex: index,
    leaderId: leader,
    leaderEpoch,
    replicaNodes: replicas,
    isrNodes: isr,
    eligibleLeaderReplicas: elr,
    lastKnownElr: [],
    offlineReplicas: offline,
  };
}
