import { kafka } from "@ottla/protocol";
import type { TopicPartition } from "../../../records.ts";
import { partitionKey, type AssignorMember, type ClassicAssignor, type GroupAssignment } from "./assignor.ts";

// What the leader of a classic group computes between JoinGroup and SyncGroup.

/** A member as the leader's JoinGroup response lists it. */
export interface JoinedMember {
  readonly memberId: string;
  readonly groupInstanceId: string | null;
  readonly metadata: Uint8Array;
}

/** A member with what it claims to own, which other members may claim too. */
export interface Subscriber extends AssignorMember {
  /** The generation in which it owned those partitions; -1 if it does not say. */
  readonly generation: number;
}

/** Decodes the subscription of a member. One that cannot be decoded has no topics, so that it does not stop the other members. */
export function subscriberOf({ memberId, groupInstanceId, metadata }: JoinedMember): Subscriber {
  const { topics = [], userData = null, ownedPartitions = [], generationId = -1 } = kafka.decodeSubscription(metadata) ?? {};
  const generation = generationId >= 0 ? generationId : generationInUserData(userData);
  return { id: memberId, instanceId: groupInstanceId, topics, userData, owned: fromNamed(ownedPartitions), generation };
}

/** Before subscription version 2, the sticky assignors of Java, librdkafka and franz-go end their user data with the generation. */
function generationInUserData(userData: Uint8Array | null): number {
  if (userData === null || userData.length < 4) return -1;
  return new DataView(userData.buffer, userData.byteOffset).getInt32(userData.length - 4);
}

/**
 * Runs the assignor. With a cooperative one, a partition that has to move goes to nobody in this generation: its owner revokes it and
 * rejoins, and the next generation assigns it (KIP-429).
 */
export function assignGroup(
  assignor: ClassicAssignor,
  subscribers: readonly Subscriber[],
  partitionCounts: ReadonlyMap<string, number>,
): GroupAssignment {
  const owners = findOwners(subscribers);
  const members = subscribers.map((member) => ({
    ...member,
    owned: [...new Map(member.owned.map((partition) => [partitionKey(partition), partition]))].flatMap(([key, partition]) =>
      owners.get(key)?.id === member.id ? partition : [],
    ),
  }));
  const target = assignor.assign(members, partitionCounts);
  const mayHave = (id: string, partition: TopicPartition): boolean => {
    const owner = owners.get(partitionKey(partition));
    return !assignor.isCooperative || owner === undefined || owner.id === id;
  };
  return new Map(members.map(({ id }) => [id, (target.get(id) ?? []).filter((partition) => mayHave(id, partition))]));
}

/** The claim of the newest generation wins. If two members claim a partition in that generation, `id` is null and both must revoke it. */
function findOwners(subscribers: readonly Subscriber[]): Map<string, { readonly id: string | null; readonly generation: number }> {
  const owners = new Map<string, { readonly id: string | null; readonly generation: number }>();
  for (const { id, generation, owned } of subscribers)
    for (const key of new Set(owned.map(partitionKey))) {
      const rival = owners.get(key);
      if (rival === undefined || rival.generation < generation) owners.set(key, { id, generation });
      else if (rival.generation === generation) owners.set(key, { id: null, generation });
    }
  return owners;
}

type NamedPartitions = kafka.ConsumerAssignment["assignedPartitions"];

export function fromNamed(topics: NamedPartitions): TopicPartition[] {
  return topics.flatMap(({ name, partitions }) => partitions.map((partition) => ({ topic: name, partition })));
}

export function toNamed(partitions: Iterable<TopicPartition>): NamedPartitions {
  const topics = new Map<string, { name: string; partitions: number[] }>();
  for (const { topic: name, partition } of partitions) {
    const topic = topics.get(name) ?? { name, partitions: [] };
    topic.partitions.push(partition);
    topics.set(name, topic);
  }
  return [...topics.values()];
}
