import { pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import type { Group } from "../state/groups.ts";
import { checkGroupId } from "./group-id.ts";
import { unknownMember } from "./members.ts";
import { isCopied } from "./copied-offsets.ts";

/**
 * Answers with the group's offsets of the partitions named, or with all of them when none is named. An offset of -1 says that nothing is
 * committed.
 * @throws ProtocolError INVALID_GROUP_ID; UNKNOWN_MEMBER_ID, STALE_MEMBER_EPOCH for a consumer whose partitions may have been reassigned
 */
export function fetchOffsets({ entry, allowEmptyGroup, member }: Context, call: pb.FetchOffsetsCall): pb.FetchOffsetsAnswer {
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
  if (call.partitions.length === 0) return { offsets: [...(offsets.ofGroup(call.group) ?? [])].map(fetched), knowsRenewals: true };
  return {
    offsets: call.partitions.map(({ topicId, partition }) => {
      const found = offsets.get(call.group, uuidFromBytes(topicId), partition);
      return found ? fetched(found) : noOffset(topicId, partition, isPending(topicId, partition));
    }),
    knowsRenewals: true,
  };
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

function noOffset(topicId: Uint8Array, partition: number, pending: boolean): pb.FetchedOffset {
  return { topicId, partition, offset: -1, leaderEpoch: -1, metadata: "", commitTimeMs: -1, pending, copied: false };
}
