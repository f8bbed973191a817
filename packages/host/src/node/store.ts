import { readdir } from "node:fs/promises";
import path from "node:path";
import type { Level } from "level";
import { type Disk, DiskError, type Store, type StoreFactory, type StoreOperation } from "@ottla/runtime";
import { diskError, hasCode, lacksLocks, unwrapLevelError } from "./disk/errors.ts";
import { makeDirectories } from "./disk/make-directories.ts";
import { retryWhileHeld } from "./disk/retry-while-held.ts";
import { loadLevel } from "./load-level.ts";

type Db = Level<Uint8Array, Uint8Array>;

/**
 * About how much a scan reads at a time. With LevelDB's default of 16 KiB, a scan of a large store would go to the thread pool thousands of
 * times.
 */
const SCAN_BYTES = 1 << 18;

/** The size of LevelDB's write buffer for a cache: a store whose data can be rebuilt, and whose writes are not synced.
 * With the default of 4 MB, writing a gigabyte of larger values takes seven times as long. */
const CACHE_WRITE_BYTES = 32 << 20;

/** Key-value stores backed by LevelDB. The package `level` is loaded when the first store is opened. */
export function levelStores(disk: Disk): StoreFactory {
  // The file CURRENT names LevelDB's manifest. A directory without it holds no store.
  const exists = (directory: string): Promise<boolean> => disk.exists(path.join(directory, "CURRENT"));
  return {
    exists,
    async open(directory, { create }) {
      const storeExists = await exists(directory);
      if (create && (storeExists || (await holdsData(directory)))) throw new DiskError("create store", directory, "EEXIST");
      if (!create && !storeExists) throw new DiskError("open store", directory, "ENOENT");
      const { Level } = await loadLevel();
      try {
        if (create) await makeDirectories(directory);
        const db: Db = new Level(directory, { keyEncoding: "view", valueEncoding: "view", createIfMissing: create, errorIfExists: create });
        await openWithRetry(db, { createIfMissing: create, errorIfExists: create });
        if (create) {
          await disk.syncDirectory(directory);
          await disk.syncDirectory(path.dirname(directory));
        }
        return new LevelStore(directory, db, { sync: true });
      } catch (error) {
        throw diskError(create ? "create store" : "open store", directory, unwrapLevelError(error));
      }
    },
    async openCache(directory) {
      const { Level } = await loadLevel();
      try {
        const db: Db = new Level(directory, { keyEncoding: "view", valueEncoding: "view", writeBufferSize: CACHE_WRITE_BYTES });
        await openWithRetry(db);
        return new LevelStore(directory, db, { sync: false });
      } catch (error) {
        const cause = unwrapLevelError(error);
        throw lacksLocks(cause) ? new DiskError("open store", directory, "ENOLCK", cause) : diskError("open store", directory, cause);
      }
    },
    async remove(directory) {
      await disk.removeDirectory(directory);
      if (await disk.exists(path.dirname(directory))) await disk.syncDirectory(path.dirname(directory));
    },
    async rename(from, to) {
      if (await disk.exists(to)) {
        if ((await readdir(to)).length > 0) throw new DiskError(`rename store to ${path.basename(to)}:`, from, "EEXIST");
      }
      await disk.rename(from, to);
      await disk.syncDirectory(path.dirname(to));
      if (path.dirname(from) !== path.dirname(to)) await disk.syncDirectory(path.dirname(from));
    },
  };
}

/** Opens the database. On Windows it retries for a moment while another process has one of its files open. */
function openWithRetry(db: Db, options: { createIfMissing?: boolean; errorIfExists?: boolean } = {}): Promise<void> {
  return retryWhileHeld(
    () => db.open(options),
    (error) => hasCode(unwrapLevelError(error), "LEVEL_IO_ERROR"),
  );
}

/**
 * Whether the directory has tables or logs of LevelDB. Without the file CURRENT they belong to a damaged store, and creating a new one
 * would delete them. An interrupted creation leaves none.
 */
async function holdsData(directory: string): Promise<boolean> {
  const names = await readdir(directory).catch(() => []);
  return names.some((name) => /^\d+\.(ldb|sst|log)$/.test(name));
}

/**
 * The options for `batch.del` and `batch.put`, passed only for speed. The package `level` copies the options of each operation, then sets
 * these properties on the copy. That is slower for a property that the copy does not have yet, so all are there from the start.
 */
const DELETE = { type: "del", key: null, keyEncoding: "view" } as const;
const PUT = { type: "put", key: null, value: null, keyEncoding: "view", valueEncoding: "view" } as const;

class LevelStore implements Store {
  readonly #directory: string;
  readonly #db: Db;
  readonly #options: { readonly sync: boolean };
  /**
   * The error of a failed write. Later reads and writes throw it too, because LevelDB may lose acknowledged writes after such a failure.
   */
  #failure: DiskError | null = null;

  constructor(directory: string, db: Db, options: { readonly sync: boolean }) {
    this.#directory = directory;
    this.#db = db;
    this.#options = options;
  }

  async get(key: Uint8Array): Promise<Uint8Array | undefined> {
    this.#throwIfFailed();
    try {
      return await this.#db.get(key);
    } catch (error) {
      throw diskError("read store", this.#directory, unwrapLevelError(error));
    }
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    this.#throwIfFailed();
    try {
      return this.#db.getSync(key);
    } catch (error) {
      throw diskError("read store", this.#directory, unwrapLevelError(error));
    }
  }

  async *scan(range: { from?: Uint8Array; until?: Uint8Array } = {}): AsyncGenerator<[key: Uint8Array, value: Uint8Array]> {
    this.#throwIfFailed();
    const iterator = this.#db.iterator({
      ...(range.from === undefined ? {} : { gte: range.from }),
      ...(range.until === undefined ? {} : { lt: range.until }),
      highWaterMarkBytes: SCAN_BYTES,
    });
    try {
      for (;;) {
        const entries = await iterator.nextv(1000).catch((error: unknown) => {
          throw diskError("scan store", this.#directory, unwrapLevelError(error));
        });
        if (entries.length === 0) return;
        for (const entry of entries) yield entry;
      }
    } finally {
      await iterator.close();
    }
  }

  async batch(operations: readonly StoreOperation[]): Promise<void> {
    this.#throwIfFailed();
    try {
      const batch = this.#db.batch();
      for (const operation of operations)
        if (operation.type === "put") batch.put(operation.key, operation.value, PUT);
        else batch.del(operation.key, DELETE);
      await batch.write(this.#options);
    } catch (error) {
      this.#failure = diskError("write store", this.#directory, unwrapLevelError(error));
      throw this.#failure;
    }
  }

  async close(): Promise<void> {
    try {
      await this.#db.close();
    } catch (error) {
      throw diskError("close store", this.#directory, unwrapLevelError(error));
    }
  }

  #throwIfFailed(): void {
    if (this.#failure !== null) throw this.#failure;
  }
}
