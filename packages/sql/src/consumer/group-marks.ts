// The offsets in the database are the ones that count, but we also commit them to the consumer group. The metadata of such a commit, its
// "mark", repeats the database's row (docs/internals/formats/sql.md).
import type { Admin } from "@ottla/client";
import { DATABASE_RESET_MARK, isSameTopicId, type Partition } from "@ottla/client/internal";
import { DATABASE_MARK, uuidToText } from "@ottla/protocol";
import { getOrCreate } from "@ottla/runtime";

/** The mark of a commit that is made before the database has been read. It only saves the start offset that `offsetReset` has chosen. */
export const START_MARK = `${DATABASE_MARK}-start`;

interface Range {
  readonly firstOffset: number;
  readonly nextOffset: number;
}

/**
 * The group's offset, and who has committed it. `database` is this package. `consumer` is a consumer that does not use the database.
 * `unknown` is either a reset with a tool other than Ottla's, or a client that commits no leader epochs; the two look the same.
 */
export type GroupOffset = { readonly offset: number } & (
  | ({ readonly by: "database" } & Range)
  | { readonly by: "consumer" | "unknown"; readonly leaderEpoch: number }
);

export function markOf(topicId: string, { firstOffset, nextOffset }: Range): string {
  return [DATABASE_MARK, topicId, firstOffset, nextOffset].join(" ");
}

/**
 * Reads the offset that the group has committed for a partition.
 * @returns null if there is none, or if it says nothing about what was processed: it is a start offset, comes from a reset with Ottla's
 *   tools, or has the mark of another topic id
 */
export async function readGroupOffset(
  admin: Admin,
  group: string,
  { topic, partition }: Partition,
  signal: AbortSignal,
): Promise<GroupOffset | null> {
  const [committed] = await admin.fetchGroupOffsets(group, [{ topic: topic.name, partition }], { signal });
  if (committed === undefined || [START_MARK, DATABASE_RESET_MARK].includes(committed.metadata)) return null;
  const { offset, leaderEpoch, metadata } = committed;
  const [mark, topicId, first, next] = metadata.split(" ");
  // A consumer commits the leader epoch of the last record that it has read. A commit without an epoch may be a mere reset.
  if (mark !== DATABASE_MARK) return { by: leaderEpoch >= 0 ? "consumer" : "unknown", offset, leaderEpoch };
  // `ottla mirror back` copies the mark, but the topic then has another id and other offsets, so the mark no longer applies.
  if (!isSameTopicId(topic.name, topicId, uuidToText(topic.id))) return null;
  return { by: "database", offset, firstOffset: Number(first), nextOffset: Number(next) };
}

/**
 * Groups a topic's partitions by the `firstOffset` in their marks, which is the offset at which the group began to apply records to the
 * database.
 */
export async function readFirstOffsets(admin: Admin, group: string, topic: string, signal: AbortSignal): Promise<Map<string, number[]>> {
  const byOffset = new Map<string, number[]>();
  for (const committed of await admin.fetchGroupOffsets(group, undefined, { signal })) {
    const [mark, , first = ""] = committed.metadata.split(" ");
    if (committed.topic === topic && mark === DATABASE_MARK) getOrCreate(byOffset, first, () => []).push(committed.partition);
  }
  return byOffset;
}
