import { join } from "node:path";
import { type Disk, type Logger, restrictToOwner } from "@ottla/host";
import { CONTROLLER, LOG } from "./data-directory.ts";

/** What a data directory has if it serves no other purpose. */
const OWN_ENTRY = /^(log|controller|lost\+found|meta\.properties.*|\.lock.*)$/;

/**
 * Makes a data directory that existed before this start private. The node creates its own files private, but an operator or an earlier
 * release may have created the directories. All records and password hashes are in two subdirectories, so the data directory itself keeps
 * its mode if it also holds other files, as a home directory does.
 */
export async function restrictDataDirectory(disk: Disk, path: string, logger: Logger): Promise<void> {
  const isPrivate = (await disk.list(path)).every((name) => OWN_ENTRY.test(name)) && (await restrictToOwner(path));
  for (const directory of [join(path, LOG), join(path, CONTROLLER)])
    if (!(await restrictToOwner(directory)) && !isPrivate)
      logger.warn(
        { path: directory },
        `Every user of this machine may read the records or password hashes in ${directory}, and this node cannot change that: make this user its owner, or mount its file system with access for this user alone`,
      );
}
