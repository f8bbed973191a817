import { ProtocolError, uuidFromBytes, uuidToText, withoutOnlyForMark } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import type { TopicPartition } from "../../records.ts";
import { requireSuccess } from "../results.ts";
import { resolvedTopic, topicNames, withTopics } from "../topics/resolve.ts";
import type { GroupOffset, OffsetToCommit } from "./api.ts";
import { Reset } from "./reset-rules.ts";

/**
 * Returns the committed offsets of the given partitions, or all of the group's if the list is empty. Partitions without an offset are left
 * out.
 */
export async function fetchGroupOffsets(
  cluster: Cluster,
  group: string,
  partitions: readonly TopicPartition[],
  limits: CallLimits,
): Promise<GroupOffset[]> {
  const stored = await fetchStoredOffsets(cluster, group, partitions, limits);
  return stored.map((each) => ({ ...each, metadata: withoutOnlyForMark(each.metadata) }));
}

/** As {@link fetchGroupOffsets}, but the metadata includes the mark that our consumers add. */
export function fetchStoredOffsets(
  cluster: Cluster,
  group: string,
  partitions: readonly TopicPartition[],
  limits: CallLimits,
): Promise<GroupOffset[]> {
  return withTopics(cluster, `read the offsets of group "${group}" for`, partitions, limits, async (topics) => {
    const requested = partitions.map(({ topic, partition }) => ({ topicId: resolvedTopic(topics, topic).idBytes, partition }));
    const { offsets } = await cluster.call("fetchOffsets", { case: "fetchOffsets", value: { group, partitions: requested } }, limits);
    const names = await topicNames(
      cluster,
      offsets.map(({ topicId }) => uuidFromBytes(topicId)),
      limits,
    );
    return offsets
      .filter(({ offset }) => offset >= 0)
      .map(({ topicId, partition, offset, leaderEpoch, metadata, commitTimeMs }) => {
        const id = uuidFromBytes(topicId);
        return { topic: names.get(id) ?? uuidToText(id), partition, offset, leaderEpoch, metadata, commitTimeMs };
      });
  });
}

export function commitGroupOffsets(
  cluster: Cluster,
  group: string,
  offsets: readonly OffsetToCommit[],
  options: { readonly force: boolean },
  limits: CallLimits,
): Promise<void> {
  // The start of an error message, after "Cannot". The partitions that failed follow it.
  const action = `commit for group "${group}":`;
  return withTopics(cluster, action, offsets, limits, async (topics) => {
    const stored = await fetchStoredOffsets(cluster, group, [], limits).catch((error: unknown) => {
      // The commit reports what is wrong with the group.
      if (error instanceof ProtocolError && !error.retriable) return [];
      throw error;
    });
    const reset = new Reset(group, stored, offsets, options);
    reset.check(offsets);
    const value = {
      group,
      member: undefined,
      transaction: undefined,
      reset: {},
      // With 0, offsets.retention.minutes applies.
      retentionMs: 0,
      offsets: offsets.map(({ topic, partition, offset, leaderEpoch = -1, metadata = reset.metadataOf({ topic, partition }) }) => ({
        topicId: resolvedTopic(topics, topic).idBytes,
        partition,
        offset,
        leaderEpoch,
        metadata,
      })),
    };
    const answer = await cluster.call("commitOffsets", { case: "commitOffsets", value }, limits);
    const names = new Map([...topics.values()].map(({ id, name }) => [id, name]));
    requireSuccess(action, answer.offsets, ({ topicId, partition }) => `${names.get(uuidFromBytes(topicId)) ?? "?"}-${partition}`);
  });
}

export function deleteGroupOffsets(
  cluster: Cluster,
  group: string,
  partitions: readonly TopicPartition[],
  limits: CallLimits,
): Promise<void> {
  const action = `delete offsets of group "${group}":`;
  return withTopics(cluster, action, partitions, limits, async (topics) => {
    const value = {
      group,
      partitions: partitions.map(({ topic, partition }) => ({ topicId: resolvedTopic(topics, topic).idBytes, partition })),
    };
    const answer = await cluster.call("deleteOffsets", { case: "deleteOffsets", value }, limits);
    const names = new Map([...topics.values()].map(({ id, name }) => [id, name]));
    requireSuccess(action, answer.offsets, ({ topicId, partition }) => `${names.get(uuidFromBytes(topicId)) ?? "?"}-${partition}`);
  });
}
