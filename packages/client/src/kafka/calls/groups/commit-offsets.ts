import { errorName, kafka, pb, type ErrorName } from "@ottla/protocol";
import { errorText, type KafkaAttempt } from "../../attempt.ts";
import { byTopic, UNKNOWN_TOPIC } from "../../by-topic.ts";

/** The first version with leader epochs and instance ids, and the last one that names topics by name. */
const VERSIONS = { min: 7, lastByName: 9 };

/** Kafka repeats these for each partition, but they concern the whole request. */
const requestErrors: ReadonlySet<ErrorName> = new Set<ErrorName>([
  "NOT_COORDINATOR",
  "COORDINATOR_NOT_AVAILABLE",
  "COORDINATOR_LOAD_IN_PROGRESS",
  "REQUEST_TIMED_OUT",
  "GROUP_AUTHORIZATION_FAILED",
  "GROUP_ID_NOT_FOUND",
  "INVALID_GROUP_ID",
  "UNKNOWN_MEMBER_ID",
  "FENCED_INSTANCE_ID",
  "FENCED_MEMBER_EPOCH",
]);

/** Commits outside a transaction. Kafka has no retention time for single offsets. */
export async function commitOffsets(
  attempt: KafkaAttempt,
  { group, member, offsets }: pb.CommitOffsetsCall,
): Promise<pb.CommitOffsetsAnswer> {
  const { topics, unknown } = byTopic(attempt.cluster.topicIds, offsets);
  const outcomes = unknown.map(({ topicId, partition }) => pb.OffsetOutcome.create({ topicId, partition, ...UNKNOWN_TOPIC }));
  if (topics.size === 0) return { offsets: outcomes };
  const all = [...topics.values()];
  const request = {
    groupId: group,
    generationIdOrMemberEpoch: member?.generation ?? -1,
    memberId: member?.memberId ?? "",
    groupInstanceId: member?.instanceId ?? null,
    topics: all.map(({ name, id, partitions }) => ({
      name,
      topicId: id,
      partitions: partitions.map(({ partition, offset, leaderEpoch, metadata }) => ({
        partitionIndex: partition,
        committedOffset: offset,
        committedLeaderEpoch: leaderEpoch,
        committedMetadata: metadata,
      })),
    })),
  };
  const to = { group };
  const maxVersion = all.some(({ isMadeUp }) => isMadeUp) ? VERSIONS.lastByName : undefined;
  const response = await attempt.request(kafka.apis.offsetCommit, request, { to, lane: "group", minVersion: VERSIONS.min, maxVersion });
  const byId = new Map(all.map((topic) => [topic.id, topic]));
  for (const { name, topicId: id, partitions } of response.topics) {
    const topicId = (topics.get(name) ?? byId.get(id))?.topicId;
    if (topicId === undefined) continue;
    for (const { partitionIndex: partition, errorCode } of partitions) {
      const error = errorName(errorCode);
      if (requestErrors.has(error)) {
        const hint = member === undefined && error === "UNKNOWN_MEMBER_ID" ? " as a non-member, while it has members" : "";
        attempt.check(errorCode, `Cannot commit offsets of group "${group}"${hint}`, { from: to });
      }
      outcomes.push(pb.OffsetOutcome.create({ topicId, partition, errorCode, errorMessage: errorText(errorCode) }));
    }
  }
  return { offsets: outcomes };
}
