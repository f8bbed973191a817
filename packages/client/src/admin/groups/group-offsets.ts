import { DATABASE_MARK, databaseOffsetsAdvice, ProtocolError, uuidFromBytes, uuidToText } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { withoutOnlyForMark } from "../../consumer/only-for-mark.ts";
import type { TopicPartition } from "../../records.ts";
import { requireSuccess } from "../results.ts";
import { resolvedTopic, topicNames, withTopics } from "../topics/resolve.ts";
import type { GroupOffset, OffsetToCommit } from "./api.ts";

/** Tells a group whose offsets are in a database that an offset comes from a reset, and not from a consumer such as kafkajs. */
export const DATABASE_RESET_MARK = `${DATABASE_MARK}-reset`;

/**
 * Returns the committed offsets of the given partitions, or all of the group's if the list is empty. Partitions without an offset are left
 * out.
 */
export function fetchGroupOffsets(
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
        return {
          topic: names.get(id) ?? uuidToText(id),
          partition,
          offset,
          leaderEpoch,
          metadata: withoutOnlyForMark(metadata),
          commitTimeMs,
        };
      });
  });
}

/** @returns what to tell somebody who changes these committed offsets; null if no database has them */
export function findDatabaseAdvice(group: string, committed: readonly GroupOffset[]): string | null {
  const topics = new Set(committed.filter(({ metadata }) => metadata.startsWith(DATABASE_MARK)).map(({ topic }) => topic));
  return topics.size === 0 ? null : databaseOffsetsAdvice(group, [...topics]);
}

/** Reads the group's offsets in the topics that are to be reset.
 * @throws ProtocolError POLICY_VIOLATION if a database has them, unless the reset is forced */
export async function offsetsBeforeReset(
  cluster: Cluster,
  group: string,
  partitions: readonly { readonly topic: string }[],
  { force }: { readonly force: boolean },
  limits: CallLimits,
): Promise<GroupOffset[]> {
  const topics = new Set(partitions.map(({ topic }) => topic));
  const all = await fetchGroupOffsets(cluster, group, [], limits);
  const committed = all.filter(({ topic }) => topics.has(topic));
  const advice = force ? null : findDatabaseAdvice(group, committed);
  if (advice === null) return committed;
  const override = "If the group does not use the database any more, force the reset: ottla group reset-offsets --force";
  throw new ProtocolError("POLICY_VIOLATION", `Cannot reset the offsets. ${advice}. ${override}`);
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
    const resets = new Set(offsets.filter(({ metadata }) => metadata === undefined).map(({ topic, partition }) => `${topic}-${partition}`));
    const committed = await offsetsBeforeReset(cluster, group, offsets, options, limits).catch((error: unknown) => {
      // The commit reports what is wrong with the group.
      if (error instanceof ProtocolError && !error.retriable && error.error !== "POLICY_VIOLATION") return [];
      throw error;
    });
    const previous = committed.filter(({ topic, partition }) => resets.has(`${topic}-${partition}`));
    const unmarked = previous.filter(({ metadata }) => !metadata.startsWith(DATABASE_MARK));
    // A mark on these would hide that a consumer without the database has processed records.
    const foreign = new Set(unmarked.map(({ topic, partition }) => `${topic}-${partition}`));
    const markOf = (label: string): string => (unmarked.length < previous.length && !foreign.has(label) ? DATABASE_RESET_MARK : "");
    const value = {
      group,
      member: undefined,
      transaction: undefined,
      // With 0, offsets.retention.minutes applies.
      retentionMs: 0,
      offsets: offsets.map(({ topic, partition, offset, leaderEpoch = -1, metadata = markOf(`${topic}-${partition}`) }) => ({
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
