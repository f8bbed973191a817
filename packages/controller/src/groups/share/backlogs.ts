import type { Topic } from "@ottla/metadata";
import { decodeShareBlock, type pb, ProtocolError, uuidFromBytes, uuidToBytes } from "@ottla/protocol";
import { groupConfig } from "@ottla/settings";
import type { Context } from "../../commands/context.ts";
import type { PartitionProgress } from "../../state/share-progress.ts";
import { progressFromStart, progressIn } from "./subscriptions.ts";

/** Lists the topics for which {@link readShareBacklogs} may find a group. */
export function listShareTopics({ entry }: Context): pb.ListShareTopicsReply {
  const { shareProgress, shareSubscriptions, topics } = entry.state;
  const ids = shareProgress.topicIds();
  for (const name of shareSubscriptions.topics()) {
    const topic = topics.byName(name);
    if (topic !== undefined) ids.add(topic.id);
  }
  return { topicIds: Array.from(ids, (id) => uuidToBytes(id)) };
}

/**
 * Tells where the unfinished records of each share group of a topic begin, also of groups without members, and of those that have
 * subscribed and not fetched yet. Brokers ask before the default retention deletes records, and before partitions are added.
 * @throws ProtocolError UNKNOWN_TOPIC_ID
 */
export function readShareBacklogs(context: Context, command: pb.ReadShareBacklogsCommand): pb.ReadShareBacklogsReply {
  const { shareProgress, shareSubscriptions, topics } = context.entry.state;
  const topic = topics.get(uuidFromBytes(command.topicId));
  if (topic === undefined) throw new ProtocolError("UNKNOWN_TOPIC_ID", `There is no topic with the id ${uuidFromBytes(command.topicId)}`);
  const partitions = command.partition === undefined ? [...topic.partitions.keys()] : [command.partition];
  // A group that last ran below metadata.version 9 has progress, but no stored subscription.
  const groups = new Set(shareSubscriptions.groupsOf(topic.name));
  for (const partition of partitions) for (const group of shareProgress.groupsIn(topic.id, partition)) groups.add(group);
  return { backlogs: [...groups].flatMap((group) => backlogsOf(context, command, group, topic, partitions)) };
}

function backlogsOf(
  { entry: { state }, config, shareMembers }: Context,
  { topicId, orderedOnly, overdueUntilMs }: pb.ReadShareBacklogsCommand,
  group: string,
  topic: Topic,
  partitions: readonly number[],
): pb.ShareBacklog[] {
  const { shareOrder, shareAutoOffsetReset } = groupConfig(config, state.groupConfigs.of(group));
  if (orderedOnly && shareOrder !== "key") return [];
  // With `latest` the group will skip all that a partition has at its first fetch. With `by_duration` the start is not known until then.
  const mayReadFromStart = state.shareSubscriptions.of(group).has(topic.name) && shareAutoOffsetReset !== "latest";
  // A new controller does not know the topics of the members that have yet to send it a heartbeat.
  const expectsMembers = shareMembers.expectsAnyIn(group);
  const hasMembers = expectsMembers || shareMembers.countOf(group) > 0;
  const hasSubscribers = expectsMembers || shareMembers.of(group).some(({ topics }) => topics.includes(topic.name));
  return partitions.flatMap((partition) => {
    const known = progressIn(state, { group, topicId, partition });
    const hasBegun = (known?.record?.end ?? -1) >= 0;
    const progress = hasBegun ? known : mayReadFromStart ? progressFromStart({ group, topicId, partition }) : undefined;
    if (!progress?.record) return [];
    const { record, blocks } = progress;
    return {
      progress: record,
      startOffset: firstUnfinished(record.end, blocks, Infinity),
      firstOverdueOffset: firstUnfinished(record.end, blocks, overdueUntilMs),
      hasMembers,
      hasSubscribers,
    };
  });
}

/** The first unfinished offset, without the delayed jobs that are due after `dueUntilMs`. */
function firstUnfinished(end: number, blocks: PartitionProgress["blocks"], dueUntilMs: number): number {
  let first = end;
  for (const block of blocks.values()) {
    const run = decodeShareBlock(block).find(({ notBeforeMs }) => notBeforeMs <= Math.max(0, dueUntilMs));
    if (run !== undefined) first = Math.min(first, run.offset);
  }
  return first;
}
