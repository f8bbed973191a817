import { ottlaCommand, type pb, ProtocolError } from "@ottla/protocol";
import { askLeaders } from "../../membership/ask-leaders.ts";
import { isCompacted } from "../../partition/cleanup/compaction.ts";
import { isMirror } from "../../partition/mirror.ts";
import { LATEST } from "../../partition/reading/list-offsets.ts";
import { effectiveSettings } from "../../partition/settings.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";

const READ_UNCOMMITTED = 0;

/**
 * Checks that added partitions cannot strand the values of a compacted topic. Compaction works within a partition, so once a key goes to
 * another one, neither a new value nor a tombstone removes its old value.
 * @returns the error POLICY_VIOLATION, or null if the partitions may be added
 */
export async function compactedKeysError(
  components: Components<"askBroker" | "config" | "image">,
  { signal }: RequestContext,
  { name, total, force }: pb.NewPartitions,
): Promise<ProtocolError | null> {
  const { config, image } = components;
  const topic = image.topicByName(name);
  // The controllers reject an unknown topic and a total that adds nothing. A mirror must have the partitions of its source.
  if (force || topic === undefined || total <= topic.partitions.length) return null;
  const settings = effectiveSettings(config, image, topic);
  if (!isCompacted(settings) || isMirror(settings)) return null;
  const queries = topic.partitions.map((_, partition) => ({ log: { topicId: topic.id, partition }, atOffset: 0 }));
  // The offset is -1 if the partition has no record.
  const firstRecords = await askLeaders(components, queries, { timestamp: LATEST, isolation: READ_UNCOMMITTED }, signal);
  if (queries.every((query) => firstRecords.get(query) === -1)) return null;
  const state = firstRecords.values().some((offset) => offset >= 0) ? "has records" : "a leader does not tell whether it has records";
  return new ProtocolError(
    "POLICY_VIOLATION",
    `Cannot add partitions to topic "${name}": it is compacted and ${state}. Keys would go to other partitions, where neither a new value nor a tombstone removes their old value. Write the records to a new topic with more partitions instead. To accept the stale values, use the option force, which Kafka's protocol lacks: ${ottlaCommand("topic alter", [name], ["--partitions", String(total), "--force"])}`,
  );
}
