import { assert, type pb } from "@ottla/protocol";
import type { Group } from "../../state/groups.ts";
import { isReconciled } from "../../state/holdings.ts";
import { PartitionSet } from "../../partitions/partition-set.ts";

/**
 * Moves a member one step towards its target assignment (KIP-848). The member first revokes partitions and confirms that, then acquires
 * those that no other member holds any more. Its epoch advances to the group's once it has revoked everything that it must.
 * @param held the partitions that the member reports as owned, null if it reports nothing
 * @returns the member itself when there is no step to take
 */
export function reconcile(group: Group, member: pb.GroupMemberRecord, held: PartitionSet | null): pb.GroupMemberRecord {
  const { consumer } = member;
  // The group's stored record and the member's call their epochs `generation`, as classic groups do.
  const { generation } = group.record;
  if (!consumer || (member.generation === generation && isReconciled(consumer))) return member;
  assert(member.generation <= generation, `a member is in epoch ${member.generation}, and its group only in ${generation}`);
  const stillHolds = (partitions: PartitionSet): boolean => partitions.size > 0 && (held === null || held.intersects(partitions));
  // The member has not yet confirmed the revocation that it was asked for.
  if (stillHolds(PartitionSet.of(consumer.revoking))) return member;
  const target = PartitionSet.of(consumer.target);
  const assigned = PartitionSet.of(consumer.assigned);
  const kept = assigned.filter((topic, partition) => target.has(topic, partition));
  const revoking = assigned.filter((topic, partition) => !target.has(topic, partition));
  if (stillHolds(revoking)) return { ...member, consumer: { ...consumer, assigned: kept.toTopics(), revoking: revoking.toTopics() } };
  // The member gets those partitions of its target that no other member holds.
  if (kept.size < target.size) {
    // `holderCount` includes this member. A partition is free if nobody holds it, or only this member.
    const mine = PartitionSet.of(consumer.revoking).addAll(assigned);
    assert(mine.size === assigned.size + PartitionSet.of(consumer.revoking).size, "a member revokes a partition that is assigned to it");
    for (const [topic, partition] of target)
      if (group.holdings.holderCount(topic, partition) === (mine.has(topic, partition) ? 1 : 0)) kept.add(topic, partition);
  }
  if (member.generation === generation && consumer.revoking.length === 0 && kept.equals(assigned)) return member;
  const previousEpoch = member.generation === generation ? consumer.previousEpoch : member.generation;
  return { ...member, generation, consumer: { ...consumer, previousEpoch, assigned: kept.toTopics(), revoking: [] } };
}
