import { DamagedObjectError } from "@ottla/remote";

const MAX_ATTEMPTS = 3;

/**
 * Repeats a read that misses an object. While a read waits, uploads can replace its manifest, and the collection can delete what only that
 * one referred to. An object is lost only if a manifest still refers to it after it was missed.
 * @param read begins at the current manifest
 * @throws DamagedObjectError only for such an object
 */
export async function withConfirmedLoss<T>(read: () => Promise<T>): Promise<T> {
  let missed: DamagedObjectError | null = null;
  for (let attempt = 1; attempt <= MAX_ATTEMPTS; attempt++) {
    try {
      return await read();
    } catch (error) {
      if (!(error instanceof DamagedObjectError) || error.key === missed?.key) throw error;
      missed = error;
    }
  }
  throw new Error("its manifest is replaced faster than it can be read; raise remote.backup.retention.ms or remote.storage.cache.bytes", {
    cause: missed,
  });
}
