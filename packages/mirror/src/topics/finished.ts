// Remembers in an internal topic which topics were finished. A topic's own settings say so too, but they are gone once the topic is deleted
// (docs/internals/formats/mirror.md).
import { ProtocolError } from "@ottla/protocol";
import { asBuffer, messageOf } from "@ottla/runtime";
import { recordsOfTopic } from "../records/decode.ts";
import type { Route } from "../route.ts";
import type { Side, Topic } from "../side.ts";
import { isMirror, type Pair, syncedMs } from "./pairs.ts";

const FINISHED_TOPIC = "__ottla_mirror_finished";

export const DELETED =
  "it was deleted in the target after its finish; leave it out with --exclude, or copy it again with a new `ottla mirror start` whose --topics names only deleted topics";

/**
 * Writes a record to `FINISHED_TOPIC` in the target for each included topic whose mirroring has been finished. Those topics are writable
 * already, so a failure to write the records is only a warning.
 * @returns the warnings
 */
export async function rememberFinished(target: Side, includes: Route["includes"]): Promise<string[]> {
  try {
    const records = [...(await target.topics(includes)).values()].flatMap((topic) => {
      if (topic instanceof ProtocolError) throw topic;
      return isMirror(topic) || syncedMs(topic) < 0 ? [] : { key: topic.id, value: topic.name };
    });
    await target.createTopicIfMissing(FINISHED_TOPIC, 1, { "cleanup.policy": "compact", "remote.storage.enable": "false" });
    await write(target, records);
    return [];
  } catch (error) {
    target.limits.signal.throwIfAborted();
    return [`Cannot record the finish in topic ${FINISHED_TOPIC}, so a new mirror would copy a deleted topic again: ${messageOf(error)}`];
  }
}

/**
 * The names of the finished topics that were deleted in the target. If all finished topics were deleted, the result is empty, and the
 * topics are copied again: an operator deletes them all after a trial of the migration.
 */
export async function findDeleted(target: Side, pairs: readonly Pair[]): Promise<Set<string>> {
  const deleted = pairs.some(({ state }) => state === "finished") ? await onceFinished(target, pairs) : [];
  return new Set(deleted.map(({ name }) => name));
}

/** Removes the record of an earlier finish for the pairs in state `new`. Call this before their mirrors are created. */
export async function forgetFinished(target: Side, pairs: readonly Pair[]): Promise<void> {
  const tombstones = (await onceFinished(target, pairs)).map(({ id }) => ({ key: id, value: null }));
  await write(target, tombstones);
}

/**
 * Whether `ottla mirror finish` has made a topic of the target writable, which means that applications have moved there. The topics of
 * other mirrors into this target count too.
 */
export async function hasFinishedTopics(target: Side, pairs: readonly Pair[]): Promise<boolean> {
  if (pairs.some(({ state }) => state === "finished")) return true;
  if (!target.topicNames.includes(FINISHED_TOPIC)) return false;
  const others = new Set(target.topicNames);
  for (const { name } of pairs) others.delete(name);
  for await (const { value } of recordsOfTopic(target, FINISHED_TOPIC))
    if (value !== null && others.has(asBuffer(value).toString())) return true;
  return false;
}

async function onceFinished(target: Side, pairs: readonly Pair[]): Promise<Topic[]> {
  const uncopied = pairs.flatMap((pair) => (pair.state === "new" ? pair.source : []));
  if (uncopied.length === 0 || !target.topicNames.includes(FINISHED_TOPIC)) return [];
  const isFinished = new Map<string, boolean>();
  try {
    for await (const { key, value } of recordsOfTopic(target, FINISHED_TOPIC))
      if (key !== null) isFinished.set(asBuffer(key).toString(), value !== null);
  } catch (error) {
    // A user who may access only some topics cannot read FINISHED_TOPIC, so no topic counts as finished earlier. The finish warns such a
    // user when it cannot write to FINISHED_TOPIC.
    if (!(error instanceof ProtocolError) || error.error !== "TOPIC_AUTHORIZATION_FAILED") throw error;
  }
  return uncopied.filter(({ id }) => isFinished.get(id) === true);
}

async function write({ ottla, limits }: Side, records: readonly { key: string; value: string | null }[]): Promise<void> {
  if (records.length === 0) return;
  await using producer = ottla.producer();
  await producer.sendAll(FINISHED_TOPIC, records, limits);
}
