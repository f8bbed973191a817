import { delay, type Clock, type Disk, type DiskFile, type OpenMode } from "@ottla/host";
import type { WrittenLog } from "./written-log.ts";

export interface ObservedDiskOptions {
  readonly clock: Clock;
  readonly written: WrittenLog;
  /** Whether syncs succeed at once and are done later. This simulates a broken build that acknowledges records before they are synced. */
  readonly answersBeforeSync: boolean;
  /** Called when a file is written or synced after a sync of it had failed (S1). Not called for temporary files, because each is a new file
   * under a former name. */
  onAfterFailedSync(operation: string, path: string): void;
}

/** How much later a sync is done with `answersBeforeSync`. */
const lateByMs = 3;

/** Files that are replaced or removed at once. The latter are those with which `WindowsDisk` syncs a directory. */
const TEMPORARY = /\.tmp$|\/\.flushed-\d+$/;

/** A disk that records which batches are written to it. */
export function observedDisk(disk: Disk, tap: ObservedDiskOptions): Disk {
  const failed = new Set<string>();
  return {
    open: async (path: string, mode: OpenMode) => observedFile(await disk.open(path, mode), tap, failed),
    exists: (path) => disk.exists(path),
    list: (directory) => disk.list(directory),
    makeDirectory: (path) => disk.makeDirectory(path),
    remove: (path) => disk.remove(path),
    removeDirectory: (path) => disk.removeDirectory(path),
    rename: (from, to) => disk.rename(from, to),
    syncDirectory: (path) => disk.syncDirectory(path),
    space: (path) => disk.space(path),
    lock: (directory) => disk.lock(directory),
  };
}

/** @param failed files of which a sync has failed */
function observedFile(
  file: DiskFile,
  { clock, written, answersBeforeSync, onAfterFailedSync }: ObservedDiskOptions,
  failed: Set<string>,
): DiskFile {
  const { path } = file;
  let late: Promise<void> = Promise.resolve();
  const checkFailedSync = (operation: string): void => {
    // Two syncs of the journal overlap, and the later one acknowledges nothing if the earlier one fails.
    if (failed.has(path) && !TEMPORARY.test(path) && !/writes-\d\.journal$/.test(path)) onAfterFailedSync(operation, path);
  };
  const sync = (): Promise<void> => {
    checkFailedSync("sync");
    if (!answersBeforeSync)
      return file.sync().catch((error: unknown) => {
        failed.add(path);
        throw error;
      });
    late = Promise.all([late, delay(clock, lateByMs)]).then(() => file.sync());
    late.catch(() => {});
    return Promise.resolve();
  };
  return {
    path,
    size: () => file.size(),
    read: (into, position) => file.read(into, position),
    readSync: (into, position) => file.readSync(into, position),
    write(parts, position) {
      checkFailedSync("write");
      written.note(path, parts);
      return file.write(parts, position);
    },
    truncate: (size) => file.truncate(size),
    sync,
    async close() {
      await late.catch(() => {});
      await file.close();
    },
  };
}
