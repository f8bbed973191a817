// The object store of a restored cluster, which gets a copy of the tiered partitions' objects.

import { forEachConcurrently, type ObjectStore, pushTo } from "@ottla/host";
import { crc32c, type pb } from "@ottla/protocol";
import { BackupError, blobReader, blobsOfUpload, DamagedObjectError, listOwnership } from "@ottla/remote";
import { overlapOf } from "./overlap.ts";

const PARTITIONS_AT_ONCE = 32;
const OBJECTS_AT_ONCE = 12;

/** @param clusterId of an earlier attempt, which may have claimed the store; null if there was none
 * @throws BackupError unless the new cluster may have the store for itself */
export async function checkNewStore(store: ObjectStore, source: ObjectStore, clusterId: string | null, signal: AbortSignal): Promise<void> {
  const reject = (why: string): never => {
    throw new BackupError(
      "UNUSABLE_STORE",
      `Cannot use ${store.url} as the store of the restored cluster: ${why}; give a new, empty prefix`,
    );
  };
  const overlap = overlapOf(store.url, source.url);
  if (overlap === "same") reject("it is the backup that is being restored");
  if (overlap === "inside") reject(`it is inside the backup ${source.url}`);
  if (overlap === "around") reject(`it contains the backup ${source.url}`);
  const { claims } = await listOwnership(store, signal);
  const foreign = claims.find((claim) => claim.clusterId !== clusterId);
  if (foreign !== undefined) reject(`it belongs to cluster ${foreign.clusterId}`);
  if (claims.length === 0) for await (const { key } of store.list("", "", signal)) reject(`it is not empty (${key})`);
}

/** The objects that partitions need from their cuts' start offsets on, each with the blobs that are needed of it. */
export async function objectsOf(
  source: ObjectStore,
  partitions: readonly { readonly cut: pb.PartitionCut; readonly upload: pb.RemoteUpload | undefined }[],
  signal: AbortSignal,
): Promise<Map<string, pb.BlobRef[]>> {
  const read = blobReader(source, signal);
  const objects = new Map<string, pb.BlobRef[]>();
  const add = (blob: pb.BlobRef): void => {
    if (blob.length === 0) return;
    pushTo(objects, blob.key, blob);
  };
  await forEachConcurrently(partitions, PARTITIONS_AT_ONCE, async ({ cut, upload }) => {
    for await (const blob of blobsOfUpload(read, upload, cut.startOffset)) add(blob);
  });
  return objects;
}

/** Removes from `objects` those that an earlier attempt has copied.
 * @returns their size */
export async function skipCopied(store: ObjectStore, objects: Map<string, unknown>, signal: AbortSignal): Promise<number> {
  let bytes = 0;
  for await (const { key, sizeBytes } of store.list("", "", signal)) if (objects.delete(key)) bytes += sizeBytes;
  return bytes;
}

/** Copies whole objects under their own keys, so that the manifests stay valid.
 * @param onCopied called with the needed blobs of each object
 * @returns the size of the objects
 * @throws DamagedObjectError, ObjectStoreError */
export async function copyObjects(
  source: ObjectStore,
  store: ObjectStore,
  objects: ReadonlyMap<string, readonly pb.BlobRef[]>,
  signal: AbortSignal,
  onCopied: (blobs: readonly pb.BlobRef[]) => void,
): Promise<number> {
  let copiedBytes = 0;
  await forEachConcurrently(objects, OBJECTS_AT_ONCE, async ([key, blobs]) => {
    const bytes = await source.get(key, null, signal);
    for (const { position, length, crc } of blobs)
      if (position + length > bytes.length || crc32c(bytes.subarray(position, position + length)) !== crc)
        throw new DamagedObjectError(source.url, key, `the checksum of bytes ${position} to ${position + length - 1} is wrong`);
    await store.put(key, [bytes], signal);
    onCopied(blobs);
    copiedBytes += bytes.length;
  });
  return copiedBytes;
}
