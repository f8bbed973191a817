import { type pb, uuidFromBytes } from "@ottla/protocol";
import { PartitionSet } from "../partitions/partition-set.ts";

/** The partitions that a member got in one epoch, and has held ever since. */
interface Acquisition {
  readonly epoch: number;
  readonly topics: readonly pb.TopicPartitions[];
}

/**
 * Tracks the member epoch in which a consumer got each of the partitions that it holds. Kafka calls that the assignment epoch (KIP-1251).
 *
 * The records do not store these epochs. Every controller derives them from the changes that it replays, so they survive an election. A
 * checkpoint has only the last record of a member. Its partitions then count as held since the member's previous epoch, so that a commit
 * that was in flight during the last rebalance does not fail, which would abort its transaction.
 */
export class AssignmentEpochs {
  /**
   * The partitions that a member got before its current epoch, oldest first. The key is the member's record, so that undoing a change also
   * brings back the epochs.
   */
  readonly #earlier = new WeakMap<pb.GroupMemberRecord, readonly Acquisition[]>();

  /** @returns null if the member does not hold the partition */
  of(member: pb.GroupMemberRecord, partition: pb.TopicPartition): number | null {
    if (!includes(heldBy(member), partition)) return null;
    return this.#earlier.get(member)?.find(({ topics }) => includes(topics, partition))?.epoch ?? member.generation;
  }

  /** Called when a member gets the record `after`.
   * @param before the record that it replaces; null if the member is new or comes from a checkpoint */
  applyChange(before: pb.GroupMemberRecord | null, after: pb.GroupMemberRecord): void {
    if (this.#earlier.has(after)) return;
    this.#earlier.set(after, before?.consumer ? this.#carriedOver(before, after) : sincePreviousEpoch(after));
  }

  #carriedOver(before: pb.GroupMemberRecord, after: pb.GroupMemberRecord): Acquisition[] {
    const known = [...(this.#earlier.get(before) ?? []), { epoch: before.generation, topics: heldBy(before) }];
    // A partition that was being revoked and is assigned again is a new acquisition: the consumer restarts from the committed offset.
    const wasRevoking = PartitionSet.of(before.consumer?.revoking ?? []);
    const remaining = PartitionSet.of(after.consumer?.assigned ?? [])
      .filter((topic, partition) => !wasRevoking.has(topic, partition))
      .addAll(PartitionSet.of(after.consumer?.revoking ?? []));
    const earlier: Acquisition[] = [];
    // The oldest acquisition comes first, and takes its partitions out of `remaining`.
    for (const { epoch, topics } of known) {
      if (epoch >= after.generation) break;
      const kept = PartitionSet.of(topics).filter((topic, partition) => remaining.has(topic, partition));
      for (const [topic, partition] of kept) remaining.delete(topic, partition);
      if (kept.size > 0) earlier.push({ epoch, topics: kept.toTopics() });
    }
    return earlier;
  }
}

function sincePreviousEpoch(member: pb.GroupMemberRecord): Acquisition[] {
  // A member that is still in its first epoch has the previous epoch 0.
  const epoch = member.consumer?.previousEpoch ?? 0;
  return epoch === 0 ? [] : [{ epoch, topics: heldBy(member) }];
}

/** A member holds a partition until it confirms that it has revoked it. */
function heldBy({ consumer }: pb.GroupMemberRecord): pb.TopicPartitions[] {
  return consumer ? [...consumer.assigned, ...consumer.revoking] : [];
}

function includes(topics: readonly pb.TopicPartitions[], { topicId, partition }: pb.TopicPartition): boolean {
  const id = uuidFromBytes(topicId);
  return topics.some((each) => each.partitions.includes(partition) && uuidFromBytes(each.topicId) === id);
}
