import assert from "node:assert";
import { randomUUID } from "node:crypto";
import fs from "node:fs/promises";
import path from "node:path";
import {
  type ByteRange,
  type Clock,
  deadline,
  type Disk,
  Limiter,
  type ListedObject,
  messageOf,
  type ObjectStore,
  ObjectStoreError,
} from "@ottla/runtime";
import { assertObjectKey, isObjectKey } from "../../object-key.ts";
import { hasCode } from "../disk/errors.ts";
import { makeDirectories } from "../disk/make-directories.ts";
import { restrictToOwner } from "../owner-only.ts";

const DEADLINE_MS = 120_000;
/** The folder of the files that are being written. Its name is not a key. */
const UPLOADS = ".uploads";
/** After this time, an unfinished upload counts as abandoned. */
const ABANDONED_MS = 3_600_000;
/** How many files are measured or removed under one deadline. */
const BATCH_FILES = 200;
const RENAME_TRIES = 5;
/** Node.js aborts the process at a read of 2 GiB. */
const MAX_READ_BYTES = 1024 * 1024 * 1024;
const REFUSED_CODES = ["EACCES", "EPERM", "EROFS", "ENOTDIR", "EEXIST"];

/** Calls to a dead NFS server hold their threads. The logs need the other threads of the process. */
const threads = new Limiter(Number(process.env["UV_THREADPOOL_SIZE"]) >= 16 ? 6 : 2);

/** An object store in a directory, which several machines may share: each object is a file. It needs no locks. */
export class DirectoryStore implements ObjectStore {
  readonly url: string;
  readonly #root: string;
  readonly #disk: Disk;
  readonly #clock: Clock;
  /** Only the owner has access, unless the umask is 007: that is how nodes of different users share a directory through their group. */
  readonly #isForGroup = (process.umask() & 0o077) === 0o007;
  readonly #folderMode = this.#isForGroup ? 0o770 : 0o700;
  /** The folders directly below the root that have been made private. */
  readonly #restricted = new Set<string>();
  /** Null until the first upload has created the directory. */
  #sweptAtMs: number | null = null;

  constructor(url: string, directory: string, { disk, clock }: { readonly disk: Disk; readonly clock: Clock }) {
    this.url = url;
    this.#root = path.resolve(directory);
    this.#disk = disk;
    this.#clock = clock;
  }

