import type { Ottla } from "@ottla/client";
import {
  originalTopicOf,
  OWN_TOPIC_PREFIX,
  ottlaCommand,
  ownerOfStreamTopic,
  sentBackTopic,
  streamStateOf,
  streamTopic,
} from "@ottla/protocol";
import { findTopic } from "@ottla/records";

/** What an application of `@ottla/streams` has in a cluster. */
export interface StreamApplication {
  /** The number of members of its group; null if there is no such group. */
  readonly members: number | null;
  /** Its changelogs, repartition topics, progress topics and topics of sent-back dead letters, as far as they exist. */
  readonly topics: readonly string[];
  /** The topic `ID-program`, which lists the others; null if it is lost. */
  readonly programTopic: string | null;
}

/**
 * Finds the topics of an application in the list that it keeps itself. Their names do not tell: those of `sales-v2` begin with `sales-` too.
 * @returns null if the cluster has neither a group nor a topic for this id
 * @throws Error if they are not those of a stream application
 */
export async function findStreamApplication(ottla: Ottla, id: string, signal: AbortSignal): Promise<StreamApplication | null> {
  const admin = ottla.admin();
  const existing = new Set(await admin.listTopics({ signal }));
  const programTopic = streamTopic(id, "program");
  const listed = await listedTopics(ottla, id, signal);
  // Throws without the permission for the group, which the list of groups would only leave out.
  const offsets = await admin.fetchGroupOffsets(id, [], { signal });
  const members = (await admin.listGroups({ signal })).find(({ group }) => group === id)?.members ?? null;
  if (listed === null && !offsets.some(({ metadata }) => streamStateOf(metadata) !== null)) {
    if (members === null && !existing.has(programTopic)) return null;
    const advice = `For a consumer group, use ${ottlaCommand("group delete", [id])}`;
    throw new Error(`${id} is not a stream application: there is no topic ${programTopic} that @ottla/streams has written. ${advice}`);
  }
  const own = new Set([...(listed ?? []), streamTopic(id, "times"), streamTopic(id, "offsets")]);
  // The step `v2-counts` of `sales` and the step `counts` of `sales-v2` have the same changelog.
  for (const other of [...existing].flatMap((name) => ownerOfStreamTopic(name, "program") ?? []))
    if (other !== id && [...own].some((name) => name.startsWith(`${other}-`)))
      for (const name of (await listedTopics(ottla, other, signal)) ?? []) own.delete(name);
  // A reset processes the originals of these dead letters again.
  const read = new Set([...existing, ...offsets.map(({ topic }) => topic)]);
  for (const name of read) if (name === sentBackTopic(id, originalTopicOf(name) ?? "")) own.add(name);
  const topics: string[] = [];
  // The cluster's list leaves out a topic that the user may not see, which must not be taken for deleted.
  for (const name of own)
    if (read.has(name) || (listed?.includes(name) === true && (await findTopic(admin, name, signal)) !== null)) topics.push(name);
  return { members, topics, programTopic: listed === null ? null : programTopic };
}

/** The topics that `ID-program` lists; null if that topic is missing, or is a user's topic whose name has the same ending. */
async function listedTopics(ottla: Ottla, id: string, signal: AbortSignal): Promise<string[] | null> {
  const topic = streamTopic(id, "program");
  if ((await findTopic(ottla.admin(), topic, signal)) === null) return null;
  const keys: string[] = [];
  await using consumer = ottla.consumer({ assign: [topic], offsetReset: "earliest", until: "end", signal });
  for await (const { key, value } of consumer) {
    // The other keys are the names of stores, whose values are JSON texts.
    if (!String(key).startsWith("@") && !String(value).startsWith('"')) return null;
    keys.push(String(key));
  }
  signal.throwIfAborted();
  if (!keys.some((key) => key === "@format" || key.startsWith("@process/") || key.startsWith(OWN_TOPIC_PREFIX))) return null;
  return keys.filter((key) => key.startsWith(`${OWN_TOPIC_PREFIX}${id}-`)).map((key) => key.slice(OWN_TOPIC_PREFIX.length));
}
