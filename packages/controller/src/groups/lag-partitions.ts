import { pb, type Uuid, uuidFromBytes } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import type { Group } from "../state/groups.ts";
import { sentBackTopicsOf, topicsReadBy } from "./consumer/subscriptions.ts";
import { unusedOffsets } from "./offset-retention.ts";

/** The members of these groups only elect one process of a schedule or an outbox. They read nothing. */
const ELECTION_GROUP = /^ottla-(?:schedule|outbox)-/;

interface LagPartition extends pb.TopicPartition {
  /** When the group began to read the topic; -1 if that is unknown. Without a commit, only the records from then on are a lag. */
  readonly beganMs: number;
}

/** The partitions that count toward a group's lag. They include some without a commit, and leave out topics that it no longer reads. */
export function partitionsOfLag(context: Context, id: string): LagPartition[] {
  const { state } = context.entry;
  const group = state.groups.get(id);
  const committed = [...(state.offsets.ofGroup(id) ?? [])];
  if (!readsWholeTopics(id, group?.record.protocolType ?? "", committed)) {
    // A consumer with `assign` renews the offsets of the topics that it reads, even if they are quiet. So it has stopped reading a topic
    // whose offsets were already past their retention time at the group's last commit.
    const lastReadMs = committed.reduce((last, each) => (each.leaderEpoch < 0 ? last : Math.max(last, each.commitTimeMs)), 0);
    const unused = unusedOffsets({ entry: { state, decidedAtMs: lastReadMs }, config: context.config }, id);
    const givenUp = new Set(unused.map(({ topicId }) => uuidFromBytes(topicId)));
    return committed.flatMap(({ topicId, partition }) => (givenUp.has(uuidFromBytes(topicId)) ? [] : { topicId, partition, beganMs: -1 }));
  }
  const commits = Map.groupBy(committed, ({ topicId }) => uuidFromBytes(topicId));
  const topics = new Set<Uuid>(commits.keys());
  if (group !== undefined && group.members.size > 0) {
    // The offsets of a topic that the members have given up stay, and would be a lag that grows for ever.
    for (const { topicId } of unusedOffsets(context, id)) topics.delete(uuidFromBytes(topicId));
    for (const topic of topicsReadBy(state, group) ?? []) topics.add(topic);
  }
  const sentBack = sentBackTopicsOf(state, id, topics);
  const isOnlyTopic = topics.union(commits).difference(sentBack).size === 1;
  return [...topics.union(sentBack)].flatMap((topicId) => {
    const topic = state.topics.get(topicId);
    // Dead letters that were sent back are read from the beginning, whatever the consumer's `offsetReset` is.
    const beganMs = sentBack.has(topicId) ? 0 : knownReadingSinceMs(group, commits.get(topicId) ?? [], isOnlyTopic);
    return topic?.partitions.map((_, partition) => ({ topicId: topic.idBytes, partition, beganMs })) ?? [];
  });
}

/**
 * Members subscribe to whole topics. A consumer that assigns partitions itself never joins, and may have chosen only some. Such a consumer
 * shows in its commits, which have the leader epoch of a record that it has read. The offsets that an administrator sets have none.
 */
function readsWholeTopics(group: string, protocolType: string, commits: readonly pb.OffsetRecord[]): boolean {
  if (protocolType === "") return commits.every(({ leaderEpoch }) => leaderEpoch < 0);
  return protocolType === "consumer" && !ELECTION_GROUP.test(group);
}

/**
 * The earliest time at which the group is known to have read a topic, or -1. A time that is too late only leaves out a lag that Kafka does
 * not show either, whereas one that is too early raises a false alarm.
 *
 * A group's history has the times of its rebalances, but not their topics. A group with several topics may have added this one at any
 * rebalance up to its oldest commit there, so the last of those counts.
 */
function knownReadingSinceMs(group: Group | undefined, commits: readonly pb.OffsetRecord[], isOnlyTopic: boolean): number {
  const oldestCommitMs = commits.reduce((oldest, { commitTimeMs }) => Math.min(oldest, commitTimeMs), Infinity);
  const rebalances = [...(group?.history.after(0) ?? [])].filter(
    ({ kind, timeMs }) => kind === pb.GroupEvent_Kind.REBALANCED && timeMs <= oldestCommitMs,
  );
  return rebalances.at(isOnlyTopic ? 0 : -1)?.timeMs ?? (commits.length > 0 ? oldestCommitMs : -1);
}
