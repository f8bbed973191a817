import type { ClusterImage } from "@ottla/metadata";
import { type ErrorName, kafka, pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import { defineApi } from "../../api.ts";
import { distinctIds } from "../limits.ts";
import { countErrorAndGetCode } from "../response-errors.ts";
import { groupContext, groupErrorName } from "./group-errors.ts";
import { stateName } from "./list-groups.ts";

const CLASSIC_MEMBER = 0;
const CONSUMER_MEMBER = 1;

/**
 * Describes groups that use the consumer protocol of KIP-848, in which the controllers assign the partitions. For classic groups, clients
 * use DescribeGroups.
 */
export const consumerGroupDescribe = defineApi({
  api: kafka.apis.consumerGroupDescribe,
  versions: [0, 1],
  async handle({ operations, components, metrics }, { version, context, body }) {
    const { includeAuthorizedOperations } = body;
    const groupIds = distinctIds("ConsumerGroupDescribe", body.groupIds);
    const failed = (groupId: string, error: ErrorName, errorMessage: string | null = null) => {
      const errorCode = countErrorAndGetCode(metrics, "ConsumerGroupDescribe", version, error);
      return { errorCode, errorMessage, groupId, groupState: "", groupEpoch: 0, assignmentEpoch: 0, assignorName: "", members: [] };
    };
    if (groupIds.length === 0) return { groups: [] };
    try {
      // The controllers coordinate all groups, so the broker asks them.
      const found = await operations.call("findGroups", groupContext(components, context), groupIds);
      return {
        groups: groupIds.map((groupId) => {
          const lookup = found.get(groupId);
          if (lookup instanceof ProtocolError) return failed(groupId, lookup.error, lookup.message);
          const { listed, record: group, members = [] } = lookup ?? {};
          // After this error Java's client tries DescribeGroups, and reports this text if that finds no group either.
          if (listed === undefined && group === undefined) return failed(groupId, "GROUP_ID_NOT_FOUND", `Group ${groupId} not found.`);
          if (group?.type !== pb.GroupType.CONSUMER)
            return failed(groupId, "GROUP_ID_NOT_FOUND", `Group ${groupId} is not a consumer group.`);
          return {
            errorCode: 0,
            groupId,
            groupEpoch: group.generation,
            assignmentEpoch: group.generation,
            assignorName: group.protocol,
            groupState: stateName(listed?.state ?? pb.GroupState.UNKNOWN_STATE),
            members: members.map(({ consumer, ...member }) => ({
              memberId: member.memberId,
              memberEpoch: member.generation,
              clientId: member.clientId,
              clientHost: member.clientHost,
              instanceId: member.instanceId ?? null,
              rackId: consumer?.rack || null,
              subscribedTopicNames: consumer?.subscription?.topics ?? [],
              subscribedTopicRegex: consumer?.subscription?.pattern || null,
              assignment: describeAssignment(components.image, consumer?.assigned ?? []),
              targetAssignment: describeAssignment(components.image, consumer?.target ?? []),
              // A consumer group may have members that joined with JoinGroup. Only those have protocols.
              memberType: member.protocols.length > 0 ? CLASSIC_MEMBER : CONSUMER_MEMBER,
            })),
            ...(includeAuthorizedOperations && { authorizedOperations: components.access.authorizedOperations(context, "group", groupId) }),
          };
        }),
      };
    } catch (error) {
      const reason = groupErrorName(error);
      return { groups: groupIds.map((groupId) => failed(groupId, reason)) };
    }
  },
});

export function describeAssignment(image: ClusterImage, assigned: readonly pb.TopicPartitions[]) {
  const topicPartitions = assigned.flatMap(({ topicId, partitions }) => {
    const topic = image.topic(uuidFromBytes(topicId));
    return topic ? [{ topicId: topic.id, topicName: topic.name, partitions }] : [];
  });
  return { topicPartitions };
}
