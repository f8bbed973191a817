import { messageOf } from "@ottla/host";
import { type Mark, markAtSegmentStart } from "../directory/mark.ts";
import { assert } from "@ottla/protocol";
import { LogFailedError } from "../errors.ts";
import type { LogCore } from "./core.ts";
import { verifyWritten } from "./verify-written.ts";

/**
 * Recovers an open log after a failed append: truncates its file to the completely written batches, verifies those that were not durable,
 * and syncs them.
 * @returns the new synced mark: the position up to which the log is synced
 */
export async function reopen(core: LogCore): Promise<Mark> {
  const { failure } = core;
  assert(failure !== null, `log ${core.name} has not failed`);
  if (failure.reason === "SYNC" || failure.reason === "CLOSED") throw failure;
  // `marks` stores the synced mark of each log. `syncRootDirectory` syncs the directory that contains all logs, so that a new log survives
  // a power failure.
  const { disk, files, marks, syncRootDirectory } = core.resources;
  const { active } = core;
  let end: Mark = markAtSegmentStart(active.base);
  try {
    for (const segment of core.segments) {
      if (!segment.onDisk || segment.base < core.syncedMark.segmentBase) continue;
      const open = await files.acquire(core.filePath(segment), "write");
      try {
        await open.file.truncate(segment.writtenBytes);
        end = await verifyWritten(core, segment, open.file);
        await files.sync(open).catch((error: unknown) => syncFailed(core, open.path, error));
      } finally {
        files.release(open);
      }
    }
    if (core.onDisk) await disk.syncDirectory(core.path);
    await syncRootDirectory();
    await core.saveState();
    await marks.set(core.name, end);
    core.resources.logger.info({ log: core.name, endOffset: end.offset }, "The log accepts appends again");
    core.needsDirectorySync = false;
    core.failure = null;
    return end;
  } catch (error) {
    throw new LogFailedError(`Cannot reopen log ${core.name} in ${core.path}: ${messageOf(error)}`, failure.reason, error);
  }
}

function syncFailed(core: LogCore, path: string, cause: unknown): never {
  core.failure = new LogFailedError(
    `Cannot sync ${path}: a failed sync cannot be repeated. Restart the node; recovery keeps all acknowledged records`,
    "SYNC",
    cause,
  );
  core.resources.reportFatal(core.failure);
  throw core.failure;
}
