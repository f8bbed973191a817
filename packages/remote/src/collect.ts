// Deletes expired restore points, and the objects that no remaining point needs (ADR 0026; B10 and B11 in docs/internals/invariants.md).
// The oldest point that is kept is called the floor. An object is deleted if its generation (the barrier number in its key) is below the
// floor's number, and the floor does not refer to it. The later points need not be read, for two reasons:
// - Every object that is committed after the floor has a generation of at least the floor's number.
// - A partition's manifests do not refer again to an object that they have dropped. The exception is a lost manifest that is replaced by an
//   earlier manifest, and then the controllers' `minFloor` keeps the points in between from becoming the floor.
// So an object that is deleted for one floor is not needed by any later floor. A collection may therefore be interrupted anywhere, or run
// at the same time as another collection.

import { type Codecs, forEachConcurrently, type ObjectStore } from "@ottla/host";
import { assert, type pb, uuidFromBytes } from "@ottla/protocol";
import { type BlobReader, blobReader, unlessLost } from "./blobs.ts";
import { blobsOfUpload } from "./extents.ts";
import { logPrefix, LOGS, PACKS, parseDataKey, parsePointKey, type PointName, POINTS } from "./keys.ts";
import { cutOf, type ListedPoint, listPoints, readPoint } from "./points.ts";

const CONCURRENT_READS = 8;
/** As many as S3 deletes in one request. */
const KEYS_PER_REMOVE = 1000;

export interface Backup {
  readonly store: ObjectStore;
  readonly codecs: Codecs;
  readonly storeId: string;
}

export interface Expiry {
  /** The barrier of the newest restore point that the controllers have committed; 0 for none. */
  readonly committedPoint: number;
  /** The time by the controller's clock, and by the store's if it has one. */
  readonly nowMs: number;
  readonly storeNowMs: number | undefined;
  readonly retentionMs: number;
}

export interface Swept {
  keptBytes: number;
  deleted: number;
  deletedBytes: number;
}

/**
 * Finds the next floor: the newest committed point that is older than the retention, or else the oldest point if that is committed. A point
 * that a controller wrote but did not commit cannot be the floor, because uploads with objects of earlier generations could still be
 * committed after it.
 * @param all the points of the store
 * @throws ObjectStoreError, or the signal's reason
 */
export async function findFloor(
  backup: Backup,
  all: readonly ListedPoint[],
  expiry: Expiry,
  signal: AbortSignal,
): Promise<PointName | undefined> {
  const points = all.filter(({ barrier }) => barrier <= expiry.committedPoint);
  const candidate = lastExpired(points, expiry);
  const next = points[candidate + 1];
  const committed = next === undefined ? expiry.committedPoint : (await readOwnPoint(backup, [next], signal))?.previous;
  return points.slice(0, candidate + 1).find(({ barrier }) => barrier === committed);
}

/**
 * The first of the points that can be read and has this cluster's store id. A point with another id was written by a copy of the cluster
 * during a take-over (B14).
 */
async function readOwnPoint(
  { store, codecs, storeId }: Backup,
  names: readonly PointName[],
  signal: AbortSignal,
): Promise<pb.RestorePoint | null> {
  for (const name of names) {
    const point = await unlessLost(readPoint(store, codecs, name, signal));
    if (point !== null && (point.storeId === "" || point.storeId === storeId)) return point;
  }
  return null;
}

/** The index of the newest point that is older than the retention by both clocks (B17); 0 if none is. */
export function lastExpired(points: readonly ListedPoint[], { nowMs, storeNowMs = Infinity, retentionMs }: Expiry): number {
  let last = 0;
  for (const [index, { timeMs, modifiedMs = 0 }] of points.entries()) {
    if (modifiedMs > storeNowMs - retentionMs && modifiedMs <= storeNowMs) break;
    // A clock may have been wrong. A point whose time is too early must not make the points before it expire, and a point whose time is in
    // the future must not keep all later points from expiring.
    if (timeMs <= nowMs - retentionMs && modifiedMs <= storeNowMs) last = index;
    else if (timeMs > nowMs - retentionMs && timeMs <= nowMs) break;
  }
  return last;
}

/** @throws ObjectStoreError, or the signal's reason */
export function removePointsBefore(store: ObjectStore, floor: number, signal: AbortSignal): Promise<Swept> {
  return sweep(store, POINTS, (key) => (parsePointKey(key)?.barrier ?? floor) < floor, signal);
}

/**
 * Deletes the objects of generations before the floor that the floor does not need. Delete the restore points before the floor first.
 * @param barrier the number of the floor
 * @returns null, and deletes nothing, unless the floor and all its manifests and pages can be read
 * @throws ObjectStoreError, or the signal's reason
 */
export async function collect(backup: Backup, barrier: number, signal: AbortSignal): Promise<Swept | null> {
  const { store } = backup;
  const names = (await listPoints(store, signal, barrier - 1)).filter((name) => name.barrier === barrier);
  const floor = await readOwnPoint(backup, names, signal);
  const isNeeded = floor && (await unlessLost(neededBy(floor.partitions, blobReader(store, signal))));
  if (isNeeded === null) return null;
  assert(floor?.barrier === barrier, `objects below barrier ${barrier} would be collected by restore point ${floor?.barrier} (B10)`);
  const isGarbage = async (key: string): Promise<boolean> => {
    const parsed = parseDataKey(key);
    return parsed !== null && parsed.generation < barrier && !(await isNeeded(parsed.prefix, key));
  };
  const logs = await sweep(store, LOGS, isGarbage, signal);
  const packs = await sweep(store, PACKS, isGarbage, signal);
  return {
    keptBytes: logs.keptBytes + packs.keptBytes,
    deleted: logs.deleted + packs.deleted,
    deletedBytes: logs.deletedBytes + packs.deletedBytes,
  };
}

/**
 * Returns a function that tells whether the partitions need a key. To save memory, it remembers only the keys of shared objects, and reads
 * a partition's own keys again when it is asked about that partition. So the caller must ask about one partition after the other.
 */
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
