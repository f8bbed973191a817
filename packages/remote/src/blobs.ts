import type { ObjectStore } from "@ottla/host";
import { crc32c, type pb } from "@ottla/protocol";
import { DamagedObjectError } from "./errors.ts";

/** Returns the verified bytes of a blob, from a store or a cache. A missing reference is an empty blob. */
export type BlobReader = (blob: pb.BlobRef | undefined) => Promise<Uint8Array>;

/** The reader throws ObjectStoreError, DamagedObjectError, or the signal's reason. */
export function blobReader(store: ObjectStore, signal: AbortSignal): BlobReader {
  return async (blob) => {
    if (blob === undefined || blob.length === 0) return new Uint8Array(0);
    const { key, position, length, crc } = blob;
    const bytes = await store.get(key, { position, length }, signal);
    if (bytes.length !== length) throw new DamagedObjectError(store.url, key, `it ends before byte ${position + length}`);
    if (crc32c(bytes) !== crc)
      throw new DamagedObjectError(store.url, key, `the checksum of bytes ${position} to ${position + length - 1} is wrong`);
    return bytes;
  };
}
