import { pb } from "@ottla/protocol";
import { appendOffset, emptyBlock, offsetAt } from "../state/offset-blocks.ts";

/** The offset at which a partition's log ends in the restore point. */
export type EndOf = (partition: { readonly topicId: Uint8Array; readonly partition: number }) => number;

/** The group without its members. */
export function restoredGroup(group: pb.GroupRecord, nowMs: number): pb.GroupRecord {
  const protocol = group.type === pb.GroupType.CLASSIC ? "" : group.protocol;
  return { ...group, phase: pb.GroupRecord_Phase.EMPTY, protocol, leader: "", shareMembers: undefined, changedMs: nowMs };
}

/** The offset's retention begins again, or the offsets of an old restore point would expire before their consumers return. */
export function restoredOffset(committed: pb.OffsetRecord, endOf: EndOf, nowMs: number): pb.OffsetRecord {
  const end = endOf(committed);
  return { ...committed, commitTimeMs: nowMs, ...(committed.offset > end && { offset: end, leaderEpoch: -1 }) };
}

export function restoredOffsets(block: pb.GroupOffsetsRecord, endOf: EndOf, nowMs: number): pb.GroupOffsetsRecord {
  const restored = emptyBlock(block);
  for (const at of block.partitions.keys()) appendOffset(restored, restoredOffset(offsetAt(block, at), endOf, nowMs));
  return restored;
}
