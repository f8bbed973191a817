import type { Codecs, ObjectStore } from "@ottla/host";
import { crc32c, limits, pb } from "@ottla/protocol";
import { BackupError, DamagedObjectError } from "./errors.ts";
import { parsePointKey, type PointName, pointKey, POINTS } from "./keys.ts";

const MAGIC = new TextEncoder().encode("OTTLAPNT");
const VERSION = 1;
/** The magic, the version, and the checksum of the rest. */
const HEADER_BYTES = 16;
const MAX_POINT_BYTES = 1 << 30;
const ITEMS_PER_PART = 2000;

/** @param pause lets other work run while a large point is encoded
 * @returns the size of the object */
export async function writePoint(
  store: ObjectStore,
  codecs: Codecs,
  point: pb.RestorePoint,
  signal: AbortSignal,
  pause?: () => Promise<void>,
): Promise<number> {
  const parts: Uint8Array[] = [];
  for (const part of partsOf(point)) {
    parts.push(pb.RestorePoint.encode(part));
    await pause?.();
  }
  const sizeBytes = parts.reduce((sum, { length }) => sum + length, 0);
  if (sizeBytes > MAX_POINT_BYTES)
    throw new BackupError(
      "POINT_TOO_LARGE",
      `Cannot write a restore point of ${sizeBytes} bytes: at most ${MAX_POINT_BYTES} can be restored; delete unused groups or schemas`,
    );
  const body = await codecs.compress("gzip", Buffer.concat(parts));
  const header = new Uint8Array(HEADER_BYTES);
  header.set(MAGIC);
  const fields = new DataView(header.buffer);
  fields.setUint32(8, VERSION);
  fields.setUint32(12, crc32c(body));
  await store.put(pointKey(point), [header, body], signal);
  return header.length + body.length;
}

/** Splits a point into parts that are encoded one by one. Concatenated protobuf messages decode as one message with the lists joined. */
function* partsOf(point: pb.RestorePoint): Iterable<pb.RestorePoint> {
  const { facts, partitions } = point;
  const empty = { clusterId: "", barrier: 0, timeMs: 0, previous: 0, storeId: "", facts: [], partitions: [] };
  yield { ...point, facts: [], partitions: [] };
  for (let at = 0; at < facts.length; at += ITEMS_PER_PART) yield { ...empty, facts: facts.slice(at, at + ITEMS_PER_PART) };
  for (let at = 0; at < partitions.length; at += ITEMS_PER_PART) yield { ...empty, partitions: partitions.slice(at, at + ITEMS_PER_PART) };
}

/** @throws ObjectStoreError, DamagedObjectError */
export async function readPoint(store: ObjectStore, codecs: Codecs, name: PointName, signal: AbortSignal): Promise<pb.RestorePoint> {
  const key = pointKey(name);
  const bytes = await store.get(key, null, signal);
  const damaged = (why: string, cause?: unknown): Error => new DamagedObjectError(store.url, key, why, cause);
  if (bytes.length < HEADER_BYTES || MAGIC.some((byte, at) => bytes[at] !== byte)) throw damaged("it is no restore point");
  const fields = new DataView(bytes.buffer, bytes.byteOffset, HEADER_BYTES);
  const version = fields.getUint32(8);
  if (version > VERSION) throw damaged(`its format is version ${version}, this Ottla reads up to ${VERSION}; use a newer Ottla`);
  const body = bytes.subarray(HEADER_BYTES);
  if (crc32c(body) !== fields.getUint32(12)) throw damaged("its checksum is wrong");
  const point = await decode(codecs, body).catch((error: unknown) => {
    throw damaged(`it cannot be decoded, or has more than ${MAX_POINT_BYTES} bytes`, error);
  });
  // If an object had the name of one point and the content of another, a collection would delete objects that the named point needs.
  if (point.barrier !== name.barrier) throw damaged(`it has restore point ${point.barrier}`);
  return point;
}

async function decode(codecs: Codecs, body: Uint8Array): Promise<pb.RestorePoint> {
  // The decoder's usual limit on list items is too low for a large point, so one more item is allowed for each compressed byte. That is
  // enough, because no two facts are equal, and so each fact takes more than a byte even when compressed.
  return pb.RestorePoint.decodeLarge(await codecs.decompress("gzip", body, MAX_POINT_BYTES), limits.listItems + body.length);
}

export interface ListedPoint extends PointName {
  /** By the store's clock. */
  readonly modifiedMs: number | undefined;
}

/** The restore points of a store, in the order of their numbers.
 * @param afterBarrier only later ones */
export async function listPoints(store: ObjectStore, signal: AbortSignal, afterBarrier = 0): Promise<ListedPoint[]> {
  const points: ListedPoint[] = [];
  const after = afterBarrier === 0 ? "" : pointKey({ barrier: afterBarrier, timeMs: 0 });
  for await (const { key, modifiedMs } of store.list(POINTS, after, signal)) {
    const name = parsePointKey(key);
    if (name !== null && name.barrier > afterBarrier) points.push({ ...name, modifiedMs });
  }
  // Some servers, such as Storj's, do not list in key order. Without sorting, the wrong point would be restored or kept as the oldest.
  return points.sort((one, other) => one.barrier - other.barrier);
}

/** @throws BackupError if the point is malformed */
export function cutOf({ cut }: pb.PointPartition): pb.PartitionCut {
  if (cut === undefined)
    throw new BackupError("DAMAGED_BACKUP", "Cannot use the restore point: it does not say where one of its partitions ends");
  return cut;
}
