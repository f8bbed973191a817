import { type ByteRange, type ObjectStore, ObjectStoreError } from "@ottla/host";
import { crc32c, type pb } from "@ottla/protocol";
import { DamagedObjectError } from "./errors.ts";

/**
 * Returns the bytes of a blob (a range of an object) after verifying their checksum. They come from a store or a cache. If `blob` is
 * undefined, the result is empty.
 */
export type BlobReader = (blob: pb.BlobRef | undefined) => Promise<Uint8Array>;

type Source = Pick<ObjectStore, "url" | "get">;

/** The reader throws DamagedObjectError, also for a missing object; ObjectStoreError; or the signal's reason. */
export function blobReader(store: Source, signal: AbortSignal): BlobReader {
  return async (blob) => {
    if (blob === undefined || blob.length === 0) return new Uint8Array(0);
    const { key, position, length, crc } = blob;
    const bytes = await getNeeded(store, key, { position, length }, signal);
    if (bytes.length !== length) throw new DamagedObjectError(store.url, key, `it ends before byte ${position + length}`);
    if (crc32c(bytes) !== crc)
      throw new DamagedObjectError(store.url, key, `the checksum of bytes ${position} to ${position + length - 1} is wrong`);
    return bytes;
  };
}

async function getNeeded(store: Source, key: string, range: ByteRange, signal: AbortSignal): Promise<Uint8Array> {
  try {
    return await store.get(key, range, signal);
  } catch (error) {
    throw isLost(error) ? new DamagedObjectError(store.url, key, "the object is missing", error) : error;
  }
}

/** Whether an error says that an object is missing or damaged, and not only that the store failed. */
export function isLost(error: unknown): boolean {
  return error instanceof DamagedObjectError || (error instanceof ObjectStoreError && error.kind === "missing");
}

/** The result of a read, or null if its object is missing or damaged. */
export async function unlessLost<T>(read: Promise<T>): Promise<T | null> {
  try {
    return await read;
  } catch (error) {
    if (isLost(error)) return null;
    throw error;
  }
}
