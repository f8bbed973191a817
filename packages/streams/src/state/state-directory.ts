import path from "node:path";
import { DiskError, type Host, messageOf, type Store, type StoreFactory } from "@ottla/host";
import { findDamage, isDamage } from "./damage.ts";

export type StateDirectoryHost = Pick<Host, "disk" | "stores" | "codecs">;

/**
 * Write batches are numbered, and each one also stores a marker key: this prefix and its number. A gap in the numbers reveals that LevelDB
 * lost a batch.
 */
const BATCH_PREFIX = "@batch/";
/**
 * How many of the latest batches keep their marker key. LevelDB can lose batches from its write-ahead log, so the markers must cover that
 * whole log, which is flushed to a table file at 32 MB.
 */
export const RETAINED_BATCH_MARKERS = 200_000;

/** A directory for the state, locked for this process, with the open store in it. */
export interface StateDirectory {
  readonly path: string;
  readonly store: Store;
  /** The sequence number for the next write batch to the store; see {@link batchKey}. */
  readonly next: number;
  /** Lets other processes use the directory. The store must be closed. */
  release(): Promise<void>;
}

/** Creates a directory that only the user of this process can open, or restricts an existing one.
 * @throws Error that says what to do, also if another user owns the directory */
export async function makePrivateDirectory({ disk }: Pick<Host, "disk">, directory: string): Promise<void> {
  try {
    await disk.makeDirectory(directory, { isPrivate: true });
  } catch (cause) {
    const needed =
      "It needs a directory with free space that belongs to this user, so that no other user can read it (option stateDirectory)";
    throw new Error(`Cannot open the state in ${directory}: ${messageOf(cause)}. ${needed}`, { cause });
  }
}

/** Locks a directory and opens its store. A damaged store is deleted and replaced by an empty one.
 * @param onDamaged called with a description of the damage, after a damaged store was deleted
 * @returns null if the directory is in use, by another process or within this one */
export async function openStateDirectory(
  host: StateDirectoryHost,
  directory: string,
  onDamaged: (what: string) => void,
): Promise<StateDirectory | null> {
  // LevelDB refuses to open a store twice in one process, even from different threads. But the refused attempt releases the kernel's file
  // lock, so that another process could use the same files. So open an empty guard store first. A second attempt in this process then fails
  // at the guard, and the real store keeps its file lock.
  const guard = await openGuard(host, `${directory}.lock`);
  if (guard === null) return null;
  try {
    const opened = await openStore(host, directory, onDamaged);
    if (opened !== null) return { ...opened, path: directory, release: () => guard.close() };
  } catch (error) {
    await guard.close();
    throw error;
  }
  await guard.close();
  return null;
}

/** Opens a store.
 * @returns null if it is in use */
async function openUnlessLocked(stores: StoreFactory, directory: string): Promise<Store | null> {
  try {
    return await stores.openCache(directory);
  } catch (error) {
    if (error instanceof DiskError && error.code === "LEVEL_LOCKED") return null;
    throw error;
  }
}

async function openGuard({ disk, stores }: StateDirectoryHost, directory: string): Promise<Store | null> {
  try {
    return await openUnlessLocked(stores, directory);
  } catch (error) {
    if (!isDamage(error)) throw error;
    // The guard has no entries to lose. Its LOCK file must stay: otherwise a second process could create and lock another one.
    for (const name of await disk.list(directory)) if (name !== "LOCK") await disk.remove(path.join(directory, name));
    return await openUnlessLocked(stores, directory);
  }
}

/** Opens the real store, or replaces it with an empty one if it is damaged.
 * @returns null if it is in use */
async function openStore(
  host: StateDirectoryHost,
  directory: string,
  onDamaged: (what: string) => void,
): Promise<Pick<StateDirectory, "store" | "next"> | null> {
  let damage = await findDamage(host, directory);
  let store: Store | null = null;
  try {
    // Open the store even if it is damaged: it must not be deleted while another process uses it.
    store = await openUnlessLocked(host.stores, directory);
    if (store === null) return null;
    const next = damage === null ? await nextBatchNumber(store) : null;
    if (next !== null) return { store, next };
  } catch (error) {
    if (!isDamage(error)) throw error;
    damage ??= messageOf(error);
  }
  // The store is damaged. If `damage` is still null, the damage is a gap in the batch numbers.
  await store?.close();
  await host.stores.remove(directory);
  onDamaged(damage ?? "some writes are missing, for example after a power failure");
  store = await openUnlessLocked(host.stores, directory);
  return store && { store, next: RETAINED_BATCH_MARKERS };
}

/** @returns null if the numbers of the stored markers have a gap */
async function nextBatchNumber(store: Store): Promise<number | null> {
  let next: number | null = null;
  for await (const [key] of store.scan({ from: Buffer.from(BATCH_PREFIX), until: Buffer.from(`${BATCH_PREFIX}~`) })) {
    const number = Number(Buffer.from(key).toString().slice(BATCH_PREFIX.length));
    if (next !== null && number !== next) return null;
    next = number + 1;
  }
  // Batch n deletes the marker n - RETAINED_BATCH_MARKERS. To keep that from being negative, an empty store starts at
  // RETAINED_BATCH_MARKERS, not at 0.
  return next ?? RETAINED_BATCH_MARKERS;
}

/** The marker key that the write batch with this sequence number stores. */
export function batchKey(number: number): Buffer {
  return Buffer.from(BATCH_PREFIX + String(number).padStart(16, "0"));
}
