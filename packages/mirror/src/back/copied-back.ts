// Tells the records that `back` has written to the source of a mirror from those of a forgotten producer.
import { ProtocolError } from "@ottla/protocol";
import { getOrCreate } from "@ottla/runtime";
import type { Route } from "../route.ts";
import { isMirrored, type Pair } from "../topics/pairs.ts";
import { MAP_TOPIC, readEntries, splitKey, topicKey } from "./offset-map.ts";

/** By partition, the offset after the last transaction of `back`. */
export type CopiedBack = ReadonlyMap<number, number>;

/** @param route that of the mirror, not of the way back
 * @returns by topic */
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
      // The last record is followed by its marker.
      if (runs.length > 0) ends.set(partition, targetOffset + 1);
    }
  } catch (error) {
    // Only the user of the way back needs to read the map.
    if (!(error instanceof ProtocolError) || error.error !== "TOPIC_AUTHORIZATION_FAILED") throw error;
  }
  return found;
}
