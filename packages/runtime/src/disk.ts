/** A failed disk operation. `code` is the operating system's error code, such as ENOSPC for a full disk or EIO for a broken one. */
export class DiskError extends Error {
  readonly code: string;
  readonly path: string;

  constructor(operation: string, path: string, code: string, cause?: unknown) {
    super(`${operation} ${path} failed: ${code}`, { cause });
    this.name = "DiskError";
    this.code = code;
    this.path = path;
  }
}

/** An open file. Positions and sizes are in bytes. After `close` every method rejects with EBADF. */
export interface DiskFile {
  readonly path: string;
  size(): Promise<number>;
  /** Reads from `position` until `into` is full or the file ends.
   * @returns the number of bytes read */
  read(into: Uint8Array, position: number): Promise<number>;
  /** Like {@link read}, but blocks the event loop until the disk has answered. */
  readSync(into: Uint8Array, position: number): number;
  /**
   * Writes the parts one after the other, beginning at `position`. After a rejection any portion of the data may have been written. The
   * caller must not change the parts before the promise settles.
   */
  write(parts: readonly Uint8Array[], position: number): Promise<void>;
  truncate(size: number): Promise<void>;
  /**
   * Calls fdatasync: once it resolves, the content and the size survive a power failure. Never retry a failed sync: the kernel may have
   * dropped the data and would report success (fsyncgate).
   */
  sync(): Promise<void>;
  close(): Promise<void>;
}

/**
 * `write` opens an existing file for reading and writing. `create` also creates the file if it does not exist; `create-new` rejects with
 * EEXIST if it does.
 */
export type OpenMode = "read" | "write" | "create" | "create-new";

export interface OpenOptions {
  /**
   * Whether the file serves background work. Its operations then never block the event loop. Operations on other files may run
   * synchronously while the disk is fast, because that costs less.
   */
  readonly background?: boolean;
  /**
   * With the mode `read`: whether `read` goes past the page cache, where the system allows it. The disk itself then answers, and nothing is
   * evicted from the cache. Such a file serves background work, and has no `readSync`.
   */
  readonly uncached?: boolean;
}

/** The lock of a process on a directory. The operating system releases it when the process dies. */
export interface DirectoryLock {
  release(): Promise<void>;
}

/**
 * The file system, real or simulated; all paths are absolute. Methods reject with {@link DiskError}. A created, renamed or removed name
 * survives a power failure only after `syncDirectory` of its parent directory.
 */
export interface Disk {
  open(path: string, mode: OpenMode, options?: OpenOptions): Promise<DiskFile>;
  exists(path: string): Promise<boolean>;
  /** The names of the entries, sorted. Rejects with ENOENT if the directory does not exist. */
  list(directory: string): Promise<string[]>;
  /** Creates the directory and its missing parents. Does nothing if it exists.
   * @param options.isPrivate whether only the user of this process may access the directory. Rejects with EACCES if another user owns it */
  makeDirectory(path: string, options?: { readonly isPrivate?: boolean }): Promise<void>;
  /** Removes a file. */
  remove(path: string): Promise<void>;
  /** Removes a directory and everything below it. Does nothing if it does not exist. */
  removeDirectory(path: string): Promise<void>;
  /** Renames atomically within one file system, and replaces a file that has the new name. */
  rename(from: string, to: string): Promise<void>;
  syncDirectory(path: string): Promise<void>;
  /** The free bytes that this process may still write on the file system of `path`, and the size of that file system. */
  space(path: string): Promise<{ freeBytes: number; totalBytes: number }>;
  /** @throws DiskError EBUSY when another live process holds the lock; the message names its pid */
  lock(directory: string): Promise<DirectoryLock>;
}
