import type { Disk } from "@ottla/host";

/** The files of a data directory by path; null for a directory. */
export type Copy = Map<string, Uint8Array | null>;

export async function copyOf(disk: Disk, directory: string, copy: Copy): Promise<Copy> {
  copy.set(directory, null);
  for (const name of await disk.list(directory)) {
    const path = `${directory}/${name}`;
    const file = await disk.open(path, "read").catch(() => null);
    if (file === null) await copyOf(disk, path, copy);
    else {
      const bytes = new Uint8Array(await file.size());
      await file.read(bytes, 0);
      await file.close();
      copy.set(path, bytes);
    }
  }
  return copy;
}

export async function putBack(disk: Disk, copy: Copy): Promise<void> {
  for (const [path, bytes] of copy)
    if (bytes === null) await disk.makeDirectory(path);
    else {
      const file = await disk.open(path, "create");
      await file.write([bytes], 0);
      await file.close();
    }
}
