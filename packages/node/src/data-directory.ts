import { join } from "node:path";
import { DiskError, type DirectoryLock, type Disk, type Logger } from "@ottla/host";
import { freeReserves } from "@ottla/log";
import { readMetaProperties, writeMetaProperties, type MetaProperties } from "./meta-properties.ts";
import { rejectUnfinishedRestore } from "./restore/restore-file.ts";

/**
 * The free space that a node needs to start, because it writes locks, checkpoints and the states of its logs. A node keeps reserve files
 * that set disk space aside (reserve.space). If less than this is free at the start, it gives back reserved space until there is enough.
 */
const START_BYTES = 1 << 20;

/** The explanation and remedy for each error code of the disk. */
const remedies = new Map([
  ["ENOSPC", "its disk is full: free some space there"],
  ["EDQUOT", "the disk quota is used up: raise it, free some space"],
  ["EROFS", "its file system is mounted read-only: mount it writable"],
  ["ENOLCK", "its file system has no file locks: mount it with locks"],
  ["ENAMETOOLONG", "its path has more than the 200 characters that Windows allows: set a shorter one"],
  ["EMFILE", "this process has too many open files: raise its limit (ulimit -n)"],
]);

/** The explanation for each error code with which creating the directory can fail. */
const createFailures = new Map([
  ["EEXIST", "it is a file"],
  ["ENOTDIR", "a part of its path is a file"],
  ["ENOENT", "no directory can be created there"],
]);

export const CONTROLLER = "controller";
export const LOG = "log";

/** The data directory of a node, which this process owns while it is open. */
export class DataDirectory implements AsyncDisposable {
  readonly path: string;
  readonly #disk: Disk;
  readonly #lock: DirectoryLock;
  #meta: MetaProperties;

  private constructor(disk: Disk, path: string, lock: DirectoryLock, meta: MetaProperties) {
    this.#disk = disk;
    this.path = path;
    this.#lock = lock;
    this.#meta = meta;
  }

  /**
   * Locks the directory and reads its meta.properties. Creates both at the first start.
   * @throws Error naming the path and the fix, if the directory is not writable, is in use, belongs to another node, or has a newer format
   */
  static async open(disk: Disk, path: string, nodeId: number, logger: Logger): Promise<DataDirectory> {
    const lock = await lockDirectory(disk, path);
    try {
      await rejectUnfinishedRestore(disk, path);
      const found = await readMetaProperties(disk, path);
      if (found && found.meta.nodeId !== nodeId)
        throw new Error(
          `Cannot use data directory ${path}: it belongs to node ${found.meta.nodeId}, this is node ${nodeId}; set node.id=${found.meta.nodeId} or another data.dir`,
        );
      const meta = found?.meta ?? { nodeId, clusterId: null };
      // meta.properties has a backup copy.
      if (found?.damage) logger.warn({ dataDir: path }, `${found.damage}; the node has repaired the file from its second copy`);
      if (!found || found.damage) await writeMetaProperties(disk, path, meta);
      return new DataDirectory(disk, path, lock, meta);
    } catch (error) {
      await lock.release();
      throw error instanceof DiskError ? unusable(path, error) : error;
    }
  }

  /** Null until the node has joined a cluster. */
  get clusterId(): string | null {
    return this.#meta.clusterId;
  }

  get controllerPath(): string {
    return join(this.path, CONTROLLER);
  }

  get logPath(): string {
    return join(this.path, LOG);
  }

  /** Binds the directory to its cluster, once that is known.
   * @throws Error when it already belongs to another one */
  async join(clusterId: string): Promise<void> {
    if (this.#meta.clusterId === clusterId) return;
    if (this.#meta.clusterId !== null)
      throw new Error(
        `Cannot use data directory ${this.path}: it belongs to cluster ${this.#meta.clusterId}, this is cluster ${clusterId}; set another data.dir`,
      );
    this.#meta = { ...this.#meta, clusterId };
    await writeMetaProperties(this.#disk, this.path, this.#meta);
  }

  /** Turns an error that made the node's start fail into one with a remedy, if the cause is a disk that is full or not writable. */
  explain(error: unknown): unknown {
    for (let cause = error; cause instanceof Error; cause = cause.cause)
      if (cause instanceof DiskError && remedies.has(cause.code)) return unusable(this.path, cause);
    return error;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#lock.release();
  }
}

/** Creates the directory if it is missing. */
export async function lockDirectory(disk: Disk, path: string): Promise<DirectoryLock> {
  try {
    await disk.makeDirectory(path).catch((error: unknown) => {
      const reason = error instanceof DiskError ? createFailures.get(error.code) : undefined;
      if (reason === undefined) throw error;
      throw new Error(`Cannot use data directory ${path}: ${reason}; set another data.dir`, { cause: error });
    });
    // On a full disk, the lock file needs space that the reserve files hold.
    await freeReserves(disk, [join(path, LOG), join(path, CONTROLLER, "raft")], START_BYTES);
    return await disk.lock(path);
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    if (error.code === "EBUSY")
      throw new Error(`Cannot use data directory ${path}: ${error.message}; stop that process or set another data.dir`, { cause: error });
    throw unusable(path, error);
  }
}

function unusable(path: string, error: DiskError): Error {
  // The remedy for EIO is here and not in `remedies`, because `explain` replaces every error that `remedies` lists. An EIO error later in
  // the start must keep its own message, which names the file that failed.
  const fallback =
    error.code === "EIO" ? "its disk has failed: check the system log and repair the disk" : "make it writable for this user";
  return new Error(`Cannot use data directory ${path}: ${error.code}; ${remedies.get(error.code) ?? fallback} or set another data.dir`, {
    cause: error,
  });
}
