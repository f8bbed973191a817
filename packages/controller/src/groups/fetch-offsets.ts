import { pb, ProtocolError, readsWholeTopics, uuidFromBytes } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import type { Group } from "../state/groups.ts";
import { checkGroupId } from "./group-id.ts";
import { unknownMember } from "./members.ts";
import { isCopied } from "./copied-offsets.ts";
import { topicsReadBy } from "./consumer/subscriptions.ts";
import { unusedOffsets } from "./offset-retention.ts";

/**
 * Answers with the group's offsets of the partitions named, or with all of them when none is named. An offset of -1 says that nothing is
 * committed.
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
  if (call.partitions.length === 0 && !call.forLag) return { offsets: Array.from(offsets.ofGroup(call.group) ?? [], fetched) };
  const partitions = call.partitions.length === 0 ? partitionsOfLag(context, call.group) : call.partitions;
  return {
    offsets: partitions.map(({ topicId, partition }) => {
      const found = offsets.get(call.group, uuidFromBytes(topicId), partition);
      return found ? fetched(found) : noOffset(topicId, partition, isPending(topicId, partition));
    }),
  };
}

/** The partitions that count toward a group's lag. They include some without a commit, and leave out topics that it no longer reads. */
function partitionsOfLag(context: Context, id: string): pb.TopicPartition[] {
  const { state } = context.entry;
  const group = state.groups.get(id);
  const committed = [...(state.offsets.ofGroup(id) ?? [])];
  if (!readsWholeTopics({ group: id, protocolType: group?.record.protocolType ?? "" }, committed)) {
    // A consumer with `assign` renews the offsets of the topics that it reads, even if they are quiet. So it has stopped reading a topic
    // whose offsets were already past their retention time at the group's last commit.
    const lastReadMs = committed.reduce((last, each) => (each.leaderEpoch < 0 ? last : Math.max(last, each.commitTimeMs)), 0);
    const unused = unusedOffsets({ entry: { state, decidedAtMs: lastReadMs }, config: context.config }, id);
    const givenUp = new Set(unused.map(({ topicId }) => uuidFromBytes(topicId)));
    return committed.filter(({ topicId }) => !givenUp.has(uuidFromBytes(topicId)));
  }
  const topics = new Set(committed.map(({ topicId }) => uuidFromBytes(topicId)));
  if (group !== undefined && group.members.size > 0) {
    // The offsets of a topic that the members have given up stay, and would be a lag that grows for ever.
    for (const { topicId } of unusedOffsets(context, id)) topics.delete(uuidFromBytes(topicId));
    for (const topic of topicsReadBy(state, group) ?? []) topics.add(topic);
  }
  return [...topics].flatMap((topicId) => {
    const topic = state.topics.get(topicId);
    return topic?.partitions.map((_, partition) => ({ topicId: topic.idBytes, partition })) ?? [];
  });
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
