import { requiredRights } from "@ottla/metadata";
import { kafka, limits, type pb, ProtocolError, type Uuid, uuidFromBytes, uuidToBytes, errorFields } from "@ottla/protocol";
import { runForAuthorized, mayList, authorizationErrorByTopicId, authorizationError, requireRight } from "../../access/checks.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { relay } from "../relay.ts";

/** Lists the groups that the client may describe. */
export async function listGroups(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  call: pb.ListGroupsCall,
): Promise<pb.ListGroupsAnswer> {
  const answer = await relay(components, context, "listGroups", call);
  if (!components.access.hasAuthorizer) return answer;
  return { groups: answer.groups.filter(({ group }) => mayList(components, context, requiredRights.listGroups, "group", group)) };
}

/** Returns the events that the controllers have recorded for a group. */
export async function groupHistory(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  call: pb.GroupHistoryCall,
): Promise<pb.GroupHistoryAnswer> {
  requireRight(components, context, requiredRights.groupHistory, "group", call.group);
  return relay(components, context, "groupHistory", call);
}

/** Returns this broker's samples of the groups' lag, in the topics that the client may describe. */
export function groupLagHistory(
  components: Components<"access" | "image" | "lagSampler">,
  context: RequestContext,
  { groups, sinceMs }: pb.GroupLagHistoryCall,
): pb.GroupLagHistoryAnswer {
  if (groups.length > limits.lagHistoryGroups)
    throw new ProtocolError(
      "MESSAGE_TOO_LARGE",
      `Cannot report the lag history of ${groups.length} groups: the limit is ${limits.lagHistoryGroups}. Split the request into several`,
    );
  for (const group of new Set(groups)) requireRight(components, context, requiredRights.groupLagHistory, "group", group);
  const maySee = (topicId: Uuid): boolean => {
    const name = components.image.topic(topicId)?.name;
    return name !== undefined && mayList(components, context, requiredRights.fetchOffsets, "topic", name);
  };
  return { groups: groups.map((group) => ({ group, ...components.lagSampler.history.of(group, sinceMs, maySee) })) };
}

export async function deleteGroups(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  { groups }: pb.DeleteGroupsCall,
): Promise<pb.DeleteGroupsAnswer> {
  const refused = (group: string, error: ProtocolError): pb.GroupOutcome => ({ group, ...errorFields(error) });
  const remove = async (allowed: readonly string[]): Promise<pb.GroupOutcome[]> =>
    (await relay(components, context, "deleteGroups", { groups: [...allowed] })).groups;
  return {
    groups: await runForAuthorized(
      groups,
      (group) => authorizationError(components, context, requiredRights.deleteGroups, "group", group),
      refused,
      remove,
    ),
  };
}

/** The controllers' information about one group. */
interface FoundGroup {
  /** The group's entry in the list of all groups. */
  readonly listed: pb.ListedGroup | undefined;
  /** The group's own metadata, such as its generation and protocol. Absent for a group that never had members. */
  readonly record: pb.GroupRecord | undefined;
  readonly members: readonly pb.GroupMemberRecord[];
}

/**
 * Looks up groups at the controllers. Groups that do not exist are left out. For a group that the client may not describe, the result is
 * the authorization error, whether the group exists or not.
 */
export async function findGroups(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  ids: readonly string[],
): Promise<Map<string, FoundGroup | ProtocolError>> {
  const found = new Map<string, FoundGroup | ProtocolError>();
  // The controllers would describe a group as often as it is named.
  const groups = [...new Set(ids)].filter((id) => {
    const refusal = authorizationError(components, context, requiredRights.describeGroups, "group", id);
    if (refusal !== null) found.set(id, refusal);
    return refusal === null;
  });
  if (groups.length === 0) return found;
  const [{ groups: all }, { groups: described }] = await Promise.all([
    relay(components, context, "listGroups", { withEmptyId: false }),
    relay(components, context, "describeGroups", { groups }),
  ]);
  const listed = new Map(all.map((each) => [each.group, each]));
  const describedById = new Map(described.map((each) => [each.group?.group, each]));
  for (const id of groups) {
    const { group: record, members = [] } = describedById.get(id) ?? {};
    const foundGroup = { listed: listed.get(id), record, members };
    if (foundGroup.listed || record) found.set(id, assignedTopicError(components, context, members) ?? foundGroup);
  }
  return found;
}

/**
 * The authorization error if a member is assigned a topic that the client may not describe; otherwise null. As in Kafka, the whole group is
 * then refused.
 */
function assignedTopicError(
  components: Components<"access" | "image">,
  context: RequestContext,
  members: readonly pb.GroupMemberRecord[],
): ProtocolError | null {
  if (!components.access.hasAuthorizer) return null;
  for (const { consumer } of members)
    for (const { topicId } of [...(consumer?.assigned ?? []), ...(consumer?.target ?? [])]) {
      const refusal = authorizationErrorByTopicId(components, context, requiredRights.describeGroups, uuidFromBytes(topicId));
      if (refusal !== null) return refusal;
    }
  return null;
}

/** Describes groups with the subscriptions and partitions of their members. Groups that do not exist are left out.
 * @throws ProtocolError GROUP_AUTHORIZATION_FAILED, TOPIC_AUTHORIZATION_FAILED: one of the groups may not be described */
export async function describeGroups(
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  { groups }: pb.DescribeGroupsCall,
): Promise<pb.DescribeGroupsAnswer> {
  const found = await findGroups(components, context, groups);
  return {
    groups: [...found.values()].flatMap((foundGroup) => {
      if (foundGroup instanceof ProtocolError) throw foundGroup;
      const { listed, record, members } = foundGroup;
      if (!listed) return [];
      const { group, type, state, protocolType } = listed;
      const assignor = record?.protocol ?? "";
      return {
        group,
        type,
        state,
        protocolType,
        generation: record?.generation ?? 0,
        assignor,
        members: members.map((member) => describeMember(components, member, assignor)),
      };
    }),
  };
}

export function describeMember({ image }: Components<"image">, member: pb.GroupMemberRecord, protocol: string): pb.MemberDescription {
  const { memberId, instanceId, clientId, generation, consumer } = member;
  // The controllers store the host with a leading slash, as Kafka's tools expect it.
  const common = { memberId, instanceId, clientId, clientHost: member.clientHost.replace(/^\//, ""), generation };
  if (consumer) {
    const { rack, subscription, assigned, target } = consumer;
    return { ...common, rack, topics: subscription?.topics ?? [], pattern: subscription?.pattern ?? "", assigned, target };
  }
  // A member of the classic protocol: its subscription and assignment are stored as bytes in Kafka's consumer format.
  const metadata = member.protocols.find(({ name }) => name === protocol)?.metadata;
  const subscription = metadata ? kafka.decodeSubscription(metadata) : null;
  const assigned = (kafka.decodeAssignment(member.assignment)?.assignedPartitions ?? []).flatMap(({ name, partitions }) => {
    const topic = image.topicByName(name);
    return topic ? { topicId: uuidToBytes(topic.id), partitions: [...partitions] } : [];
  });
  return {
    ...common,
    rack: subscription?.rackId ?? "",
    topics: [...(subscription?.topics ?? [])],
    pattern: "",
    assigned,
    target: assigned,
  };
}