  async put(key: string, parts: readonly Uint8Array[], signal: AbortSignal): Promise<void> {
    const file = this.#pathOf(key);
    await this.#request(`write ${key}`, signal, async () => {
      await this.#prepareUploads();
      await this.#restrictTopFolder(key);
      const temporary = path.join(this.#root, UPLOADS, randomUUID());
      try {
        await writeDurably(temporary, parts, this.#folderMode & 0o666);
        await this.#moveIntoPlace(temporary, file);
      } catch (error) {
        await fs.unlink(temporary).catch(() => {}); // a later sweep tries again
        throw error;
      }
      // Any folder on the way may be new, and whoever created it may not have synced its parent yet.
      for (const folder of [...this.#foldersOf(key), this.#root]) await this.#disk.syncDirectory(folder);
    });
  }

  async get(key: string, range: ByteRange | null, signal: AbortSignal): Promise<Uint8Array> {
    const file = this.#pathOf(key);
    assert(range === null || range.length > 0, "A range must have at least one byte");
    const bytes = await this.#request(`read ${key}`, signal, () => this.#unlessAbsent(read(file, range)));
    if (bytes === null) throw new ObjectStoreError("missing", `Cannot read ${key} in ${this.url}: there is no such object`);
    return bytes;
  }

  list(prefix: string, after: string, signal: AbortSignal): AsyncIterable<ListedObject> {
    return this.#listFolder("", prefix, after, signal);
  }

  async remove(keys: readonly string[], signal: AbortSignal): Promise<void> {
    for (let at = 0; at < keys.length; at += BATCH_FILES) {
      const batch = keys.slice(at, at + BATCH_FILES);
      const files = batch.map((key) => this.#pathOf(key));
      await this.#request(`delete ${batch[0]}`, signal, async () => {
        for (const file of files) await unlessMissing(fs.unlink(file));
        // The deepest first. A restore point that returned after a power failure would refer to objects that were deleted after it.
        for (const folder of [...new Set(batch.flatMap((key) => this.#foldersOf(key)))].sort().reverse()) {
          await fs.rmdir(folder).catch(() => {}); // it is not empty
          await unlessMissing(this.#disk.syncDirectory(folder));
        }
        await unlessMissing(this.#disk.syncDirectory(this.#root));
      });
    }
  }

  close(): void {}

  /** @param folder "" or a key with a "/" at its end */
  async *#listFolder(folder: string, prefix: string, after: string, signal: AbortSignal): AsyncIterable<ListedObject> {
    const what = folder === "" ? "list the files" : `list "${folder}"`;
    const entries = await this.#request(what, signal, () =>
      this.#unlessAbsent(fs.readdir(path.join(this.#root, folder), { withFileTypes: true })),
    );
    const isWanted = (name: string): boolean =>
      name.endsWith("/")
        ? (name.startsWith(prefix) || prefix.startsWith(name)) && (name > after || after.startsWith(name))
        : name.startsWith(prefix) && name > after;
    // With its "/", a folder sorts as the keys in it do.
    const names = (entries ?? [])
      .filter((entry) => isObjectKey(entry.name))
      .map((entry) => `${folder}${entry.name}${entry.isDirectory() ? "/" : ""}`)
      .filter(isWanted)
      .sort();
    for (let at = 0; at < names.length; at += BATCH_FILES) {
      const batch = names.slice(at, at + BATCH_FILES);
      const files = await this.#request(what, signal, () => this.#describe(batch.filter((name) => !name.endsWith("/"))));
      for (const name of batch) {
        const file = files.get(name);
        if (name.endsWith("/")) yield* this.#listFolder(name, prefix, after, signal);
        else if (file !== undefined) yield file;
      }
    }
  }

  async #describe(keys: readonly string[]): Promise<Map<string, ListedObject>> {
    const files = new Map<string, ListedObject>();
    for (const key of keys) {
      const found = await unlessMissing(fs.stat(this.#pathOf(key)));
      if (found?.isFile() === true) files.set(key, { key, sizeBytes: found.size, modifiedMs: Math.floor(found.mtimeMs) });
    }
    return files;
  }

  /** Creates the directory only once: if it disappears later, its file system was unmounted, and the backup must not go to the local disk. */
  async #prepareUploads(): Promise<void> {
    const uploads = path.join(this.#root, UPLOADS);
    if (this.#sweptAtMs === null) {
      await makeDirectories(uploads, this.#folderMode);
      await this.#disk.syncDirectory(path.dirname(this.#root)).catch(() => {}); // a parent that existed before may be unreadable
    } else if (this.#clock.monotonicMs() - this.#sweptAtMs < ABANDONED_MS) return;
    this.#sweptAtMs = this.#clock.monotonicMs();
    for (const name of await fs.readdir(uploads)) {
      const file = path.join(uploads, name);
      const found = await unlessMissing(fs.stat(file));
      if (found !== null && this.#clock.wallMs() - found.mtimeMs > ABANDONED_MS) await fs.unlink(file).catch(() => {}); // another node was faster
    }
  }

  /** An earlier release gave the group access to the store. */
  async #restrictTopFolder(key: string): Promise<void> {
    const folder = this.#foldersOf(key).at(-1);
    if (this.#isForGroup || folder === undefined || this.#restricted.has(folder)) return;
    // Ottla never created a root that is open to everybody. Such a root, a mount point for example, may hold other people's files.
    if (((await fs.stat(this.#root)).mode & 0o007) === 0) await restrictToOwner(this.#root);
    await restrictToOwner(folder);
    this.#restricted.add(folder);
  }

  async #moveIntoPlace(temporary: string, file: string): Promise<void> {
    for (let tries = 1; ; tries++) {
      try {
        await makeDirectories(path.dirname(file), this.#folderMode);
        return await this.#disk.rename(temporary, file);
      } catch (error) {
        // A deletion may remove the folder while it is still empty.
        if (!hasCode(error, "ENOENT") || tries === RENAME_TRIES) throw error;
      }
    }
  }

  /** Null if the file is missing, but not if the whole store has disappeared since the first upload. */
  async #unlessAbsent<T>(operation: Promise<T>): Promise<T | null> {
    const result = await unlessMissing(operation);
    if (result !== null || this.#sweptAtMs === null || (await unlessMissing(fs.stat(path.join(this.#root, UPLOADS)))) !== null)
      return result;
    throw new ObjectStoreError(
      "unavailable",
      "the directory no longer has the backup; check that it is mounted. If the backup is gone for good, restart the nodes and run ottla backup take-over",
      { isStoreGone: true },
    );
  }

  #pathOf(key: string): string {
    assertObjectKey(key);
    return path.join(this.#root, key);
  }

  /** The folders on the way to a key, the deepest first, without the root. */
  #foldersOf(key: string): string[] {
    const names = key.split("/").slice(0, -1);
    return names.map((_, at) => path.join(this.#root, ...names.slice(0, at + 1))).reverse();
  }

  async #request<T>(what: string, signal: AbortSignal, run: () => Promise<T>): Promise<T> {
    const limit = deadline(this.#clock, DEADLINE_MS, "the file system", signal);
    try {
      return await threads.run(run, limit.signal);
    } catch (error) {
      signal.throwIfAborted();
      if (error instanceof ObjectStoreError)
        throw new ObjectStoreError(error.kind, `Cannot ${what} in ${this.url}: ${error.message}`, { isStoreGone: error.isStoreGone });
      const isRefused = REFUSED_CODES.some((code) => hasCode(error, code));
      const fix = isRefused ? "it must be a directory to which this user has access" : "check that the directory is mounted and has room";
      throw new ObjectStoreError(isRefused ? "refused" : "unavailable", `Cannot ${what} in ${this.url}: ${messageOf(error)}; ${fix}`, {
        cause: error,
      });
    } finally {
      limit.cancel();
    }
  }
}

async function writeDurably(file: string, parts: readonly Uint8Array[], mode: number): Promise<void> {
  const handle = await fs.open(file, "wx", mode);
  try {
    const { bytesWritten } = parts.length === 0 ? { bytesWritten: 0 } : await handle.writev(parts);
    // A short write has no error. Writing the rest finishes it, or tells the reason.
    if (parts.reduce((sum, part) => sum + part.length, 0) > bytesWritten)
      await handle.writeFile(Buffer.concat(parts).subarray(bytesWritten));
    await handle.sync();
  } finally {
    await handle.close();
  }
}

async function read(file: string, range: ByteRange | null): Promise<Uint8Array> {
  const handle = await fs.open(file, "r");
  try {
    const { position, length } = range ?? { position: 0, length: Infinity };
    const size = Math.max(0, Math.min(length, (await handle.stat()).size - position));
    if (size > MAX_READ_BYTES) throw new ObjectStoreError("refused", `it has ${size} bytes, and the limit is ${MAX_READ_BYTES}`);
    const bytes = Buffer.allocUnsafeSlow(size);
    let filled = 0;
    while (filled < bytes.length) {
      const { bytesRead } = await handle.read(bytes, filled, bytes.length - filled, position + filled);
      if (bytesRead === 0) break;
      filled += bytesRead;
    }
    return bytes.subarray(0, filled);
  } finally {
    await handle.close();
  }
}

async function unlessMissing<T>(operation: Promise<T>): Promise<T | null> {
  try {
    return await operation;
  } catch (error) {
    if (hasCode(error, "ENOENT")) return null;
    throw error;
  }
}
