import { assignTasks, type TaskAssignee, type Uuid } from "@ottla/protocol";
import { PartitionSet } from "../../partitions/partition-set.ts";

/** A group member, as the input of an assignor. */
export interface Assignee extends TaskAssignee<Uuid> {
  readonly rack: string;
  readonly currentTarget: PartitionSet;
}

export interface TopicToAssign {
  readonly id: Uuid;
  /** For each partition, the rack of its preferred leader; empty if unknown. So the length is the number of partitions. */
  readonly racks: readonly string[];
}

/** Assigns all partitions of the topics to the members that subscribe to them. Returns the assignment by member id. */
export type Assignor = (members: readonly Assignee[], topics: readonly TopicToAssign[]) => Map<string, PartitionSet>;

/** A member with the partitions assigned to it so far. */
interface Allocation {
  readonly member: Assignee;
  readonly partitions: PartitionSet;
}

/**
 * Gives all members the same number of partitions as far as their subscriptions allow, and moves as few partitions as possible. On a tie, a
 * partition goes to a member in the rack of its leader.
 */
const uniform: Assignor = (members, topics) => {
  const allocations = members.map((member): Allocation => ({ member, partitions: new PartitionSet() }));
  const subscribers = new Map(topics.map(({ id }) => [id, allocations.filter(({ member }) => member.topics.has(id))]));
  const kept = keepCurrentOwners(allocations, topics);
  // Give each remaining partition to the least loaded subscriber. Topics with few subscribers go first, because they leave the least
  // choice.
  const fewestSubscribersFirst = [...topics].sort((a, b) => (subscribers.get(a.id)?.length ?? 0) - (subscribers.get(b.id)?.length ?? 0));
  for (const { id, racks } of fewestSubscribersFirst)
    for (const [partition, rack] of racks.entries())
      if (!kept.has(id, partition)) leastLoaded(subscribers.get(id) ?? [], rack)?.partitions.add(id, partition);
  const rackOf = new Map(topics.map(({ id, racks }) => [id, racks]));
  // Even out the load in rounds, until nothing moves. In a round each member, the most loaded first, gives away at most one partition: if
  // it gave away all that it can at once, it might end up with too few. A move helps only between members whose counts differ by at
  // least 2.
  for (let moved = true; moved;) {
    moved = false;
    for (const allocation of [...allocations].sort((one, other) => other.partitions.size - one.partitions.size)) {
      const fewest = Math.min(...allocations.map(({ partitions }) => partitions.size));
      if (allocation.partitions.size >= fewest + 2) moved = moveOnePartition(allocation, subscribers, rackOf) || moved;
    }
  }
  return new Map(allocations.map(({ member, partitions }) => [member.id, partitions]));
};

/** Gives each member the same range of every topic, so that partitions with equal numbers, and thus equal keys, go to the same member. */
const range: Assignor = (members, topics) => {
  const result = new Map(members.map(({ id }) => [id, new PartitionSet()]));
  for (const { id, racks } of topics) {
    const subscribers = members.filter((member) => member.topics.has(id)).sort((a, b) => (a.id < b.id ? -1 : 1));
    let next = 0;
    const partitionCount = racks.length;
    for (const [at, member] of subscribers.entries()) {
      const extra = at < partitionCount % subscribers.length ? 1 : 0;
      const end = next + Math.floor(partitionCount / subscribers.length) + extra;
      for (; next < end; next++) result.get(member.id)?.add(id, next);
    }
  }
  return result;
};

export const assignByTasks: Assignor = (members, topics) => {
  const result = new Map(members.map(({ id }) => [id, new PartitionSet()]));
  for (const [member, partitions] of assignTasks(members, new Map(topics.map(({ id, racks }) => [id, racks.length]))))
    for (const [topic, partition] of partitions) result.get(member)?.add(topic, partition);
  return result;
};

/** The name of the assignor for stateful stream programs. */
export const TASKS_ASSIGNOR = "tasks";

/** The assignors by the names that consumers use. */
export const assignors: ReadonlyMap<string, Assignor> = new Map([
  ["uniform", uniform],
  ["range", range],
  [TASKS_ASSIGNOR, assignByTasks],
]);

export const DEFAULT_ASSIGNOR = "uniform";

/** Leaves each partition with its current owner, if the partition still exists and the owner still subscribes to its topic.
 * @returns the partitions that kept their owner */
function keepCurrentOwners(allocations: readonly Allocation[], topics: readonly TopicToAssign[]): PartitionSet {
  const counts = new Map(topics.map(({ id, racks }) => [id, racks.length]));
  const kept = new PartitionSet();
  for (const { member, partitions } of allocations) {
    for (const [topic, partition] of member.currentTarget) {
      if (!member.topics.has(topic) || partition >= (counts.get(topic) ?? 0) || kept.has(topic, partition)) continue;
      kept.add(topic, partition);
      partitions.add(topic, partition);
    }
  }
  return kept;
}

/** The member with the fewest partitions; on a tie, one in `rack`. */
function leastLoaded(allocations: readonly Allocation[], rack: string): Allocation | undefined {
  let best: Allocation | undefined;
  for (const allocation of allocations) {
    const difference = allocation.partitions.size - (best?.partitions.size ?? Infinity);
    if (difference < 0 || (difference === 0 && rack !== "" && allocation.member.rack === rack && best?.member.rack !== rack))
      best = allocation;
  }
  return best;
}

/**
 * Moves one partition from `from` to a member that has at least two fewer, if there is such a member. Partitions whose leader is outside
 * the rack of `from` are tried first.
 * @returns whether it moved one
 */
function moveOnePartition(
  from: Allocation,
  subscribers: ReadonlyMap<Uuid, readonly Allocation[]>,
  rackOf: ReadonlyMap<Uuid, readonly string[]>,
): boolean {
  const isInSameRack = ([topic, partition]: [Uuid, number]): boolean => rackOf.get(topic)?.[partition] === from.member.rack;
  const owned = [...from.partitions];
  for (const [topic, partition] of [...owned.filter((each) => !isInSameRack(each)), ...owned.filter(isInSameRack)]) {
    const to = leastLoaded(subscribers.get(topic) ?? [], rackOf.get(topic)?.[partition] ?? "");
    if (!to || to.partitions.size + 2 > from.partitions.size) continue;
    from.partitions.delete(topic, partition);
    to.partitions.add(topic, partition);
    return true;
  }
  return false;
}
