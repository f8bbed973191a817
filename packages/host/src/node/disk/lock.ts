import fs from "node:fs/promises";
import path from "node:path";
import { type DirectoryLock, DiskError } from "@ottla/runtime";
import { takeKernelLock } from "./kernel-lock.ts";
import { describeProcess, readIfExists, isRunning } from "./process-identity.ts";

/** The file that names the process which holds the directory. */
const LOCK_FILE = ".lock";
/** The directory that the kernel lock is taken in: a file lock, taken through LevelDB, that the kernel releases when the process ends. */
const KERNEL_LOCK = ".lock-kernel";

/**
 * LevelDB opens files on Windows with paths of at most 259 characters. The longest paths within a data directory, those of checkpoints, add
 * up to 50 characters.
 */
const MAX_PATH_LENGTH = process.platform === "win32" ? 200 : Infinity;

/**
 * Device and inode of the directories that this process has locked. The kernel lock does not keep out a second user in the same process.
 */
const lockedByThisProcess = new Set<string>();

/** Locks a directory for this process. The kernel lock alone decides between processes; the lock file only names the holder. */
export async function lockDirectory(directory: string): Promise<DirectoryLock> {
  if (directory.length > MAX_PATH_LENGTH) throw new DiskError("lock", directory, "ENAMETOOLONG");
  const { dev, ino } = await fs.stat(directory, { bigint: true });
  const identity = `${dev}:${ino}`;
  if (lockedByThisProcess.has(identity)) throw busy(directory, `process ${process.pid} holds it (this very process)`);
  lockedByThisProcess.add(identity);
  try {
    const unlock = await lock(directory);
    let released = false;
    return {
      async release() {
        if (released) return;
        released = true;
        await unlock();
        lockedByThisProcess.delete(identity);
      },
    };
  } catch (error) {
    lockedByThisProcess.delete(identity);
    throw error;
  }
}

/** Takes the kernel lock and writes the lock file. Returns a function that releases both. */
async function lock(directory: string): Promise<() => Promise<void>> {
  const file = path.join(directory, LOCK_FILE);
  const self = await describeProcess(process.pid);
  const previousHolder = await readIfExists(file);
  // A process is described as "pid start-time boot-id", or by its pid alone where there is no /proc. A crashed process may have had the
  // same pid.
  const isSelfUnique = self.includes(" ");
  // If the lock file names this very process, another of its threads holds the lock.
  if (previousHolder === self && isSelfUnique) throw busy(directory, `process ${process.pid} holds it (this very process)`);
  const unlock = await takeKernelLock(path.join(directory, KERNEL_LOCK));
  if (unlock === null) throw busy(directory, await describeHolder(file));
  try {
    // A file that a crash has left may belong to another user.
    await fs.rm(file, { force: true });
    await fs.writeFile(file, self, { flag: "wx" });
  } catch (error) {
    await unlock();
    throw error;
  }
  return async () => {
    if ((await readIfExists(file)) === self) await fs.unlink(file);
    await unlock();
  };
}

async function describeHolder(file: string): Promise<string> {
  const holder = await readIfExists(file);
  if (holder === null) return "another process holds it";
  return `process ${pidOf(holder)} ${(await isRunning(holder)) ? "" : "of another container or pid namespace "}holds it`;
}

function busy(directory: string, why: string): DiskError {
  const error = new DiskError("lock", directory, "EBUSY");
  error.message = `lock ${directory} failed: EBUSY: ${why}`;
  return error;
}

function pidOf(holder: string): string {
  return holder.split(" ")[0] ?? holder;
}
