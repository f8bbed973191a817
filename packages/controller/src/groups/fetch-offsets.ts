import { pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import type { Group } from "../state/groups.ts";
import { checkGroupId } from "./group-id.ts";
import { unknownMember } from "./members.ts";
import { isCopied } from "./copied-offsets.ts";
import { partitionsOfLag } from "./lag-partitions.ts";

/**
 * Answers with the group's offsets of the partitions named, or with all of them when none is named. An offset of -1 says that nothing is
 * committed. With `forLag`, such an offset has the time from which records count toward the lag, where others have that of their commit.
 * @throws ProtocolError INVALID_GROUP_ID; UNKNOWN_MEMBER_ID, STALE_MEMBER_EPOCH for a consumer whose partitions may have been reassigned
 */
export function fetchOffsets(context: Context, call: pb.FetchOffsetsCall): pb.FetchOffsetsAnswer {
  const { entry, allowEmptyGroup, member } = context;
  checkGroupId(call.group, allowEmptyGroup);
  if (member) checkMemberEpoch(entry.state.groups.get(call.group), member);
  const { offsets, pendingOffsets } = entry.state;
  // An offset is pending if a transaction that is still open has committed one for the same group and partition.
  const isPending = (topicId: Uint8Array, partition: number): boolean => {
    if (pendingOffsets.isEmpty) return false;
    const [first] = pendingOffsets.ofPartition(call.group, uuidFromBytes(topicId), partition);
    return first !== undefined;
  };
  const fetched = (record: pb.OffsetRecord): pb.FetchedOffset => {
    const { topicId, partition, offset, leaderEpoch, metadata, commitTimeMs } = record;
    return {
      topicId,
      partition,
      offset,
      leaderEpoch,
      metadata,
      commitTimeMs,
      pending: isPending(topicId, partition),
      copied: isCopied(record),
    };
  };
  const offsetOf = ({ topicId, partition }: pb.TopicPartition, beganMs: number): pb.FetchedOffset => {
    const found = offsets.get(call.group, uuidFromBytes(topicId), partition);
    if (found) return fetched(found);
    const pending = isPending(topicId, partition);
    return { topicId, partition, offset: -1, leaderEpoch: -1, metadata: "", commitTimeMs: beganMs, pending, copied: false };
  };
  if (call.partitions.length > 0) return { offsets: call.partitions.map((each) => offsetOf(each, -1)) };
  if (call.forLag) return { offsets: partitionsOfLag(context, call.group).map((each) => offsetOf(each, each.beganMs)) };
  return { offsets: Array.from(offsets.ofGroup(call.group) ?? [], fetched) };
}

function checkMemberEpoch(group: Group | undefined, { memberId, generation }: pb.GroupMember): void {
  if (group?.record.type !== pb.GroupType.CONSUMER) return;
  const { group: id } = group.record;
  const member = group.members.get(memberId);
  if (!member) throw unknownMember(id, memberId);
  if (member.generation !== generation)
    throw new ProtocolError(
      // Only members of the classic protocol have `protocols`.
      member.protocols.length === 0 ? "STALE_MEMBER_EPOCH" : "ILLEGAL_GENERATION",
      `Member "${memberId}" of group "${id}" is in epoch ${member.generation}, not ${generation}: retry with the epoch from the last heartbeat`,
    );
}
