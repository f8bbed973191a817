import type { Topic } from "@ottla/metadata";
import { ProtocolError } from "@ottla/protocol";
import { askLeaders } from "../../membership/ask-leaders.ts";
import { LATEST } from "../../partition/reading/list-offsets.ts";
import { READ_UNCOMMITTED } from "../../partition/reading/readable.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";

/**
 * Checks that added partitions cannot strand the values of a compacted topic. Compaction works within a partition, so once a key goes to
 * another one, neither a new value nor a tombstone removes its old value.
 * @returns the error POLICY_VIOLATION, or null if the partitions may be added
 */
export async function compactedKeysError(
  components: Components<"askBroker" | "image">,
  { signal }: RequestContext,
  topic: Topic,
  howToForce: string,
): Promise<ProtocolError | null> {
  const queries = topic.partitions.map((_, partition) => ({ log: { topicId: topic.id, partition }, atOffset: 0 }));
  // The offset is -1 if the partition has no record.
  const firstRecords = await askLeaders(components, queries, { timestamp: LATEST, isolation: READ_UNCOMMITTED }, signal);
  if (queries.every((query) => firstRecords.get(query) === -1)) return null;
  const state = firstRecords.values().some((offset) => offset >= 0)
    ? "has records"
    : "may have records (the leader of a partition did not respond)";
  return new ProtocolError(
    "POLICY_VIOLATION",
    `Cannot add partitions to topic "${topic.name}": it is compacted and ${state}. Keys would go to other partitions, where neither a new value nor a tombstone removes their old value. Write the records to a new topic with more partitions instead. To accept the stale values, ${howToForce}`,
  );
}
