import { requireTopicDeletion, type Topic } from "@ottla/metadata";
import { mirrorSettings, originalTopicOf, type pb, uuidFromBytes } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import { failedOutcome, successOutcome } from "../commands/outcome.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import { findTopic, findTopicById } from "./find-topic.ts";
import { forgetMarkersOf } from "../transactions/confirm-markers.ts";

/**
 * Deletes topics by name or by id. A `deletedTopic` record lists their replicas until the brokers confirm that the logs are deleted.
 * Records are written to the pending entry.
 */
export function deleteTopics(context: Context, call: pb.DeleteTopicsCall): pb.DeleteTopicsAnswer {
  const { state } = context.entry;
  const byName = call.names.map((name) => deleteTopic(context, { name, topicId: new Uint8Array(0) }, () => findTopic(state, name)));
  const byId = call.topicIds.map((topicId) => deleteTopic(context, { name: "", topicId }, () => findTopicById(state, topicId)));
  const topics = [...byName, ...byId];
  // Otherwise a group would get these copies as records of a new topic with the same name. Their dead letters stay.
  const deleted = new Set(topics.flatMap(({ name, errorCode }) => (errorCode === 0 ? name : [])));
  const sentBack = deleted.size === 0 ? [] : [...state.topics.all()].filter(({ name }) => deleted.has(originalTopicOf(name) ?? ""));
  for (const topic of sentBack) deleteTopic(context, { name: topic.name, topicId: topic.idBytes }, () => topic);
  return { topics };
}

/**
 * Records that a broker has removed the logs of deleted topics. A deleted topic is forgotten once every data directory that held it has
 * confirmed.
 */
export function confirmDeletion({ entry, nodeId }: Context, command: pb.ConfirmDeletionCommand): pb.ConfirmDeletionReply {
  const broker = entry.state.brokers.get(nodeId);
  for (const topicId of command.topicIds) {
    const deleted = entry.state.deletedTopics.get(uuidFromBytes(topicId));
    if (!deleted || !broker) continue;
    const directoryId = uuidFromBytes(broker.directoryId);
    forgetReplicas(entry, deleted, (home) => home.nodeId === nodeId && uuidFromBytes(home.directoryId) === directoryId);
  }
  return {};
}

/** Forgets replicas of a deleted topic whose logs are gone. If no others are left, the topic itself is forgotten. A home is a broker's data
 * directory that holds logs of the topic. */
export function forgetReplicas(
  entry: PendingEntry,
  { topicId, homes }: pb.DeletedTopicRecord,
  isGone: (home: pb.ReplicaHome) => boolean,
): void {
  const left = homes.filter((home) => !isGone(home));
  if (left.length === homes.length) return;
  if (left.length === 0) entry.write({ case: "forgetDeletedTopic", value: { topicId } });
  else entry.write({ case: "deletedTopic", value: { topicId, homes: left } });
}

function deleteTopic(context: Context, requested: { name: string; topicId: Uint8Array }, find: () => Topic): pb.TopicOutcome {
  const { entry } = context;
  try {
    requireTopicDeletion(context.config);
    const topic = find();
    const nodes = new Set(topic.partitions.flatMap(({ replicas }) => replicas));
    // A mirror's id may be used again, and a broker that was down during a reassignment still has its log.
    if (Number(topic.configs.get(mirrorSettings.firstEpoch)) >= 0) for (const { nodeId } of entry.state.brokers.values()) nodes.add(nodeId);
    const homes = [...nodes].flatMap((nodeId) => {
      const broker = entry.state.brokers.get(nodeId);
      return broker ? [{ nodeId, directoryId: broker.directoryId }] : [];
    });
    const { idBytes: topicId, name } = topic;
    entry.write({ case: "removeTopic", value: { topicId } });
    // Transactions no longer wait for this topic's partitions to confirm their end markers.
    forgetMarkersOf(context, topic.id);
    if (homes.length > 0) entry.write({ case: "deletedTopic", value: { topicId, homes } });
    return { name, topicId, ...successOutcome };
  } catch (error) {
    return { ...requested, ...failedOutcome(error) };
  }
}
