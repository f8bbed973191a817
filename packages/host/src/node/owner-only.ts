import { chmod, stat } from "node:fs/promises";

const STICKY = 0o1000;
const GROUP_AND_OTHERS = 0o077;
const OTHERS = 0o007;

/**
 * Takes the access to an existing directory or file away from its group and from other users, as far as that is possible. A directory of another
 * user stays as it is, such as the root of a volume that Kubernetes shares through fsGroup, and so does one like /tmp. On Windows a directory
 * has the access rights of its parent.
 * @returns false if every user of the machine still has access, as on a file system without modes
 */
export async function restrictToOwner(directory: string): Promise<boolean> {
  const user = process.getuid?.();
  // A directory that is missing or unusable is reported by the code that uses it.
  const found = await stat(directory).catch(() => null);
  if (user === undefined || found === null || (found.mode & GROUP_AND_OTHERS) === 0) return true;
  // Some file systems reject chmod, and some ignore it. The mode afterwards tells both.
  if (found.uid === user && (found.mode & STICKY) === 0) await chmod(directory, found.mode & 0o700).catch(() => {});
  return ((await stat(directory).catch(() => found)).mode & OTHERS) === 0;
}
