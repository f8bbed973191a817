// Deletes expired restore points, and the objects that no remaining point needs (ADR 0026).
//
// Only the oldest point that is kept, the floor, is read. That is enough because a reference that was dropped never returns, and whatever
// is committed after the floor has a generation of at least its barrier. So what is garbage for one floor is garbage for all later ones,
// and a collection may be interrupted anywhere or run beside another one.

import type { Codecs, ObjectStore } from "@ottla/host";
import { type pb, uuidFromBytes } from "@ottla/protocol";
import { type BlobReader, blobReader } from "./blobs.ts";
import { forEachConcurrently } from "./concurrently.ts";
import { blobsOfUpload } from "./extents.ts";
import { logPrefix, LOGS, PACKS, parseDataKey, parsePointKey, type PointName, POINTS } from "./keys.ts";
import { cutOf, listPoints, readPoint } from "./points.ts";

const CONCURRENT_READS = 8;
/** As many as S3 deletes in one request. */
const KEYS_PER_REMOVE = 1000;

export interface CollectOptions {
  readonly store: ObjectStore;
  readonly codecs: Codecs;
  /** The barrier of the newest restore point that the controllers have committed; 0 for none. */
  readonly committedPoint: number;
  readonly nowMs: number;
  readonly retentionMs: number;
}

export interface Collection {
  /** The size of what is left. */
  readonly storedBytes: number;
  /** The time of the oldest restore point that is left; 0 for none. */
  readonly oldestPointMs: number;
  readonly deletedPoints: number;
  /** Without the points. */
  readonly deletedObjects: number;
  readonly deletedBytes: number;
}

/** Deletes nothing unless all manifests and pages of the oldest point that it keeps can be read.
 * @throws ObjectStoreError, DamagedObjectError, or the signal's reason */
export async function collect(options: CollectOptions, signal: AbortSignal): Promise<Collection> {
  const { store, codecs } = options;
  const points = await listPoints(store, signal);
  const floor = await findFloor(points, options, signal);
  const barrier = floor?.barrier ?? 0;
  const partitions = floor === undefined ? [] : (await readPoint(store, codecs, floor, signal)).partitions;
  const isNeeded = await neededBy(partitions, blobReader(store, signal));
  const isGarbage = async (key: string): Promise<boolean> => {
    const parsed = parseDataKey(key);
    return parsed !== null && parsed.generation < barrier && !(await isNeeded(parsed.prefix, key));
  };

  // The points go first, so that none is left without its objects.
  const expired = await sweep(store, POINTS, (key) => (parsePointKey(key)?.barrier ?? barrier) < barrier, signal);
  const logs = await sweep(store, LOGS, isGarbage, signal);
  const packs = await sweep(store, PACKS, isGarbage, signal);
  return {
    storedBytes: expired.keptBytes + logs.keptBytes + packs.keptBytes,
    oldestPointMs: (floor ?? points[0])?.timeMs ?? 0,
    deletedPoints: expired.deleted,
    deletedObjects: logs.deleted + packs.deleted,
    deletedBytes: expired.deletedBytes + logs.deletedBytes + packs.deletedBytes,
  };
}

/** The newest committed point from before the retention time, or else the oldest point if that is committed. A point that a controller
 * wrote but did not commit has stopped no uploads of earlier generations, so it cannot be the floor. */
async function findFloor(all: readonly PointName[], options: CollectOptions, signal: AbortSignal): Promise<PointName | undefined> {
  const { store, codecs, committedPoint, nowMs, retentionMs } = options;
  const points = all.filter(({ barrier }) => barrier <= committedPoint);
  let candidate = 0;
  // Controllers' clocks differ. A time that is too early must not expire the points before it, nor one in the future keep all later ones.
  for (const [index, { timeMs }] of points.entries()) {
    if (timeMs <= nowMs - retentionMs) candidate = index;
    else if (timeMs <= nowMs) break;
  }
  const next = points[candidate + 1];
  const committed = next === undefined ? committedPoint : (await readPoint(store, codecs, next, signal)).previous;
  return points.slice(0, candidate + 1).find(({ barrier }) => barrier === committed);
}

/** Reads every manifest and page, but remembers only the shared objects. The keys below a partition's prefix are read again when they are
 * asked for, which must be one partition after the other. */
async function neededBy(
  partitions: readonly pb.PointPartition[],
  read: BlobReader,
): Promise<(prefix: string, key: string) => Promise<boolean>> {
  const shared = new Set<string>();
  const owners = new Map<string, pb.PointPartition>();
  await forEachConcurrently(partitions, CONCURRENT_READS, async (partition) => {
    const { topicId, partition: index } = cutOf(partition);
    const prefix = logPrefix(uuidFromBytes(topicId), index);
    for await (const key of keysOf(partition, read)) {
      if (key.startsWith(prefix)) owners.set(prefix, partition);
      else shared.add(key);
    }
  });

  let current = { prefix: "", keys: new Set<string>() };
  return async (prefix, key) => {
    if (shared.has(key)) return true;
    const owner = owners.get(prefix);
    if (owner === undefined) return false;
    if (current.prefix !== prefix) {
      current = { prefix, keys: new Set() };
      for await (const each of keysOf(owner, read)) current.keys.add(each);
    }
    return current.keys.has(key);
  };
}

async function* keysOf(partition: pb.PointPartition, read: BlobReader): AsyncGenerator<string, void, undefined> {
  for await (const { key } of blobsOfUpload(read, partition.upload, cutOf(partition).startOffset)) yield key;
}

interface Swept {
  keptBytes: number;
  deleted: number;
  deletedBytes: number;
}

async function sweep(
  store: ObjectStore,
  prefix: string,
  isGarbage: (key: string) => boolean | Promise<boolean>,
  signal: AbortSignal,
): Promise<Swept> {
  const swept: Swept = { keptBytes: 0, deleted: 0, deletedBytes: 0 };
  const batch: string[] = [];
  for await (const { key, sizeBytes } of store.list(prefix, "", signal)) {
    if (await isGarbage(key)) {
      swept.deleted++;
      swept.deletedBytes += sizeBytes;
      if (batch.push(key) === KEYS_PER_REMOVE) await store.remove(batch.splice(0), signal);
    } else swept.keptBytes += sizeBytes;
  }
  if (batch.length > 0) await store.remove(batch, signal);
  return swept;
}
