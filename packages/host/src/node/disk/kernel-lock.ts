import fs from "node:fs/promises";
import path from "node:path";
import { DiskError } from "@ottla/runtime";
import { loadLevel } from "../load-level.ts";
import { diskError, hasCode, lacksLocks, unwrapLevelError } from "./errors.ts";
import { retryWhileHeld } from "./retry-while-held.ts";

/** The file that LevelDB locks with fcntl. Never remove it: a second process could then lock a new file of the same name. */
const LOCKED_FILE = "LOCK";

/**
 * Takes a kernel lock on a directory by opening an empty LevelDB store in it, because Node.js has no API for file locks. The kernel
 * releases the lock when the process ends, and the lock also works across containers. Do not call this again while this process holds the
 * lock: LevelDB would fail, and release the lock.
 * @returns a function that releases the lock, or null if another process holds it
 */
export async function takeKernelLock(directory: string): Promise<(() => Promise<void>) | null> {
  const { Level } = await loadLevel();
  // The directory is created here, because LevelDB would report missing permissions as a missing directory.
  await fs.mkdir(directory).catch((error: unknown) => {
    if (!hasCode(error, "EEXIST")) throw error;
  });
  const isLocked = (error: unknown): boolean => hasCode(unwrapLevelError(error), "LEVEL_LOCKED");
  const open = async (): Promise<() => Promise<void>> => {
    const store = new Level(directory);
    await store.open();
    return () => store.close();
  };
  for (let isRetry = false; ; isRetry = true) {
    try {
      // On Windows this retries for about a second, because a process that was just killed may still have the files open.
      return await retryWhileHeld(open, isLocked);
    } catch (error) {
      const cause = unwrapLevelError(error);
      // The file system does not support locks.
      if (lacksLocks(cause)) throw new DiskError("lock", directory, "ENOLCK", cause);
      if (isLocked(error)) return null;
      if (isRetry) throw diskError("lock", directory, cause);
      // A power failure may leave a store that does not open. Its files can be removed, because it holds no data.
      for (const name of await fs.readdir(directory)) if (name !== LOCKED_FILE) await fs.rm(path.join(directory, name), { force: true });
    }
  }
}
