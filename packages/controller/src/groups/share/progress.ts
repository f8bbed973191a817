import { needsLevel16Forms, type pb, ProtocolError, RECLAIMING_MEMBER_PREFIX, shareMembersAtLevel16, uuidFromBytes } from "@ottla/protocol";
import { metadataVersionOf } from "../../cluster/metadata-version.ts";
import type { Context } from "../../commands/context.ts";
import { outcomeOf } from "../../commands/outcome.ts";
import { findPartition } from "../../topics/find-topic.ts";
import { progressIn } from "./subscriptions.ts";

/** A reply lists at most this many members, because a broker that takes over many partitions gets one reply for each. */
const MAX_LISTED_MEMBERS = 200;

/** Identifies a share group's progress in one partition, with the leader epoch of the requesting broker. */
type ProgressKey = Pick<pb.ShareProgressRecord, "group" | "topicId" | "partition" | "leaderEpoch">;

/**
 * Returns the progress of a share group (which records it has finished) to the leader of a partition. The read is ordered with the writes
 * to the controllers' log, so it includes every write that was confirmed to an earlier leader.
 * @throws ProtocolError FENCED_LEADER_EPOCH, GROUP_ID_NOT_FOUND
 */
export function readShareProgress(context: Context, command: pb.ReadShareProgressCommand): pb.ReadShareProgressReply {
  requireLeader(context, command);
  const { state } = context.entry;
  // The group has finished the records below `record.end`, except those that `blocks` list. A block covers 1024 offsets.
  const { record, blocks } = progressIn(state, command) ?? {};
  const configs = Array.from(state.groupConfigs.of(command.group), ([name, value]) => ({ name, value }));
  const isLeaderNew = record !== undefined && record !== null && record.write > 0 && record.leaderEpoch !== command.leaderEpoch;
  const reclaiming = isLeaderNew ? reclaimingMembersOf(context, command) : undefined;
  const reply = { progress: record ?? undefined, blocks: [...(blocks?.values() ?? [])], configs, reclaiming, reclaimingMembers: [] };
  if (reclaiming === undefined || !needsLevel16Forms(metadataVersionOf(state))) return reply;
  return { ...reply, reclaiming: undefined, reclaimingMembers: shareMembersAtLevel16(reclaiming) };
}

/** The members that a new leader waits for. Members that are not listed make it wait until its time limit. */
function reclaimingMembersOf({ entry, shareMembers }: Context, { group, topicId }: ProgressKey): pb.ShareMemberList | undefined {
  const topic = entry.state.topics.get(uuidFromBytes(topicId))?.name ?? "";
  const subscribers = shareMembers.of(group).flatMap(({ memberId, topics }) => (topics.includes(topic) ? memberId : []));
  const expected = shareMembers.expectedIn(group);
  const ids = [...subscribers, ...expected.ids].filter((id) => id.startsWith(RECLAIMING_MEMBER_PREFIX));
  if (expected.hasUnlisted || ids.length > MAX_LISTED_MEMBERS) return { ids: [], hasUnlisted: true };
  return ids.length === 0 ? undefined : { ids, hasUnlisted: false };
}

/** Stores the progress of share groups, as reported by the partition leaders. */
export function writeShareProgress(context: Context, { changes }: pb.WriteShareProgressCommand): pb.WriteShareProgressReply {
  return { outcomes: changes.map((change) => outcomeOf(() => writeChange(context, change))) };
}

function writeChange(context: Context, { progress, blocks }: pb.ShareProgressChange): void {
  if (!progress) throw new ProtocolError("INVALID_REQUEST", "A change of a share group's progress must include the progress record");
  const { entry } = context;
  requireLeader(context, progress);
  const before = entry.state.shareProgress.get(progress)?.record;
  // `write` is the sequence number of the leader's writes. The first write after a group was created or reset has the number 1.
  // A higher number at that point belongs to a deleted group of the same name.
  const isForDeletedGroup = (before?.write ?? 0) === 0 && progress.write > 1;
  // `reset` rises each time that an administrator changes the offsets.
  if (progress.reset !== (before?.reset ?? 0) || isForDeletedGroup)
    throw new ProtocolError(
      "FENCED_STATE_EPOCH",
      `The offsets of share group "${progress.group}" were changed by an administrator: the leader must read them again`,
    );
  // Ignore a write that has timed out at the broker and arrives after newer ones.
  if (before && before.leaderEpoch === progress.leaderEpoch && before.write >= progress.write) return;
  entry.write({ case: "shareProgress", value: progress });
  const { group, topicId, partition } = progress;
  for (const block of blocks) entry.write({ case: "shareBlock", value: { ...block, group, topicId, partition } });
}

/** Fences brokers that no longer lead the partition, so that a former leader cannot overwrite its successor's progress.
 * @throws ProtocolError FENCED_LEADER_EPOCH, GROUP_ID_NOT_FOUND, UNKNOWN_TOPIC_ID */
function requireLeader({ entry, nodeId }: Context, { group, topicId, partition, leaderEpoch }: ProgressKey): void {
  const { leader, leaderEpoch: present } = findPartition(entry.state, topicId, partition);
  if (leader !== nodeId || present !== leaderEpoch)
    throw new ProtocolError(
      "FENCED_LEADER_EPOCH",
      `Node ${nodeId} does not lead partition ${partition} of topic ${uuidFromBytes(topicId)} in epoch ${leaderEpoch}: node ${leader} leads it in epoch ${present}`,
    );
  if (!entry.state.groups.get(group))
    throw new ProtocolError("GROUP_ID_NOT_FOUND", `There is no share group "${group}": it was deleted, or nobody has joined it yet`);
}
