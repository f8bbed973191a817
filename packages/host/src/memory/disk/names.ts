import { type DirectoryLock, DiskError } from "@ottla/runtime";
import type { DiskContent } from "./disk-content.ts";

/** Checks a rename on the simulated disk, and returns its source, its target and the renamed node.
 * @throws DiskError with the code of a real file system when the rename is impossible */
export function checkRename(content: DiskContent, from: string, to: string) {
  const source = content.entryLocation("rename", from);
  const target = content.entryLocation("rename", to);
  const node = source.parent.cached.get(source.name);
  if (node === undefined) throw new DiskError("rename", from, "ENOENT");
  const replaced = target.parent.cached.get(target.name);
  if (replaced?.kind === "directory" && node.kind === "file") throw new DiskError("rename", from, "EISDIR");
  if (replaced?.kind === "file" && node.kind === "directory") throw new DiskError("rename", from, "ENOTDIR");
  if (replaced?.kind === "directory" && replaced !== node && replaced.cached.size > 0) throw new DiskError("rename", from, "ENOTEMPTY");
  // With `durableNames: "files"` the disk simulates Windows, which neither replaces an open file nor renames a directory that contains one.
  const involvesOpenFile =
    node.kind === "directory" ? content.isOpen(node) : replaced !== undefined && replaced !== node && content.isOpen(replaced);
  if (involvesOpenFile && content.durableNames === "files") throw new DiskError("rename", from, "EPERM");
  return { source, target, node };
}

/** Locks a directory of the simulated disk.
 * @param hasCrashed whether the machine has crashed since: then the lock may belong to its next start, and `release` must do nothing */
export function lockDirectory(content: DiskContent, path: string, hasCrashed: () => boolean): DirectoryLock {
  const directory = content.directory("lock", path);
  const { locked } = content;
  if (locked.has(directory)) {
    const error = new DiskError("lock", path, "EBUSY");
    error.message = `lock ${path} failed: EBUSY: process 1 holds it (this very process)`;
    throw error;
  }
  locked.add(directory);
  return {
    release: async () => {
      if (!hasCrashed()) locked.delete(directory);
    },
  };
}
