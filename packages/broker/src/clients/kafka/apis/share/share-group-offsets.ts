import { requiredRights } from "@ottla/metadata";
import { kafka, pb, ProtocolError, type Uuid, uuidFromBytes } from "@ottla/protocol";
import { messageOf, pushTo } from "@ottla/host";
import { authorizationError } from "../../../../access/checks.ts";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { groupContext, groupErrorName } from "../groups/group-errors.ts";
import { checkItemCount } from "../limits.ts";
import { type ErrorFields, noError, ResponseErrors } from "../response-errors.ts";
import { NO_TOPIC_ID, topicIdOf } from "../topic-names.ts";
import { endOffsetsOf } from "./partition-ends.ts";
import { topicPartitionKey } from "./topic-partition-key.ts";

type DescribedGroup = kafka.DescribeShareGroupOffsetsResponse["groups"][number];
type DescribedTopic = DescribedGroup["topics"][number];
type DescribedPartition = DescribedTopic["partitions"][number];

/** Returns the start offset and lag of share groups in each partition. */
export const describeShareGroupOffsets = defineApi<kafka.DescribeShareGroupOffsetsRequest, kafka.DescribeShareGroupOffsetsResponse>({
  api: kafka.apis.describeShareGroupOffsets,
  versions: [0, 1],
  async handle(broker, { version, context, body: { groups } }) {
    checkItemCount("DescribeShareGroupOffsets", groups, ({ topics }) => topics?.flatMap(({ partitions }) => partitions) ?? []);
    const errors = new ResponseErrors(broker, kafka.apis.describeShareGroupOffsets, version);
    const described: DescribedGroup[] = [];
    // `topics: null` asks for all of a group's topics. Repeats of that are left out, or a small request could cause a response of
    // gigabytes.
    const describedInFull = new Set<string>();
    for (const group of groups) {
      if (group.topics === null) {
        if (describedInFull.has(group.groupId)) continue;
        describedInFull.add(group.groupId);
      }
      described.push(await describeGroup(broker, errors, context, group));
    }
    return { groups: described };
  },
});

/** Asks the controllers for one group's start offsets. */
async function describeGroup(
  { operations, components }: KafkaComponents,
  errors: ResponseErrors,
  context: KafkaRequest<unknown>["context"],
  { groupId, topics: requested }: kafka.DescribeShareGroupOffsetsRequest["groups"][number],
): Promise<DescribedGroup> {
  const topics = new Map<string, DescribedPartition[]>();
  const add = (name: string, partition: DescribedPartition): void => {
    pushTo(topics, name, partition);
  };
  const wanted: pb.TopicPartition[] = [];
  // The topics that the client may not describe. The response must not reveal their ids.
  const hidden = new Set<string>();
  for (const { topicName, partitions } of requested ?? []) {
    const refusal = authorizationError(components, context, requiredRights.describeShareOffsets, "topic", topicName);
    if (refusal !== null) hidden.add(topicName);
    const topic = components.image.topicByName(topicName);
    for (const partitionIndex of partitions) {
      const error = refusal ?? (topic?.partitions[partitionIndex] ? null : unknownPartition(topicName, partitionIndex));
      if (error !== null) add(topicName, { partitionIndex, startOffset: -1, leaderEpoch: 0, ...errors.fromError(error) });
      else if (topic) wanted.push({ topicId: topic.idBytes, partition: partitionIndex });
    }
  }
  try {
    const wantsAllTopics = requested === null;
    const call = { group: groupId, partitions: wanted, withBlocks: false };
    // To the controllers an empty list means all partitions, so they are not asked if no named partition is valid.
    const found =
      wantsAllTopics || wanted.length > 0
        ? (await operations.call("describeShareOffsets", groupContext(components, context), call)).partitions
        : [];
    const ends = await endOffsetsOf(components, found);
    for (const offset of found) {
      const topic = components.image.topic(uuidFromBytes(offset.topicId));
      // A negative start offset means that the group has no progress in the partition. That is reported only if the request names the
      // partition.
      if (!topic || (wantsAllTopics && offset.startOffset < 0)) continue;
      add(topic.name, {
        partitionIndex: offset.partition,
        startOffset: offset.startOffset,
        leaderEpoch: topic.partitions[offset.partition]?.leaderEpoch ?? 0,
        lag: lagOf(offset, ends.get(topicPartitionKey(topic.id, offset.partition))),
        ...noError,
      });
    }
    const idOf = (name: string): Uuid => (hidden.has(name) ? NO_TOPIC_ID : topicIdOf(components, name));
    const described = Array.from(topics, ([topicName, partitions]) => ({ topicName, topicId: idOf(topicName), partitions }));
    return { groupId, topics: described, ...noError };
  } catch (error) {
    return { groupId, topics: [], ...groupFailure(errors, error) };
  }
}

