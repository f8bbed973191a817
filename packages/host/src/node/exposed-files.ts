import { realpath, stat } from "node:fs/promises";
import { dirname } from "node:path";
import { isInContainer } from "@ottla/runtime";

export interface ExposedFile {
  readonly path: string;
  /**
   * Null if this process can fix the file's mode itself. Otherwise another user owns the file, and this is the uid to chown it to: that of
   * this process.
   */
  readonly newOwner: number | null;
}

const OTHERS_READ = 0o004;
const OTHERS_EXECUTE = 0o001;

/**
 * Finds the files that every user of this machine may read. In a container none are reported: it has no other users, and mounted files have
 * the modes that they have on the host.
 */
export async function exposedFiles(
  paths: readonly string[],
  inContainer = isInContainer() || process.env["KUBERNETES_SERVICE_HOST"] !== undefined,
): Promise<ExposedFile[]> {
  const user = process.getuid?.();
  if (inContainer || user === undefined) return [];
  const exposed: ExposedFile[] = [];
  for (const path of paths) {
    // A missing file is reported by the code that reads it.
    const found = await stat(path).catch(() => null);
    if (found === null || (found.mode & OTHERS_READ) === 0 || !(await canOthersEnter(dirname(await realpath(path))))) continue;
    exposed.push({ path, newOwner: user === 0 || user === found.uid ? null : user });
  }
  return exposed;
}

/** Whether every user may enter this folder and all its parents. */
async function canOthersEnter(folder: string): Promise<boolean> {
  const { mode } = await stat(folder);
  if ((mode & OTHERS_EXECUTE) === 0) return false;
  const parent = dirname(folder);
  return parent === folder || canOthersEnter(parent);
}
