import { type pb, uuidFromBytes } from "@ottla/protocol";
import { PartitionSet } from "../partitions/partition-set.ts";

/** The partitions that a member got in one epoch, and has held ever since. */
interface Acquisition {
  readonly epoch: number;
  readonly topics: readonly pb.TopicPartitions[];
}

/**
 * Knows since which member epoch a consumer has held each of its partitions without a break: Kafka's assignment epoch (KIP-1251).
 *
 * The records do not store these epochs. Every controller derives them from the changes that it replays, so they survive an election. A
 * checkpoint has only the last record of a member, and all of its partitions then count as acquired in that record's epoch. That can only
 * reject a commit that was valid, and never accept a stale one.
 */
export class AssignmentEpochs {
  /**
   * The partitions that a member got before its current epoch. The key is the member's record, so that undoing a change also brings back
   * the epochs.
   */
  readonly #earlier = new WeakMap<pb.GroupMemberRecord, readonly Acquisition[]>();

  /** @returns null if the member does not hold the partition */
  of(member: pb.GroupMemberRecord, partition: pb.TopicPartition): number | null {
    if (!includes(heldBy(member), partition)) return null;
    return this.#earlier.get(member)?.find(({ topics }) => includes(topics, partition))?.epoch ?? member.generation;
  }

  /** Called when the record `after` replaces the record `before` of the same member. */
  carryOver(before: pb.GroupMemberRecord, after: pb.GroupMemberRecord): void {
    if (this.#earlier.has(after)) return;
    const known = [...(this.#earlier.get(before) ?? []), { epoch: before.generation, topics: heldBy(before) }];
    const remaining = PartitionSet.of(heldBy(after));
    const earlier: Acquisition[] = [];
    // The oldest acquisition comes first, and takes its partitions out of `remaining`.
    for (const { epoch, topics } of known) {
      if (epoch >= after.generation) break;
      const kept = PartitionSet.of(topics).filter((topic, partition) => remaining.has(topic, partition));
      for (const [topic, partition] of kept) remaining.delete(topic, partition);
      if (kept.size > 0) earlier.push({ epoch, topics: kept.toTopics() });
    }
    if (earlier.length > 0) this.#earlier.set(after, earlier);
  }
}

/** A member holds a partition until it confirms that it has revoked it. */
function heldBy({ consumer }: pb.GroupMemberRecord): pb.TopicPartitions[] {
  return consumer ? [...consumer.assigned, ...consumer.revoking] : [];
}

function includes(topics: readonly pb.TopicPartitions[], { topicId, partition }: pb.TopicPartition): boolean {
  const id = uuidFromBytes(topicId);
  return topics.some((each) => each.partitions.includes(partition) && uuidFromBytes(each.topicId) === id);
}
