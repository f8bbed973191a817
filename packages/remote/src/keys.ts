// The names of the objects in a store (docs/internals/formats/remote-storage.md). No name is used twice.

import type { Random } from "@ottla/host";
import { type Uuid, uuidFromBytes } from "@ottla/protocol";

export const CLAIMS = "claims/";
export const POINTS = "points/";
/** The prefix of the objects that belong to a single partition. */
export const LOGS = "logs/";
/** The prefix of "packs": objects in which many partitions keep their small extents and their manifests. */
export const PACKS = "packs/";

/** Numbers are padded with zeros, because a store sorts keys as text. */
export const padded = (barrier: number): string => String(barrier).padStart(12, "0");

export function logPrefix(topicId: Uuid, partition: number): string {
  return `${LOGS}${topicId}-${partition}/`;
}

/** A new key below {@link PACKS} or a {@link logPrefix}. It is random, so no object is overwritten (B9).
 * @param generation the newest barrier that the uploader knows */
export function newDataKey(prefix: string, generation: number, random: Random): string {
  return `${prefix}${padded(generation)}-${uuidFromBytes(random.uuid())}`;
}

/** The parts of a key from {@link newDataKey}; null for any other key. */
export function parseDataKey(key: string): { readonly prefix: string; readonly generation: number } | null {
  const [, prefix, generation] = /^(packs\/|logs\/[0-9a-f]{32}-\d+\/)(\d{12})-[0-9a-f]{32}$/.exec(key) ?? [];
  return prefix === undefined ? null : { prefix, generation: Number(generation) };
}

export interface PointName {
  readonly barrier: number;
  readonly timeMs: number;
}

export function pointKey({ barrier, timeMs }: PointName): string {
  return `${POINTS}${padded(barrier)}-${timeMs}`;
}

/** Null for a key that is not from {@link pointKey}. */
export function parsePointKey(key: string): PointName | null {
  const match = /^points\/(\d{12})-(\d{1,15})$/.exec(key);
  return match && { barrier: Number(match[1]), timeMs: Number(match[2]) };
}
