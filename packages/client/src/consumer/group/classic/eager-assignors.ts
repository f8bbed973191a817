import { inStableOrder, type AssignorMember, type ClassicAssignor, type GroupAssignment } from "./assignor.ts";

/** Gives each subscriber of a topic neighboring partitions, so that topics of the same size are co-partitioned. */
export const rangeAssignor: ClassicAssignor = {
  name: "range",
  isCooperative: false,
  assign(members, partitionCounts) {
    const assignment: GroupAssignment = new Map(members.map(({ id }) => [id, []]));
    const byTopic = subscribersByTopic(members);
    for (const [topic, count] of partitionCounts) {
      const subscribers = byTopic.get(topic) ?? [];
      let partition = 0;
      for (const [index, { id }] of subscribers.entries()) {
        const end = partition + Math.ceil((count - partition) / (subscribers.length - index));
        for (; partition < end; partition++) assignment.get(id)?.push({ topic, partition });
      }
    }
    return assignment;
  },
};

/** Deals out the partitions of all topics in turn. It has the name of kafkajs's only assignor, so that both clients can share a group. */
export const roundRobinAssignor: ClassicAssignor = {
  name: "RoundRobinAssigner",
  isCooperative: false,
  assign(members, partitionCounts) {
    const assignment: GroupAssignment = new Map(members.map(({ id }) => [id, []]));
    const byTopic = subscribersByTopic(members);
    let turn = 0;
    for (const topic of [...partitionCounts.keys()].sort()) {
      const subscribers = byTopic.get(topic) ?? [];
      for (let partition = 0; partition < (partitionCounts.get(topic) ?? 0); partition++) {
        const subscriber = subscribers[turn++ % subscribers.length];
        if (subscriber !== undefined) assignment.get(subscriber.id)?.push({ topic, partition });
      }
    }
    return assignment;
  },
};

function subscribersByTopic(members: readonly AssignorMember[]): Map<string, AssignorMember[]> {
  const byTopic = new Map<string, AssignorMember[]>();
  for (const member of inStableOrder(members))
    for (const topic of new Set(member.topics)) if (byTopic.get(topic)?.push(member) === undefined) byTopic.set(topic, [member]);
  return byTopic;
}
