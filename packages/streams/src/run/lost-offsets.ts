import { type Admin, OptionError, type Ottla, ProtocolError, type TopicPartition } from "@ottla/client";
import { ottlaCommand, streamTopic } from "@ottla/protocol";
import type { TopicLayout } from "../topics/layout.ts";
import { dateText } from "../program/dates.ts";
import { SavedOffsets } from "./saved-offsets.ts";
import type { ProcessParts } from "../task/process-parts.ts";

export interface OffsetsOptions extends Pick<ProcessParts, "ottla" | "clock" | "layout" | "id"> {
  /** Whether the program has never read this topic: it was added to the program, or deleted and created again. */
  isNew(topic: string): boolean;
}

/**
 * Checks that a program with existing state also has committed offsets. Without offsets it would process all records again and count them
 * twice. Offsets are missing if the group was deleted, or if they expired after `offsets.retention.minutes`; offsets that this version
 * commits over gRPC never expire, and on Kafka it saves a copy of them.
 * @throws OptionError that says how to continue
 */
export async function checkOffsets(options: OffsetsOptions): Promise<void> {
  const { ottla, layout, id, isNew } = options;
  const admin = ottla.admin();
  const hasOffsets = async (): Promise<boolean> => (await admin.fetchGroupOffsets(id)).length > 0;
  if ([...layout.inputs.keys()].every(isNew) || (await hasOffsets())) return;
  const changedMs = await lastChangeMs(ottla, layout);
  // Another process may have committed the program's first transaction since the check above.
  if (changedMs === null || (await hasOffsets())) return;
  if (layout.savesOffsets && (await new SavedOffsets(options).allMetadata(layout)).length > 0) return;
  const cause = layout.savesOffsets
    ? `The group "${id}" has none, and neither has the topic "${streamTopic(id, "offsets")}"`
    : `The group "${id}" was deleted, or an earlier version of the program was stopped for longer than offsets.retention.minutes`;
  const inputs = [...layout.inputs.keys()];
  const [timestamp, date] = changedMs === "unknown" ? ["TIME", "TIME"] : [changedMs, dateText(changedMs)];
  const reset = layout.traits.isAlwaysOttla
    ? ottlaCommand("group reset-offsets", [id], [...inputs.flatMap((name) => ["--topic", name]), "--to-datetime", date])
    : `admin.resetGroupOffsets(${JSON.stringify(id)}, ${JSON.stringify(inputs)}, { timestamp: ${timestamp} })`;
  throw new OptionError(
    "id", // the option that the error is about
    `Cannot continue program "${id}": the cluster has its state, but its offsets are lost, so it would process all records a second time. ${cause}. Recompute everything under a new id or after ${ottlaCommand("streams reset", [id])}, or continue from the time of its last state change: ${reset}`,
  );
}

/** The time of the latest record in the changelogs; null if there are no committed ones, "unknown" if the brokers cannot look it up. */
async function lastChangeMs(ottla: Ottla, { changelogs }: TopicLayout): Promise<number | "unknown" | null> {
  const admin = ottla.admin();
  const names = Array.from(changelogs.values(), ({ name }) => name);
  const partitions = (await admin.describeTopics(names)).flatMap(({ name, partitions }) =>
    partitions.map(({ partition }) => ({ topic: name, partition })),
  );
  const used = await nonEmpty(admin, partitions);
  if (used.length === 0) return null;
  // The changelogs may have only records of an aborted transaction, from a process that was killed before its first commit. The consumer
  // skips them.
  await using consumer = ottla.consumer({ assign: used, offsetReset: "earliest", until: "end", expectsOpenTransactions: true, count: 1 });
  for await (const { timestamp } of consumer)
    try {
      const latest = await admin.listOffsets(used.map((each) => ({ ...each, at: "max" })));
      return Math.max(timestamp, ...latest.map((each) => each.timestamp));
    } catch (error) {
      if (error instanceof ProtocolError && error.error === "UNSUPPORTED_VERSION") return "unknown";
      throw error;
    }
  return null;
}

async function nonEmpty(admin: Admin, partitions: readonly TopicPartition[]): Promise<TopicPartition[]> {
  const ends = await admin.listOffsets(partitions.map((each) => ({ ...each, at: "latest" })));
  return ends.flatMap(({ topic, partition, offset }) => (offset > 0 ? [{ topic, partition }] : []));
}
