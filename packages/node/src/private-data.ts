import { join } from "node:path";
import { type Disk, type Logger, restrictToOwner } from "@ottla/host";
import { CONTROLLER, LOG } from "./data-directory.ts";

/** A damaged file that an operator has set aside, as `ottla recover` advises. */
const DAMAGED_FILE = /^damaged-\d+-/;
/** Further entries that belong in a data directory, and so do not show that the directory also serves another purpose. */
const OTHER_ENTRY = /^(lost\+found|meta\.properties.*|\.lock.*)$/;

/**
 * Makes a data directory that existed before this start private. The node creates its own files private, but an operator or an earlier
 * release may have created the directories. If the data directory also holds other files, as a home directory does, it keeps its mode, and
 * only the entries with records or password hashes become private.
 */
export async function restrictDataDirectory(disk: Disk, path: string, logger: Logger): Promise<void> {
  const names = await disk.list(path);
  const hasData = (name: string): boolean => name === LOG || name === CONTROLLER || DAMAGED_FILE.test(name);
  const isPrivate = names.every((name) => hasData(name) || OTHER_ENTRY.test(name)) && (await restrictToOwner(path));
  for (const entry of names.filter(hasData).map((name) => join(path, name)))
    if (!(await restrictToOwner(entry)) && !isPrivate)
      logger.warn(
        { path: entry },
        `Every user of this machine may read the records or password hashes in ${entry}, and this node cannot change that: make this user its owner, or mount its file system with access for this user alone`,
      );
}
