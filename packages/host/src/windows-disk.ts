import { dirname, join } from "node:path";
import {
  type Clock,
  delay,
  type DirectoryLock,
  type Disk,
  DiskError,
  type DiskFile,
  doublingMs,
  type OpenMode,
  type OpenOptions,
} from "@ottla/runtime";

/**
 * How long an operation is retried while its file is held open by another program, such as a virus scanner, or by a read in flight in this
 * process.
 */
const HELD_MAX_MS = 5_000;
const FIRST_PAUSE_MS = 5;

/** The error codes of Windows when a process has the file open in a mode that forbids the operation. */
const HELD_CODES = ["EBUSY", "EPERM", "EACCES"];
/** For removing a directory: a removed file stays in its directory until the last program closes it, so ENOTEMPTY is retried too. */
const HELD_OR_NOT_EMPTY_CODES = [...HELD_CODES, "ENOTEMPTY"];
const DISK_FULL_CODES = ["ENOSPC", "EDQUOT"];

/** The name prefix of the temporary files that `syncDirectory` creates and flushes. */
const FLUSHED_PREFIX = ".flushed-";
/** The prefix of the temporary name that `remove` gives a file before removing it. */
const REMOVED_PREFIX = ".removed-";

/**
 * Provides the guarantees of {@link Disk} on Windows, on top of a disk that forwards each call unchanged to the system. Wraps both real and
 * simulated disks.
 * @see docs/internals/adr/0020-names-on-windows.md
 */
export class WindowsDisk implements Disk {
  readonly #disk: Disk;
  readonly #clock: Clock;
  /** Counts the changes of directory entries. It starts at 1, because an earlier process may have left changes that are not durable. */
  #changeCount = 1;
  /** How many of the changes are durable. */
  #durableChangeCount = 0;
  /** How many temporary files were created so far. The next one gets this number in its name. */
  #temporaryCount = 0;
  /** The temporary files that this object is using. Any others on the disk are leftovers, such as from a crash. */
  readonly #temporary = new Set<string>();

  constructor(disk: Disk, clock: Clock) {
    this.#disk = disk;
    this.#clock = clock;
  }

  open(path: string, mode: OpenMode, options?: OpenOptions): Promise<DiskFile> {
    const open = (): Promise<DiskFile> => this.#disk.open(path, mode, options);
    return mode === "create" || mode === "create-new" ? this.#change(open) : this.#retryWhileHeld(open);
  }

  exists(path: string): Promise<boolean> {
    return this.#disk.exists(path);
  }

  /** Hides the temporary files, and removes those that are leftovers. */
  async list(directory: string): Promise<string[]> {
    const names = await this.#disk.list(directory);
    const isTemporary = (name: string): boolean => name.startsWith(FLUSHED_PREFIX) || name.startsWith(REMOVED_PREFIX);
    for (const path of names.filter(isTemporary).map((name) => join(directory, name)))
      if (!this.#temporary.has(path)) await this.#disk.remove(path).catch(() => {}); // the next `list` tries again
    return names.filter((name) => !isTemporary(name));
  }

  makeDirectory(path: string, options?: { readonly isPrivate?: boolean }): Promise<void> {
    return this.#change(() => this.#disk.makeDirectory(path, options));
  }

  /**
   * Renames the file before removing it, so that its name is free at once. On Windows a removed file keeps its name until the last program
   * closes it.
   */
  async remove(path: string): Promise<void> {
    const removed = join(dirname(path), `${REMOVED_PREFIX}${this.#temporaryCount++}`);
    this.#temporary.add(removed);
    try {
      await this.#change(() => this.#disk.rename(path, removed));
      await this.#change(() => this.#disk.remove(removed)).catch(async (error: unknown) => {
        await this.#disk.rename(removed, path);
        throw error;
      });
    } catch (error) {
      // A rename may need disk space for the new name. If the disk is full, remove the file without renaming it.
      if (hasCode(error, DISK_FULL_CODES)) return await this.#change(() => this.#disk.remove(path));
      throw error instanceof DiskError ? new DiskError("remove", path, error.code, error) : error;
    } finally {
      this.#temporary.delete(removed);
    }
  }

  removeDirectory(path: string): Promise<void> {
    return this.#change(() => this.#disk.removeDirectory(path), HELD_OR_NOT_EMPTY_CODES);
  }

  rename(from: string, to: string): Promise<void> {
    return this.#change(() => this.#disk.rename(from, to));
  }

  /**
   * Makes changes of directory entries durable in two ways, either of which should be enough:
   * 1. If there are new changes, it creates and flushes a temporary file. NTFS journals all such changes of a volume in order, and flushing
   *    a new file writes the journal up to that file's creation. So this covers the changes in all directories.
   * 2. It flushes the directory. Microsoft documents that this works, but only on NTFS, and a program cannot verify it.
   */
  async syncDirectory(directory: string): Promise<void> {
    const changeCount = this.#changeCount;
    if (this.#durableChangeCount < changeCount && (await this.#flushNewFile(directory)))
      this.#durableChangeCount = Math.max(this.#durableChangeCount, changeCount);
    await this.#retryWhileHeld(() => this.#disk.syncDirectory(directory), ["EBUSY"]);
  }

  space(path: string): Promise<{ freeBytes: number; totalBytes: number }> {
    return this.#disk.space(path);
  }

  lock(directory: string): Promise<DirectoryLock> {
    return this.#disk.lock(directory);
  }

  /** @returns false if the disk has no room for the file */
  async #flushNewFile(directory: string): Promise<boolean> {
    const file = await this.#createTemporary(directory);
    if (file === null) return false;
    try {
      await file.sync();
    } finally {
      await file.close();
      await this.#disk.remove(file.path).catch(() => {}); // the next `list` of the directory tries again
      this.#temporary.delete(file.path);
    }
    return true;
  }

  async #createTemporary(directory: string): Promise<DiskFile | null> {
    for (;;) {
      const path = join(directory, `${FLUSHED_PREFIX}${this.#temporaryCount++}`);
      this.#temporary.add(path);
      try {
        return await this.#disk.open(path, "create-new");
      } catch (error) {
        this.#temporary.delete(path);
        if (hasCode(error, DISK_FULL_CODES)) return null; // not an error: a deletion on a full disk must be able to sync its directory
        if (!hasCode(error, ["EEXIST"])) throw error; // on EEXIST try the next name: a crash or another process has left this one
      }
    }
  }

  /** Runs an operation that changes directory entries, with retries, and counts it for `syncDirectory`. */
  async #change<T>(run: () => Promise<T>, retriableCodes = HELD_CODES): Promise<T> {
    try {
      return await this.#retryWhileHeld(run, retriableCodes);
    } finally {
      this.#changeCount++;
    }
  }

  /** Retries an operation with exponential backoff while it fails because the file is held open. */
  async #retryWhileHeld<T>(run: () => Promise<T>, retriableCodes = HELD_CODES): Promise<T> {
    const endMs = this.#clock.monotonicMs() + HELD_MAX_MS;
    for (let attempt = 1; ; attempt++) {
      const pauseMs = doublingMs(attempt, { firstMs: FIRST_PAUSE_MS, maxMs: Infinity });
      try {
        return await run();
      } catch (error) {
        if (!hasCode(error, retriableCodes) || this.#clock.monotonicMs() + pauseMs > endMs) throw error;
      }
      await delay(this.#clock, pauseMs);
    }
  }
}

function hasCode(error: unknown, codes: readonly string[]): boolean {
  return error instanceof DiskError && codes.includes(error.code);
}
