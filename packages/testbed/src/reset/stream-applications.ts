import type { GroupListing, Ottla, TopicDescription } from "@ottla/client";
import { OWN_TOPIC_PREFIX, streamTopic, ownerOfStreamTopic } from "@ottla/protocol";

/**
 * Deletes the internal topics of stream applications that have stopped. Emptying them is not enough: an application trusts its local state
 * as long as the changelog keeps its topic id. An application that still runs has its state in memory, so its topics are left as they are.
 * @returns the topics that belong to no application
 */
export async function deleteStoppedApplications(
  ottla: Ottla,
  topics: readonly TopicDescription[],
  groups: readonly GroupListing[],
): Promise<TopicDescription[]> {
  const others = new Map(topics.map((topic) => [topic.name, topic]));
  const ids = topics.flatMap(({ name }) => ownerOfStreamTopic(name, "program") ?? []);
  for (const id of ids) {
    const existing = (await ownTopics(ottla, id)).filter((name) => others.delete(name));
    const isRunning = groups.some(({ group, members }) => group === id && members > 0);
    if (!isRunning && existing.length > 0) await ottla.admin().deleteTopics(existing);
  }
  return [...others.values()];
}

/** Empty for an application without state, and for a topic of the user whose name just has the same ending. */
async function ownTopics(ottla: Ottla, id: string): Promise<string[]> {
  await using consumer = ottla.consumer({ assign: [streamTopic(id, "program")], until: "end", expectsOpenTransactions: true });
  const listed: string[] = [];
  for await (const { key } of consumer) {
    const text = String(key);
    if (text.startsWith(OWN_TOPIC_PREFIX)) listed.push(text.slice(OWN_TOPIC_PREFIX.length));
  }
  return listed.length === 0 ? [] : [...listed, streamTopic(id, "times"), streamTopic(id, "offsets"), streamTopic(id, "program")];
}
