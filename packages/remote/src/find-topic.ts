// Finds a topic among the restore points, usually without reading them all. The points that contain a given topic are consecutive, so once
// a sample has hit one of them, bisection finds the last. The search may read every point if no point has the name, or very few do.

import { type Codecs, forEachConcurrently, type ObjectStore, ObjectStoreError } from "@ottla/host";
import { mirrorSettings, uuidFromBytes } from "@ottla/protocol";
import { DamagedObjectError } from "./errors.ts";
import type { PointName } from "./keys.ts";
import { readPoint } from "./points.ts";

const CONCURRENT_READS = 8;
/** This many of the newest points are all read, before the search begins to sample the older ones. */
const NEWEST_POINTS = 32;

export interface FindTopicOptions {
  readonly store: ObjectStore;
  readonly codecs: Codecs;
  /** Oldest first. */
  readonly points: readonly PointName[];
  readonly name: string;
  /** Called once, if the topic is in none of the newest points. */
  readonly onLongSearch?: () => void;
}

export interface FoundTopic {
  /** The last point that has the topic. */
  readonly point: PointName;
  /** The last point of an earlier topic with the same name, if the search has come across one. */
  readonly namesake: PointName | undefined;
}

/**
 * Finds the last point that has a topic of this name. If several topics have had the name, the search may miss a short-lived one that is
 * not in the newest points, and return an older one.
 * @returns undefined if no point has the name
 * @throws ObjectStoreError; DamagedObjectError if a damaged point may be the last one with the topic
 */
export async function findTopic(options: FindTopicOptions, signal: AbortSignal): Promise<FoundTopic | undefined> {
  const { store, codecs, name, onLongSearch } = options;
  // The "age" of a point is its index in this list, so the newest point has the age 0.
  const points = options.points.toReversed();
  const ids = new Map<number, string | null>();
  const damaged = new Map<number, DamagedObjectError>();
  const idAt = async (age: number): Promise<string | null> => {
    const point = points[age];
    if (point !== undefined && !ids.has(age)) {
      const id = await topicIdIn(store, codecs, point, name, signal).catch((error: unknown) => {
        if (!(error instanceof DamagedObjectError)) throw error;
        damaged.set(age, error);
        return null;
      });
      ids.set(age, id);
    }
    return ids.get(age) ?? null;
  };
  const hasName = async (age: number): Promise<boolean> => (await idAt(age)) !== null;
  /** Reads the samples until one has the name, and bisects between it and the closest newer point that is known to lack it. */
  const search = async (samples: Iterable<number>, from: number): Promise<number | undefined> => {
    let hit = Infinity;
    const untilHit = function* (): Generator<number> {
      for (const age of samples) if (hit === Infinity) yield age;
    };
    await forEachConcurrently(untilHit(), CONCURRENT_READS, async (age) => {
      if (await hasName(age)) hit = Math.min(hit, age);
    });
    if (hit === Infinity) return undefined;
    const miss = [...ids.keys()].reduce((closest, age) => (age < hit ? Math.max(closest, age) : closest), from - 1);
    return await bisect(miss, hit, hasName);
  };

  let age = (await hasName(0)) ? 0 : await search(steps(0, Math.min(NEWEST_POINTS, points.length), 1), 0);
  if (age === undefined && points.length > NEWEST_POINTS) {
    onLongSearch?.();
    age = (await search(doubling(0, points.length), 0)) ?? (await search(everCloser(points.length), 0));
  }
  const doubt = age === undefined ? damaged.values().next().value : damaged.get(age - 1);
  if (doubt !== undefined) throw doubt;
  const point = age === undefined ? undefined : points[age];
  if (age === undefined || point === undefined) return undefined;

  const id = await idAt(age);
  const before = await bisect(age, points.length, async (each) => (await idAt(each)) !== id);
  const namesake = await search(doubling(before, points.length), before);
  return { point, namesake: namesake === undefined || ids.get(namesake) === id ? undefined : points[namesake] };
}

async function topicIdIn(store: ObjectStore, codecs: Codecs, point: PointName, name: string, signal: AbortSignal): Promise<string | null> {
  try {
    const records = Array.from((await readPoint(store, codecs, point, signal)).facts, ({ record }) => record);
    const [id] = records.flatMap((record) =>
      record.case === "topic" && record.value.name === name ? uuidFromBytes(record.value.topicId) : [],
    );
    const configs = records.flatMap((record) => (record.case === "config" && record.value.resource === id ? record.value : []));
    // A mirror that was deleted and created again has the same topic id, so its first leader epoch is added to tell the two apart.
    if (id !== undefined) return `${id} ${configs.find((config) => config.name === mirrorSettings.firstEpoch)?.value ?? ""}`;
  } catch (error) {
    // The point has expired since the listing.
    if (!(error instanceof ObjectStoreError && error.kind === "missing")) throw error;
  }
  return null;
}

/** Finds an age for which `test` holds while it fails for the age before. The result is above `no`, and at most `yes`. */
async function bisect(no: number, yes: number, test: (age: number) => Promise<boolean>): Promise<number> {
  if (yes - no <= 1) return yes;
  const middle = Math.floor((no + yes) / 2);
  return (await test(middle)) ? await bisect(no, middle, test) : await bisect(middle, yes, test);
}

function* steps(from: number, until: number, step: number): Generator<number> {
  for (let age = from; age < until; age += step) yield age;
}

/** Yields `from`, then ages whose distance from it doubles each time, and finally the last age. */
function* doubling(from: number, until: number): Generator<number> {
  for (let distance = 0; from + distance < until - 1; distance = Math.max(1, distance * 2)) yield from + distance;
  if (from < until) yield until - 1;
}

/** Every age above 0 once: first a few far apart, then those in the middle between them. */
function* everCloser(until: number): Generator<number> {
  for (let step = 2 ** Math.floor(Math.log2(until)); step >= 1; step /= 2) yield* steps(step, until, 2 * step);
}
