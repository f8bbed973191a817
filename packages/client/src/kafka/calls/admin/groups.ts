import { kafka, pb, ProtocolError } from "@ottla/protocol";
import type { KafkaAttempt } from "../../attempt.ts";
import { byTopic, UNKNOWN_TOPIC } from "../../by-topic.ts";
import { describeGroupsAt, groupState } from "./describe-groups.ts";
import { fromCoordinators, fromEachBroker } from "./lookups.ts";
import { changeEach, outcomeOf } from "./outcomes.ts";

/** The brokers assign the tasks of a streams group (KIP-1071), as they assign the partitions of a consumer group. */
const types = new Map<string, pb.GroupType>([
  ["consumer", pb.GroupType.CONSUMER],
  ["streams", pb.GroupType.CONSUMER],
  ["share", pb.GroupType.SHARE],
]);

/** Each broker lists only the groups that it coordinates. */
export async function listGroups(attempt: KafkaAttempt): Promise<pb.ListGroupsAnswer> {
  const listed = await fromEachBroker(attempt, async (node) => {
    const { errorCode, groups } = await attempt.request(kafka.apis.listGroups, {}, { to: { node } });
    attempt.check(errorCode, `Cannot list the groups of broker ${node}`);
    const live = groups.filter((group) => group.groupState !== "Dead");
    const withMembers = live.filter((group) => group.groupState !== "Empty").map(({ groupId }) => groupId);
    const members = await countMembers(attempt, node, withMembers);
    return live.map((group) => ({
      group: group.groupId,
      partitions: -1,
      lastCommitMs: -1,
      emptySinceMs: undefined,
      type: types.get(group.groupType.toLowerCase()) ?? pb.GroupType.CLASSIC,
      state: groupState(group.groupState),
      members: group.groupState === "Empty" ? 0 : (members.get(group.groupId) ?? -1),
      protocolType: group.protocolType,
      unused: false,
    }));
  });
  // Two brokers may list a group while its coordinator moves.
  const distinct = new Map(listed.map((group) => [group.group, group]));
  return { groups: [...distinct.values()].sort((one, other) => (one.group < other.group ? -1 : 1)) };
}

async function countMembers(attempt: KafkaAttempt, node: number, groups: readonly string[]): Promise<Map<string, number>> {
  try {
    return new Map((await describeGroupsAt(attempt, node, groups)).map(({ group, members }) => [group, members.length]));
  } catch (error) {
    // A client may be allowed to list groups that it may not describe.
    if (error instanceof ProtocolError && error.error.endsWith("AUTHORIZATION_FAILED")) return new Map();
    throw error;
  }
}

export async function deleteGroups(attempt: KafkaAttempt, { groups }: pb.DeleteGroupsCall): Promise<pb.DeleteGroupsAnswer> {
  const deleteAt = async (node: number, groupsNames: string[]): Promise<[string, pb.GroupOutcome][]> => {
    const { results } = await attempt.request(kafka.apis.deleteGroups, { groupsNames }, { to: { node } });
    for (const { groupId: group } of results) attempt.cluster.forgetCoordinator({ group });
    return results.map((result) => [result.groupId, { group: result.groupId, ...outcomeOf(result) }]);
  };
  return { groups: await changeEach(attempt, groups, (left) => fromCoordinators(attempt, left, (group) => ({ group }), deleteAt)) };
}

export async function deleteOffsets(attempt: KafkaAttempt, call: pb.DeleteOffsetsCall): Promise<pb.DeleteOffsetsAnswer> {
  const { group } = call;
  const { topics, unknown } = byTopic(attempt.cluster.topicIds, call.partitions);
  const request = {
    groupId: group,
    topics: Array.from(topics.values(), ({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partition }) => ({ partitionIndex: partition })),
    })),
  };
  const response = await attempt.request(kafka.apis.offsetDelete, request, { to: { group } });
  attempt.check(response.errorCode, `Cannot delete offsets of group "${group}"`, { from: { group } });
  const deleted = response.topics.flatMap(({ name, partitions }) => {
    const topicId = topics.get(name)?.topicId;
    return topicId === undefined ? [] : partitions.map((one) => ({ topicId, partition: one.partitionIndex, ...outcomeOf(one) }));
  });
  return { offsets: [...deleted, ...unknown.map((one) => ({ ...one, ...UNKNOWN_TOPIC }))] };
}
