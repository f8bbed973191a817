import { type Disk, type DiskFile, Fifo, type OpenMode } from "@ottla/host";
import { isOutOfFiles } from "../errors.ts";

/** An open file. It stays open after its last use until it is evicted to make room for another. */
export interface OpenFile {
  readonly path: string;
  readonly file: DiskFile;
  users: number;
  /** Whether it was used again since it took its place in the order of eviction. */
  wasUsed: boolean;
  /**
   * Whether the file was written to since its last sync began. If so, it is synced before it is closed: a later sync through a new file
   * descriptor might not report that the kernel failed to write the data to the disk. Writes that the journal has a copy of
   * do not count.
   */
  unsynced: boolean;
  /** Set by `closeWithoutSync` and `closeAfterSync`: the file is not handed out again, and is closed when its last user releases it. */
  closesOnRelease: boolean;
}

/**
 * The open files of a log directory, at most `limit`. One that was not used lately is closed first; if all are in use, the next open waits.
 * Do not open a second file while you use one: that could deadlock.
 */
export class OpenFiles {
  readonly #disk: Disk;
  readonly #limit: number;
  readonly #onSyncFailed: (error: unknown) => void;
  /** The open files by path, in the order of eviction. */
  readonly #open = new Map<string, OpenFile>();
  readonly #opening = new Map<string, Promise<OpenFile>>();
  readonly #closing = new Set<Promise<void>>();
  /** The errors of failed syncs, by path. They outlast the closing of their files. */
  readonly #failedSyncs = new Map<string, unknown>();
  #opensInFlight = 0;
  /** Wakes the opens that wait for a free slot. Files that are open, being opened or being closed each take one of the `limit` slots. */
  readonly #waiting = new Fifo<() => void>();

  constructor(disk: Disk, limit: number, onSyncFailed: (error: unknown) => void) {
    this.#disk = disk;
    this.#limit = limit;
    this.#onSyncFailed = onSyncFailed;
  }

  get count(): number {
    return this.#open.size;
  }

  /** Returns the file if it is open already. Call `release` after use. */
  acquireIfOpen(path: string): OpenFile | null {
    const open = this.#open.get(path);
    if (open === undefined) return null;
    open.wasUsed = true;
    open.users++;
    return open;
  }

  async acquire(path: string, mode: OpenMode): Promise<OpenFile> {
    for (;;) {
      const existing = this.acquireIfOpen(path);
      if (existing !== null) return existing;
      const opening = this.#opening.get(path);
      if (opening === undefined) break;
      await opening;
    }
    const opening = this.#openNow(path, mode);
    this.#opening.set(path, opening);
    try {
      return await opening;
    } finally {
      this.#opening.delete(path);
    }
  }

  release(open: OpenFile): void {
    open.users--;
    if (open.users > 0) return;
    if (open.closesOnRelease) void this.#close(open);
    else if (this.#waiting.length > 0) void this.#evict();
  }

  /** Syncs a file. After one failure it always rejects: the kernel may have dropped the data, and would report success. */
  async sync(open: OpenFile): Promise<void> {
    open.unsynced = false;
    if (!this.#failedSyncs.has(open.path)) await open.file.sync().catch((error: unknown) => this.#failedSyncs.set(open.path, error));
    if (this.#failedSyncs.has(open.path)) throw this.#failedSyncs.get(open.path);
  }

  /** Closes the file without a sync once its last user has released it. For files that are about to be deleted. */
  closeWithoutSync(path: string): void {
    const open = this.#open.get(path);
    if (open === undefined) return;
    this.#open.delete(path);
    open.closesOnRelease = true;
    open.unsynced = false;
    if (open.users === 0) void this.#close(open);
  }

  /**
   * Like {@link closeWithoutSync}, but first waits for an open of this path that is in flight. For a file that is replaced by another of
   * the same name.
   */
  async forgetAfterPendingOpen(path: string): Promise<void> {
    await this.#opening.get(path)?.catch(() => undefined);
    this.closeWithoutSync(path);
  }

  /** Syncs and closes the file once its last user has released it. */
  closeAfterSync(path: string): void {
    const open = this.#open.get(path);
    if (open === undefined) return;
    this.#open.delete(path);
    open.closesOnRelease = true;
    if (open.users === 0) void this.#close(open);
  }

  /**
   * Runs an operation that opens a file. If the process is out of file descriptors (sockets use them too), closes unused files and tries
   * again.
   */
  async retryIfOutOfFiles<T>(run: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await run();
      } catch (error) {
        const closing = isOutOfFiles(error) ? this.#evict() : null;
        if (closing === null) throw error;
        await closing;
      }
    }
  }

  async close(): Promise<void> {
    for (const open of this.#open.values()) void this.#close(open);
    this.#open.clear();
    await Promise.all(this.#closing);
  }

  async #openNow(path: string, mode: OpenMode): Promise<OpenFile> {
    while (this.#open.size + this.#closing.size + this.#opensInFlight >= this.#limit) {
      void this.#evict();
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
    this.#opensInFlight++;
    try {
      const open: OpenFile = {
        path,
        file: await this.retryIfOutOfFiles(() => this.#disk.open(path, mode)),
        // The caller counts as a user from the start, or another open could evict the file before the caller has it.
        users: 1,
        wasUsed: false,
        unsynced: false,
        closesOnRelease: false,
      };
      this.#open.set(path, open);
      return open;
    } catch (error) {
      // The failed open has freed its slot for the next one.
      this.#waiting.shift()?.();
      throw error;
    } finally {
      this.#opensInFlight--;
    }
  }

  /** Starts closing a file that is not in use. Returns null if there is none. */
  #evict(): Promise<void> | null {
    for (const open of this.#open.values()) {
      if (open.users > 0) continue;
      this.#open.delete(open.path);
      if (!open.wasUsed) return this.#close(open);
      // It moves to the end, where this loop meets it again. Moving it at each use would cost every write two changes of the map.
      open.wasUsed = false;
      this.#open.set(open.path, open);
    }
    return null;
  }

  #close(open: OpenFile): Promise<void> {
    const closing = this.#syncAndClose(open).finally(() => {
      this.#closing.delete(closing);
      this.#waiting.shift()?.();
    });
    this.#closing.add(closing);
    return closing;
  }

  async #syncAndClose(open: OpenFile): Promise<void> {
    if (open.unsynced) await this.sync(open).catch(this.#onSyncFailed);
    // A failed close loses nothing: the data are synced, or the file is being deleted.
    await open.file.close().catch(() => undefined);
  }
}
