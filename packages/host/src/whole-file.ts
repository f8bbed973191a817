import { type Disk, DiskError, type DiskFile, type OpenMode } from "@ottla/runtime";

export function isMissing(error: unknown): boolean {
  return error instanceof DiskError && error.code === "ENOENT";
}

/** Keeps a file open while `use` runs. */
export async function withFile<T>(disk: Disk, path: string, mode: OpenMode, use: (file: DiskFile) => Promise<T>): Promise<T> {
  const file = await disk.open(path, mode);
  try {
    return await use(file);
  } finally {
    await file.close();
  }
}

/** Reads a small file. Returns null if it does not exist. */
export async function readWhole(disk: Disk, path: string): Promise<Uint8Array | null> {
  try {
    return await withFile(disk, path, "read", async (file) => {
      const bytes = new Uint8Array(await file.size());
      const read = await file.read(bytes, 0);
      return bytes.subarray(0, read);
    });
  } catch (error) {
    if (isMissing(error)) return null;
    throw error;
  }
}

/** Overwrites a file without syncing it. Only for files that have a checksum and can be rebuilt. */
export async function writeWhole(disk: Disk, path: string, bytes: Uint8Array): Promise<void> {
  await withFile(disk, path, "create", async (file) => {
    await file.write([bytes], 0);
    await file.truncate(bytes.length);
  });
}

/**
 * Replaces a file atomically: after a crash it has either the old or the new content. The new content is durable once the promise resolves.
 */
export async function replaceFile(disk: Disk, directory: string, name: string, bytes: Uint8Array): Promise<void> {
  const path = `${directory}/${name}`;
  await withFile(disk, `${path}.tmp`, "create", async (file) => {
    await file.truncate(0);
    await file.write([bytes], 0);
    await file.sync();
  });
  await disk.rename(`${path}.tmp`, path);
  await disk.syncDirectory(directory);
}

export async function removeIfExists(disk: Disk, path: string): Promise<void> {
  try {
    await disk.remove(path);
  } catch (error) {
    if (!isMissing(error)) throw error;
  }
}
