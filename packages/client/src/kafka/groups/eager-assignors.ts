import { inStableOrder, type ClassicAssignor, type GroupAssignment } from "./assignor.ts";

/** Gives each subscriber of a topic neighboring partitions, so that topics of the same size are co-partitioned. */
export const rangeAssignor: ClassicAssignor = {
  name: "range",
  isCooperative: false,
  assign(members, partitionCounts) {
    const assignment: GroupAssignment = new Map(members.map(({ id }) => [id, []]));
    const sorted = inStableOrder(members);
    for (const [topic, count] of partitionCounts) {
      const subscribers = sorted.filter(({ topics }) => topics.includes(topic));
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
    const sorted = inStableOrder(members);
    let turn = 0;
    for (const topic of [...partitionCounts.keys()].sort()) {
      const subscribers = sorted.filter(({ topics }) => topics.includes(topic));
      for (let partition = 0; partition < (partitionCounts.get(topic) ?? 0); partition++) {
        const subscriber = subscribers[turn++ % subscribers.length];
        if (subscriber !== undefined) assignment.get(subscriber.id)?.push({ topic, partition });
      }
    }
    return assignment;
  },
};
