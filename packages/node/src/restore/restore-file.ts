import { join } from "node:path";
import { type Disk, isMissing, readWhole, replaceFile } from "@ottla/host";
import { BackupError } from "@ottla/remote";

const FILE = "restore.json";
/** What a directory may contain and still count as empty: its lock, a file system's own directory, and an unfinished first write. */
const IGNORED = new Set([".lock", ".lock-kernel", "lost+found", `${FILE}.tmp`]);

/** The content of the file that marks a data directory while it is being restored. It lets a later attempt continue. */
export interface UnfinishedRestore {
  readonly from: string;
  readonly barrier: number;
  readonly timeMs: number;
  readonly nodeId: number;
  /** Of the new cluster. */
  readonly clusterId: string;
  /** The store of the new cluster; "" for none. */
  readonly remoteStorageUrl: string;
  readonly storeId: string;
}

/** @returns null if the directory is empty or missing
 * @throws BackupError if it has anything but an unfinished restore */
export async function readUnfinishedRestore(disk: Disk, directory: string): Promise<UnfinishedRestore | null> {
  const names = await disk.list(directory).catch((error: unknown): string[] => {
    if (isMissing(error)) return [];
    throw new BackupError(
      "UNUSABLE_TARGET",
      `Cannot restore into ${directory}: it is not a directory that this user can read; give another one`,
      { cause: error },
    );
  });
  const bytes = names.includes(FILE) ? await readWhole(disk, join(directory, FILE)) : null;
  if (bytes !== null) return parse(bytes, directory);
  const found = names.filter((name) => !IGNORED.has(name));
  if (found.length === 0) return null;
  throw new BackupError(
    "UNUSABLE_TARGET",
    `Cannot restore into ${directory}: it is not empty (${found.slice(0, 3).join(", ")}${found.length > 3 ? ", …" : ""}); give a new directory`,
  );
}

function parse(bytes: Uint8Array, directory: string): UnfinishedRestore {
  let value: Partial<Record<keyof UnfinishedRestore, unknown>> | null = null;
  try {
    value = JSON.parse(new TextDecoder().decode(bytes));
  } catch {
    // Reported below.
  }
  const texts = [value?.from, value?.clusterId, value?.remoteStorageUrl, value?.storeId];
  if (texts.every((each) => typeof each === "string") && [value?.barrier, value?.timeMs, value?.nodeId].every(Number.isSafeInteger))
    return value as UnfinishedRestore;
  throw new BackupError(
    "UNFINISHED_RESTORE",
    `Cannot continue the restore into ${directory}: ${FILE} is damaged; remove the directory and restore again`,
  );
}

export function writeUnfinishedRestore(disk: Disk, directory: string, restore: UnfinishedRestore): Promise<void> {
  return replaceFile(disk, directory, FILE, new TextEncoder().encode(`${JSON.stringify(restore, null, 2)}\n`));
}

export async function markRestoreFinished(disk: Disk, directory: string): Promise<void> {
  await disk.remove(join(directory, FILE));
  await disk.syncDirectory(directory);
}

/** @throws BackupError if the directory is being restored */
export async function rejectUnfinishedRestore(disk: Disk, directory: string): Promise<void> {
  if (!(await disk.exists(join(directory, FILE)))) return;
  throw new BackupError(
    "UNFINISHED_RESTORE",
    `Cannot use data directory ${directory}: its restore has not finished (${FILE}); run the same ottla restore command again to continue it`,
  );
}
