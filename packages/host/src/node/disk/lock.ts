import fs from "node:fs/promises";
import path from "node:path";
import { type DirectoryLock, DiskError } from "@ottla/runtime";
import { takeKernelLock } from "./kernel-lock.ts";
import { claimLockFile } from "./lock-file.ts";
import { describeProcess, readIfExists, isRunning } from "./process-identity.ts";

/** The file that names the process which holds the directory. Older versions of Ottla use only this file. */
const LOCK_FILE = ".lock";
/** The directory that the kernel lock is taken in: a file lock, taken through LevelDB, that the kernel releases when the process ends. */
const KERNEL_LOCK = ".lock-kernel";
/**
 * A file in the kernel lock's directory that names the last holders of the kernel lock, one per line. It tells whether a leftover lock file
 * was written by such a holder, or by an older version of Ottla, which takes no kernel lock.
 */
const KERNEL_HOLDERS_FILE = "holder";

/**
 * LevelDB opens files on Windows with paths of at most 259 characters. The longest paths within a data directory, those of checkpoints, add
 * up to 50 characters.
 */
const MAX_PATH_LENGTH = process.platform === "win32" ? 200 : Infinity;

/**
 * Device and inode of the directories that this process has locked. The kernel lock does not keep out a second user in the same process.
 */
const lockedByThisProcess = new Set<string>();

/**
 * Older versions of Ottla did not run on Windows, so there the kernel lock alone decides. The lock file would be unreliable: on Windows it
 * holds only a pid, and pids are soon reused.
 */
const mayBeOlderVersion = process.platform !== "win32";

/**
 * Locks a directory for this process. The kernel lock is authoritative. Older versions of Ottla take no kernel lock, so their lock file is
 * respected as long as its process runs.
 */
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

/** Takes the kernel lock and then the lock file. Returns a function that releases both. */
async function lock(directory: string): Promise<() => Promise<void>> {
  const file = path.join(directory, LOCK_FILE);
  const self = await describeProcess(process.pid);
  const previousHolder = await readIfExists(file);
  // A process is described as "pid start-time boot-id", or by its pid alone where there is no /proc. A crashed process may have had the
  // same pid.
  const isSelfUnique = self.includes(" ");
  // If the lock file names this very process, another of its threads holds the lock.
  if (previousHolder === self && isSelfUnique) throw busy(directory, `process ${process.pid} holds it (this very process)`);
  const kernelLock = path.join(directory, KERNEL_LOCK);
  // `takeKernelLock` clears the directory if LevelDB cannot open it, but keeps the file that is named here.
  const unlock = await takeKernelLock(kernelLock, KERNEL_HOLDERS_FILE);
  if (unlock === null) throw busy(directory, await describeHolder(file));
  try {
    const holdersFile = path.join(kernelLock, KERNEL_HOLDERS_FILE);
    const kernelHolders = ((await readIfExists(holdersFile)) ?? "").split("\n");
    // If the process that wrote the lock file also held the kernel lock, it has exited, because the kernel lock was free.
    const exitedHolders = kernelHolders.filter((holder) => holder !== "" && holder === previousHolder);
    // List both the exited holder and this process before replacing the lock file. After a crash the lock file may name either of them, and
    // a process that is not listed would be mistaken for an older version of Ottla.
    await writeDurably(holdersFile, [...exitedHolders, self].join("\n"));
    // The process in the lock file still holds the directory only if it may be an older version and is running.
    const holds = async (other: string): Promise<boolean> =>
      mayBeOlderVersion && !exitedHolders.includes(other) && (await isRunning(other));
    // Writes `self` to the lock file, unless the file names a process for which `holds` is true; that process is then returned.
    const holder = await claimLockFile({ file, ownIdentity: self, isHolderAlive: holds });
    if (holder !== null) throw busy(directory, `process ${pidOf(holder)} holds it`);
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

function writeDurably(file: string, content: string): Promise<void> {
  // Not through a FileHandle: under Yarn's Plug'n'Play those cannot sync.
  return fs.writeFile(file, content, { mode: 0o644, flush: true });
}
