import { assert, kafka, pb, ProtocolError, uuidFromBytes, uuidToBytes } from "@ottla/protocol";
import type { Context } from "../../commands/context.ts";
import type { PendingEntry } from "../../state/pending-entry.ts";
import type { Group } from "../../state/groups.ts";
import type { State } from "../../state/state.ts";
import { makeRoomForConsumerGroup } from "../limits.ts";
import { throwIfShareGroup } from "../members.ts";
import { commonProtocols, prepareRebalance } from "../rebalance.ts";

// Converts groups between the classic protocol and the consumer protocol (KIP-848). When a consumer-protocol member joins, the classic
// members stay, and the controllers assign their partitions too. When the last consumer-protocol member has left, the group becomes classic
// again: its leader assigns them.

const { EMPTY, STABLE } = pb.GroupRecord_Phase;
const { CLASSIC, CONSUMER } = pb.GroupType;
/** The protocol type of consumer groups, as in Kafka. */
export const CONSUMER_PROTOCOL = "consumer";

/**
 * Returns the group that a consumer-protocol member joins. A missing group is created, and a classic group is converted together with its
 * members.
 * @throws ProtocolError GROUP_ID_NOT_FOUND, as in Kafka, for a group whose members are not consumers
 */
export function groupToJoin(context: Context, id: string): Group {
  const { entry } = context;
  throwIfShareGroup(entry.state, id);
  makeRoomForConsumerGroup(context, id, "GROUP_MAX_SIZE_REACHED");
  const group = entry.state.groups.get(id);
  if (group?.record.type !== CONSUMER) {
    const members = [...(group?.members.values() ?? [])].map((member) => asConsumer(entry.state, member, group?.record.generation ?? 0));
    const record = {
      group: id,
      protocolType: CONSUMER_PROTOCOL,
      protocol: "",
      leader: "",
      shareMembers: undefined,
      type: CONSUMER,
      changedMs: entry.decidedAtMs,
    };
    const phase = members.length === 0 ? EMPTY : STABLE;
    entry.write({ case: "group", value: { ...record, phase, generation: group?.record.generation ?? 0 } });
    for (const value of members) entry.write({ case: "groupMember", value });
  }
  const joined = entry.state.groups.get(id);
  assert(joined !== undefined, `group "${id}" does not exist although it was just created`);
  return joined;
}

/** Whether the group has members and all of them use the classic protocol. */
export function hasOnlyClassicMembers({ members }: Group): boolean {
  // Only members of the classic protocol have `protocols`.
  return members.size > 0 && [...members.values()].every(({ protocols }) => protocols.length > 0);
}

/**
 * Converts the group back to the classic protocol and starts a rebalance. The generation stays the same until the members have rejoined, so
 * that they can commit their offsets first.
 */
export function becomeClassic(entry: PendingEntry, group: Group): void {
  const { generation } = group.record;
  // A classic group needs a leader, and a protocol (the name of an assignor) that all members support.
  const [leader] = group.members.values();
  const [protocol = ""] = commonProtocols(group.members.values()) ?? [];
  for (const member of [...group.members.values()]) {
    // The member's classic assignment includes the partitions that it was told to revoke: it may still hold them.
    const held = [...(member.consumer?.assigned ?? []), ...(member.consumer?.revoking ?? [])];
    const assignment = assignmentBytes(entry.state, held);
    entry.write({ case: "groupMember", value: { ...member, generation, assignment, consumer: undefined } });
  }
  const value = { ...group.record, type: CLASSIC, phase: STABLE, protocol, leader: leader?.memberId ?? "", changedMs: entry.decidedAtMs };
  entry.write({ case: "group", value });
  prepareRebalance(entry, group);
}

/** Encodes partitions as an assignment of the classic protocol, in the format that a group leader would send. Leaves out deleted topics. */
export function assignmentBytes({ topics }: State, held: readonly pb.TopicPartitions[]): Uint8Array {
  const assigned = held.flatMap(({ topicId, partitions }) => {
    const name = topics.get(uuidFromBytes(topicId))?.name;
    return name === undefined ? [] : [{ name, partitions }];
  });
  return kafka.encodeAssignment(assigned);
}

/** Converts the record of a classic member for a group whose partitions the controllers assign. The member keeps its current partitions. */
function asConsumer(state: State, member: pb.GroupMemberRecord, generation: number): pb.GroupMemberRecord {
  const consumer = subscriptionOf(member.protocols);
  if (!consumer)
    throw new ProtocolError(
      "GROUP_ID_NOT_FOUND",
      `Group "${member.group}" is not a group of consumers: its member "${member.memberId}" uses another protocol; choose another group id`,
    );
  const held = kafka.decodeAssignment(member.assignment)?.assignedPartitions ?? [];
  const assigned = withTopicIds(state, held);
  return { ...member, generation, consumer: { ...consumer, target: assigned, assigned } };
}

/** Reads the subscription of a classic client from its first protocol; null unless the client is a consumer. */
export function subscriptionOf(protocols: readonly pb.GroupProtocol[]): pb.ConsumerState | null {
  const subscription = protocols[0] ? kafka.decodeSubscription(protocols[0].metadata) : null;
  if (!subscription) return null;
  return {
    rack: subscription.rackId ?? "",
    previousEpoch: 0,
    away: false,
    target: [],
    assigned: [],
    revoking: [],
    tasks: undefined,
    reader: undefined,
    subscription: { topics: [...subscription.topics], pattern: "", assignor: "" },
  };
}

/** Replaces topic names by topic ids, and leaves out topics that do not exist. */
export function withTopicIds({ topics }: State, named: kafka.ConsumerAssignment["assignedPartitions"]): pb.TopicPartitions[] {
  return named.flatMap(({ name, partitions }) => {
    const topic = topics.byName(name);
    return topic ? { topicId: uuidToBytes(topic.id), partitions: [...partitions] } : [];
  });
}
