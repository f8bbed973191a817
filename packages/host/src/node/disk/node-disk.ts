import fs from "node:fs";
import path from "node:path";
import { promisify } from "node:util";
import { type DirectoryLock, type Disk, DiskError, type DiskFile, type OpenMode, type OpenOptions } from "@ottla/runtime";
import { BlockSizes } from "./block-sizes.ts";
import { diskError, hasCode } from "./errors.ts";
import { HangGuard } from "./hang-guard.ts";
import { lockDirectory } from "./lock.ts";
import { makeDirectories } from "./make-directories.ts";
import { type LatencyTrackers, NodeFile, timed } from "./node-file.ts";
import { LatencyTracker, readLatencyTracker } from "./latency-tracker.ts";
import { syncThreads } from "./sync-threads.ts";
import { UncachedReads } from "./uncached-reads.ts";

const open = promisify(fs.open);
const close = promisify(fs.close);
const fsync = promisify(fs.fsync);
const { O_CREAT, O_EXCL, O_RDONLY, O_RDWR } = fs.constants;
/**
 * How a directory is opened to be synced. Windows can flush it only if it is open for writing, which Linux does not allow for directories.
 */
const DIRECTORY_ACCESS = process.platform === "win32" ? O_RDWR : O_RDONLY;

const flags: Record<OpenMode, number> = {
  read: O_RDONLY,
  write: O_RDWR,
  create: O_RDWR | O_CREAT,
  "create-new": O_RDWR | O_CREAT | O_EXCL,
};

/**
 * The file system of this machine. Only the owner has access to the files and directories that it creates. On Windows it must be wrapped in
 * a `WindowsDisk` to provide the guarantees of {@link Disk}.
 */
export class NodeDisk implements Disk {
  /** Finds the unit in which a file system counts its blocks, which `statfs` does not always report. */
  readonly #blockSizes = new BlockSizes();
  /** Shared by all files. They tell whether reads and writes are at present fast enough to be done synchronously. */
  readonly #latencies: LatencyTrackers = { read: readLatencyTracker(), write: new LatencyTracker(), hangs: new HangGuard() };
  readonly #uncached = new UncachedReads();

  open(file: string, mode: OpenMode, { background = false, uncached = false }: OpenOptions = {}): Promise<DiskFile> {
    // With more partitions than open files, every write reopens its segment. The thread pool would take thirty times as long for that.
    const isQuick = mode === "write" && !background && this.#latencies.read.isFast && this.#latencies.hangs.allowsBlocking;
    return withDiskError("open", file, async () => {
      const directFd = uncached && mode === "read" ? await this.#uncached.open(file) : null;
      if (directFd !== null)
        return new NodeFile(file, directFd, this.#latencies, { background: true, closesQuickly: false, uncached: this.#uncached });
      const fd = isQuick ? timed(this.#latencies.read, 0, () => fs.openSync(file, flags[mode])) : await open(file, flags[mode], 0o600);
      return new NodeFile(file, fd, this.#latencies, { background: background || uncached, closesQuickly: isQuick });
    });
  }

  async exists(file: string): Promise<boolean> {
    try {
      await fs.promises.stat(file);
      return true;
    } catch (error) {
      if (hasCode(error, "ENOENT") || hasCode(error, "ENOTDIR")) return false;
      throw diskError("exists", file, error);
    }
  }

  list(directory: string): Promise<string[]> {
    return withDiskError("list", directory, async () => (await fs.promises.readdir(directory)).sort());
  }

  makeDirectory(directory: string, { isPrivate = false }: { readonly isPrivate?: boolean } = {}): Promise<void> {
    return withDiskError("make directory", directory, async () => {
      if (isPrivate) await makePrivate(directory);
      else await makeDirectories(directory);
    });
  }

  remove(file: string): Promise<void> {
    return withDiskError("remove", file, () => fs.promises.unlink(file));
  }

  removeDirectory(directory: string): Promise<void> {
    return withDiskError("remove directory", directory, () => fs.promises.rm(directory, { recursive: true, force: true }));
  }

  rename(from: string, to: string): Promise<void> {
    return withDiskError(`rename to ${path.basename(to)}:`, from, () => fs.promises.rename(from, to));
  }

  syncDirectory(directory: string): Promise<void> {
    const sync = async (): Promise<void> => {
      const fd = await open(directory, DIRECTORY_ACCESS);
      try {
        await fsync(fd);
      } finally {
        await close(fd);
      }
    };
    // The directory is opened only in its turn, so that waiting syncs hold no file descriptors.
    return withDiskError("sync directory", directory, () => this.#latencies.hangs.watchSync(syncThreads.run(sync)));
  }

  space(file: string): Promise<{ freeBytes: number; totalBytes: number }> {
    return withDiskError("measure the space at", file, async () => {
      const found = await fs.promises.statfs(file);
      const unitBytes = await this.#blockSizes.of(file, found);
      return { freeBytes: found.bavail * unitBytes, totalBytes: found.blocks * unitBytes };
    });
  }

  lock(directory: string): Promise<DirectoryLock> {
    return withDiskError("lock", directory, () => lockDirectory(directory));
  }
}

async function withDiskError<T>(operation: string, file: string, run: () => Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    throw diskError(operation, file, error);
  }
}

/** Creates a directory with mode 0700, or restricts an existing directory to that mode.
 * @throws DiskError EACCES if another user owns the directory, or the symbolic link to it */
async function makePrivate(directory: string): Promise<void> {
  await makeDirectories(directory);
  const uid = process.getuid?.();
  if (uid === undefined) return; // on Windows a directory inherits the access rights of its parent
  const [found, link] = [await fs.promises.stat(directory), await fs.promises.lstat(directory)];
  if (found.uid !== uid || link.uid !== uid) throw new DiskError("make directory", directory, "EACCES");
  if ((found.mode & 0o077) !== 0) await fs.promises.chmod(directory, 0o700);
}