/** How many records the group has yet to finish; -1 if that is not known. */
function lagOf({ startOffset, endOffset, unfinished }: pb.ShareOffset, end: number | undefined): number {
  // `end` is the end of the partition. The group has finished all records below `endOffset`, except for `unfinished` of them.
  return end === undefined || startOffset < 0 ? -1 : Math.max(0, end - endOffset) + unfinished;
}

/** Sets the start offsets of a share group that has no members. */
export const alterShareGroupOffsets = defineApi<kafka.AlterShareGroupOffsetsRequest, kafka.AlterShareGroupOffsetsResponse>({
  api: kafka.apis.alterShareGroupOffsets,
  versions: [0, 0],
  async handle(broker, { version, context, body: { groupId, topics } }) {
    checkItemCount("AlterShareGroupOffsets", topics, ({ partitions }) => partitions);
    const { operations, components } = broker;
    const errors = new ResponseErrors(broker, kafka.apis.alterShareGroupOffsets, version);
    const checked = topics.map(({ topicName, partitions }) => {
      const attempting = { ...context, attempt: { call: "alterShareOffsets" } };
      const refusal = authorizationError(components, attempting, requiredRights.alterShareOffsets, "topic", topicName);
      const topic = refusal === null ? components.image.topicByName(topicName) : undefined;
      const offsets = partitions.map(({ partitionIndex: partition, startOffset }) => {
        const partitionExists = topic?.partitions[partition] !== undefined;
        return {
          partition,
          startOffset,
          error: refusal ?? negativeOffsetError(startOffset) ?? (partitionExists ? null : unknownPartition(topicName, partition)),
        };
      });
      return { topicName, topic, offsets };
    });
    const wanted = checked.flatMap(({ topic, offsets }) =>
      offsets.flatMap(({ error, ...offset }) => (topic && error === null ? [{ topicId: topic.idBytes, ...offset }] : [])),
    );
    try {
      // If no partition of the request has passed the checks above, the controllers are not asked.
      const isEveryPartitionRefused = wanted.length === 0 && topics.length > 0;
      const call = {
        group: groupId,
        partitions: wanted.map((each) => ({ ...each, mode: pb.ShareResetMode.SHARE_RESET_INFERRED })),
        copies: [],
      };
      const answer = isEveryPartitionRefused
        ? { partitions: [] }
        : await operations.call("alterShareOffsets", groupContext(components, context), call);
      const outcomes = answer.partitions.values();
      return {
        ...noError,
        responses: checked.map(({ topicName, topic, offsets }) => ({
          topicName,
          topicId: topic?.id ?? NO_TOPIC_ID,
          partitions: offsets.map(({ partition: partitionIndex, error }) => {
            // The outcomes come in the order of the request.
            const outcome = error === null ? outcomes.next().value : undefined;
            return { partitionIndex, ...(error ? errors.fromError(error) : outcome ? errors.fromResult(outcome) : noError) };
          }),
        })),
      };
    } catch (error) {
      return { ...groupFailure(errors, error), responses: [] };
    }
  },
});

/** Deletes a share group's offsets for the named topics. The group must have no members. */
export const deleteShareGroupOffsets = defineApi<kafka.DeleteShareGroupOffsetsRequest, kafka.DeleteShareGroupOffsetsResponse>({
  api: kafka.apis.deleteShareGroupOffsets,
  versions: [0, 0],
  async handle(broker, { version, context, body: { groupId, topics } }) {
    checkItemCount("DeleteShareGroupOffsets", topics);
    const { operations, components } = broker;
    const errors = new ResponseErrors(broker, kafka.apis.deleteShareGroupOffsets, version);
    try {
      const names = topics.map(({ topicName }) => topicName);
      const outcomes = await operations.call("deleteShareOffsets", groupContext(components, context), { group: groupId, topics: names });
      return {
        ...noError,
        responses: names.map((topicName) => {
          const error = outcomes.get(topicName) ?? null;
          const isHidden = error?.error === "TOPIC_AUTHORIZATION_FAILED";
          const topicId = isHidden ? NO_TOPIC_ID : topicIdOf(components, topicName);
          return { topicName, topicId, ...(error === null ? noError : errors.fromError(error)) };
        }),
      };
    } catch (error) {
      return { ...groupFailure(errors, error), responses: [] };
    }
  },
});

/** The error for a group as a whole. A retriable error becomes NOT_COORDINATOR, so that clients look for the coordinator and retry. */
function groupFailure(errors: ResponseErrors, error: unknown): ErrorFields {
  const name = groupErrorName(error);
  return errors.fromError(new ProtocolError(name, messageOf(error)));
}

function unknownPartition(topic: string, partition: number): ProtocolError {
  return new ProtocolError("UNKNOWN_TOPIC_OR_PARTITION", `There is no partition ${partition} of topic "${topic}"`);
}

function negativeOffsetError(offset: number): ProtocolError | null {
  return offset >= 0 ? null : new ProtocolError("INVALID_REQUEST", `A share group cannot begin at offset ${offset}`);
}
