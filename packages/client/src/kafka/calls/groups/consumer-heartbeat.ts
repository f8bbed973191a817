import { errors, kafka, uuidFromBytes, uuidToBytes, type pb } from "@ottla/protocol";
import type { KafkaAttempt } from "../../attempt.ts";

/** The first version with patterns and with member ids that the client chooses. */
const MIN_VERSION = 1;

/** Kafka responds at once, whatever `waitMs` says. Null and -1 stand for "unchanged". */
export async function consumerHeartbeat(attempt: KafkaAttempt, call: pb.ConsumerHeartbeatCall): Promise<pb.ConsumerHeartbeatAnswer> {
  const { group, memberId, memberEpoch, subscription, held } = call;
  const request = {
    groupId: group,
    memberId,
    memberEpoch,
    instanceId: call.instanceId ?? null,
    rackId: call.rack || null,
    rebalanceTimeoutMs: call.rebalanceTimeoutMs || -1,
    subscribedTopicNames: subscription?.topics ?? null,
    subscribedTopicRegex: subscription?.pattern ?? null,
    serverAssignor: subscription?.assignor || null,
    topicPartitions: held?.topics.map(({ topicId, partitions }) => ({ topicId: uuidFromBytes(topicId), partitions })) ?? null,
  };
  const to = { group };
  const response = await attempt.request(kafka.apis.consumerGroupHeartbeat, request, { to, lane: "group", minVersion: MIN_VERSION });
  // A group that has lost its last member of this protocol may be gone, or be a classic one by now.
  const isRemoved = memberEpoch !== 0 && response.errorCode === errors.GROUP_ID_NOT_FOUND.code;
  const errorCode = isRemoved ? errors.UNKNOWN_MEMBER_ID.code : response.errorCode;
  attempt.check(errorCode, "ConsumerGroupHeartbeat failed", { message: response.errorMessage, from: to });
  const topics = response.assignment?.topicPartitions.map(({ topicId, partitions }) => ({
    topicId: uuidToBytes(topicId),
    partitions: [...partitions],
  }));
  const { heartbeatIntervalMs } = response;
  return { memberId, memberEpoch: response.memberEpoch, heartbeatIntervalMs, assignment: topics && { topics } };
}
