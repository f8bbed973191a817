import { json, type Ottla, type Topic, topic } from "@ottla/client";
import { streamTopic } from "@ottla/protocol";
import { ALLOW_FUTURE_TIMESTAMPS, createOwnTopics, type OwnTopic } from "./own-topics.ts";

/**
 * The compacted topic `ID-program`. One key for each process describes the program that it runs (see `checkSameId`); other keys describe
 * the program's state (see `checkCompatibility`).
 * @param id the id of the program
 */
export function programTopic<V>(id: string): Topic<V, string> {
  return topic(streamTopic(id, "program"), json<V>());
}

/** Creates the topic if it does not exist. */
export async function createProgramTopic(ottla: Ottla, id: string): Promise<OwnTopic> {
  const wanted: OwnTopic = {
    name: programTopic(id).name,
    partitions: 1,
    configs: { "cleanup.policy": "compact", ...ALLOW_FUTURE_TIMESTAMPS },
  };
  await createOwnTopics(ottla, [wanted]);
  return wanted;
}

/** The latest value of each key. Those of the keys that describe the state are texts. */
export async function readProgramTopic(ottla: Ottla, id: string): Promise<ReadonlyMap<string, string>> {
  const recorded = new Map<string, string>();
  await using consumer = ottla.consumer({ assign: [programTopic<string>(id)], offsetReset: "earliest", until: "end" });
  for await (const { key, value } of consumer) {
    if (key === null) continue;
    if (value === null) recorded.delete(key);
    else recorded.set(key, value);
  }
  return recorded;
}
