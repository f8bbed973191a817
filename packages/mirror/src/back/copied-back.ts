// Finds out which records `ottla mirror back` has written to the source of a mirror. Otherwise the status would take them for the records
// of a producer that somebody forgot to move to the target.
import { ProtocolError } from "@ottla/protocol";
import { getOrCreate } from "@ottla/runtime";
import type { Route } from "../route.ts";
import { isMirrored, type Pair } from "../topics/pairs.ts";
import { MAP_TOPIC, readEntries, splitKey, topicKey } from "./offset-map.ts";

/** For each partition in the mirror's source, the offset after the last transaction that `ottla mirror back` has written there. */
export type CopiedBack = ReadonlyMap<number, number>;

/**
 * @param route the route of the mirror, which is the reverse of the route of `ottla mirror back`
 * @returns the end offsets by topic name
 */
export async function findCopiedBack({ source, target }: Route, pairs: readonly Pair[]): Promise<Map<string, CopiedBack>> {
  const names = new Map<string, string>();
  for (const pair of pairs) {
    const topics = isMirrored(pair) ? pair : "problem" in pair ? pair.namesakes : undefined;
    if (topics !== undefined && pair.state !== "copying") names.set(topicKey(target.clusterId, topics.target, topics.source), pair.name);
  }
  const found = new Map<string, Map<number, number>>();
  if (names.size === 0 || !source.topicNames.includes(MAP_TOPIC)) return found;
  try {
    for await (const [key, { runs, targetOffset }] of readEntries(source)) {
      const { topic, partition } = splitKey(key);
      const name = names.get(topic);
      if (name === undefined) continue;
      const ends = getOrCreate(found, name, () => new Map());
      // The transaction's commit marker takes one more offset after the last record.
      if (runs.length > 0) ends.set(partition, targetOffset + 1);
    }
  } catch (error) {
    // Only the user who runs `ottla mirror back` needs permission to read the offset map. For other users, no topic counts as copied back.
    if (!(error instanceof ProtocolError) || error.error !== "TOPIC_AUTHORIZATION_FAILED") throw error;
  }
  return found;
}
