import type { OpenFile } from "../directory/open-files.ts";
import type { Segment } from "../segment/segment.ts";
import type { LogCore } from "./core.ts";

/** Opens the file of a segment for writing or syncing. Creates it, and the directory of the log, if they do not exist.
 * @param core the state of the log; `core.onDisk` says whether its directory exists */
export async function openSegment(core: LogCore, segment: Segment): Promise<OpenFile> {
  const { disk, files } = core.resources;
  const path = core.filePath(segment);
  const alreadyOpen = files.acquireIfOpen(path);
  if (alreadyOpen !== null) return alreadyOpen;
  if (!core.onDisk) {
    await disk.makeDirectory(core.path);
    core.onDisk = true;
    core.needsDirectorySync = true;
  }
  const open = await files.acquire(path, segment.onDisk ? "write" : "create");
  if (!segment.onDisk) {
    segment.onDisk = true;
    core.needsDirectorySync = true;
    // `isNew`: the log had no directory when it was opened. It cannot have leftover files then, so the size needs no check.
    segment.sizeChecked = core.isNew;
  }
  return open;
}

/** Whether somebody has deleted the file of a segment. */
export async function hasLostFile(core: LogCore, segment: Segment): Promise<boolean> {
  return segment.onDisk && !(await core.resources.disk.exists(core.filePath(segment)));
}

/** Stops using the deleted file of a segment, which must have no writes left to sync. */
export async function forgetFile(core: LogCore, segment: Segment): Promise<void> {
  core.resources.files.closeWithoutSync(core.filePath(segment));
  segment.onDisk = false;
  if (!(await core.resources.disk.exists(core.path))) core.onDisk = false;
}

/** Checks before the first append that the file has the expected size.
 * @throws Error when it is longer or shorter */
export async function checkSize(open: OpenFile, segment: Segment): Promise<void> {
  const size = await open.file.size();
  if (size !== segment.writtenBytes)
    throw new Error(`${open.path} has ${size} bytes instead of ${segment.writtenBytes}: another program changed it`);
  segment.sizeChecked = true;
}
