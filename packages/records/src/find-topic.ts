import type { Admin, TopicDescription } from "@ottla/client";
import { ProtocolError } from "@ottla/protocol";

/** Describes a topic. A topic that the user may not see causes an error, so it is never taken for a missing one.
 * @returns null if the topic does not exist */
export async function findTopic(admin: Admin, name: string, signal: AbortSignal): Promise<TopicDescription | null> {
  try {
    return (await admin.describeTopics([name], { signal }))[0] ?? null;
  } catch (error) {
    if (error instanceof ProtocolError && error.error === "UNKNOWN_TOPIC_OR_PARTITION") return null;
    throw error;
  }
}
