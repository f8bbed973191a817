import type { Topic } from "@ottla/metadata";
import { type pb, shareProgressOriginFields, type Uuid, uuidFromBytes } from "@ottla/protocol";
import { checkTopicName } from "@ottla/settings";
import type { Context } from "../../commands/context.ts";
import { outcomeOf } from "../../commands/outcome.ts";
import type { PartitionProgress } from "../../state/share-progress.ts";
import type { State } from "../../state/state.ts";

// share.auto.offset.reset says which of the records that existed before a group it skips. A partition that is created after the group has
// subscribed has no such records, so the group starts at its beginning, however much later a member first fetches from it (KAFKA-20742).
// That start is derived and not stored, so that creating a partition costs the same with any number of groups.

/** Limit on the stored subscriptions of one group to topics that do not exist. */
export const MAX_MISSING_TOPICS = 1_000;

type GroupPartition = Pick<pb.ShareProgressRecord, "group" | "topicId" | "partition">;

/** Stores the group's subscriptions to those of the topics that are new to it. */
export function storeSubscriptions({ entry }: Context, group: string, names: readonly string[]): void {
  const { state } = entry;
  const stored = state.shareSubscriptions.of(group);
  if (names.every((name) => stored.has(name))) return;
  const wanted = new Set(names);
  const added = [...wanted].filter((name) => !stored.has(name));
  const isMissing = (name: string): boolean => state.topics.byName(name) === undefined;
  const missing = [...stored.keys()].filter(isMissing);
  const addedMissing = added.filter((name) => isMissing(name) && outcomeOf(() => checkTopicName(name)).errorCode === 0);
  // Subscriptions make way only for those of existing topics: members with different lists would otherwise displace each other's with every
  // heartbeat.
  const existing = added.flatMap((name) => state.topics.byName(name) ?? []);
  const surplus = existing.length === 0 ? 0 : Math.max(0, missing.length - MAX_MISSING_TOPICS);
  for (const topic of missing.filter((name) => !wanted.has(name)).slice(0, surplus))
    entry.write({ case: "removeShareSubscription", value: { group, topic } });
  for (const topic of existing) {
    const partitions = partitionsAtStart(state, group, topic);
    entry.write({ case: "shareSubscription", value: { group, topic: topic.name, topicId: topic.idBytes, partitions } });
  }
  for (const topic of addedMissing.slice(0, Math.max(0, MAX_MISSING_TOPICS - missing.length)))
    entry.write({ case: "shareSubscription", value: { group, topic, topicId: new Uint8Array(0), partitions: 0 } });
}

/**
 * How many partitions the topic had when the group began to read it. A group that began below metadata.version 9 has fetched from each of
 * them.
 */
function partitionsAtStart({ shareProgress }: State, group: string, { idBytes: topicId, partitions }: Topic): number {
  const lastFetched = partitions.findLastIndex((_, partition) => shareProgress.get({ group, topicId, partition })?.record?.write);
  return lastFetched < 0 ? partitions.length : lastFetched + 1;
}

/**
 * Call this when an administrator has set or deleted offsets of a group in a topic. A group that has offsets there counts as subscribed.
 */
export function updateSubscriptionAfterReset(context: Context, group: string, id: Uuid): void {
  const { entry } = context;
  const topic = entry.state.topics.get(id);
  if (topic === undefined) return;
  const { name, idBytes: topicId, partitions } = topic;
  if (partitions.some((_, partition) => (progressIn(entry.state, { group, topicId, partition })?.record?.end ?? -1) >= 0))
    storeSubscriptions(context, group, [name]);
  else if (entry.state.shareSubscriptions.of(group).has(name))
    entry.write({ case: "removeShareSubscription", value: { group, topic: name } });
}

/** The progress of a group in a partition; undefined if share.auto.offset.reset has yet to decide where it starts. */
export function progressIn(state: State, { group, topicId, partition }: GroupPartition): PartitionProgress | undefined {
  const stored = state.shareProgress.get({ group, topicId, partition });
  if (stored !== undefined) return stored;
  const topic = state.topics.get(uuidFromBytes(topicId));
  if (topic === undefined || partition < firstLaterPartition(state, group, topic) || partition >= topic.partitions.length) return undefined;
  return progressFromStart({ group, topicId, partition });
}

/** The progress of a group that will read a partition from its beginning. */
export function progressFromStart({ group, topicId, partition }: GroupPartition): PartitionProgress {
  return { record: { group, topicId, partition, end: 0, reset: 0, ...shareProgressOriginFields("reset", -1) }, blocks: new Map() };
}

/** {@link progressIn} for all partitions in which the group has any. */
export function allProgress(state: State, group: string): PartitionProgress[] {
  const all = [...(state.shareProgress.ofGroup(group) ?? [])];
  for (const name of state.shareSubscriptions.of(group).keys()) {
    const topic = state.topics.byName(name);
    if (topic === undefined) continue;
    for (let partition = firstLaterPartition(state, group, topic); partition < topic.partitions.length; partition++) {
      const key = { group, topicId: topic.idBytes, partition };
      const derived = state.shareProgress.get(key) === undefined && progressIn(state, key);
      if (derived) all.push(derived);
    }
  }
  return all;
}

/** The first partition of a topic that was created after the group subscribed; Infinity if the group has not subscribed. */
function firstLaterPartition({ shareSubscriptions }: State, group: string, topic: Topic): number {
  const subscription = shareSubscriptions.of(group).get(topic.name);
  if (subscription === undefined) return Infinity;
  return subscription.partitions > 0 && uuidFromBytes(subscription.topicId) === topic.id ? subscription.partitions : 0;
}
