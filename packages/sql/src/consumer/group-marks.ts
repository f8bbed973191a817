// The metadata of our commits to the group, which repeats the database's row (docs/internals/formats/sql.md).
import type { Admin } from "@ottla/client";
import { DATABASE_MARK, DATABASE_RESET_MARK, isSameTopicId, type Partition } from "@ottla/client/internal";
import { uuidToText } from "@ottla/protocol";
import { getOrCreate } from "@ottla/runtime";

/** For a commit that only keeps the start which `offsetReset` has found, before the database has been asked. */
export const START_MARK = `${DATABASE_MARK}-start`;

interface Range {
  readonly firstOffset: number;
  readonly nextOffset: number;
}

/** The group's offset, by who has committed it. `unknown` is a reset with another tool, or a client without leader epochs. */
export type GroupOffset = { readonly offset: number } & (
  | ({ readonly by: "database" } & Range)
  | { readonly by: "consumer" | "unknown"; readonly leaderEpoch: number }
);

export function markOf({ topic }: Partition, { firstOffset, nextOffset }: Range): string {
  return [DATABASE_MARK, uuidToText(topic.id), firstOffset, nextOffset].join(" ");
}

/** Null if the group's offset says nothing about what was processed. */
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
  // The epoch is that of the last record which the committer has read.
  if (mark !== DATABASE_MARK) return { by: leaderEpoch >= 0 ? "consumer" : "unknown", offset, leaderEpoch };
  // The way back of a mirror keeps the mark, but changes the topic and its offsets.
  if (!isSameTopicId(topic.name, topicId, uuidToText(topic.id))) return null;
  return { by: "database", offset, firstOffset: Number(first), nextOffset: Number(next) };
}

/** The partitions of a topic, by the offset at which the database began to read them. */
export async function readFirstOffsets(admin: Admin, group: string, topic: string, signal: AbortSignal): Promise<Map<string, number[]>> {
  const byOffset = new Map<string, number[]>();
  for (const committed of await admin.fetchGroupOffsets(group, undefined, { signal })) {
    const [mark, , first = ""] = committed.metadata.split(" ");
    if (committed.topic === topic && mark === DATABASE_MARK) getOrCreate(byOffset, first, () => []).push(committed.partition);
  }
  return byOffset;
}
