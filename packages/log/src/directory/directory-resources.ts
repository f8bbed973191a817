import { type Clock, CoalescedJob, type Disk, type Logger, type Random } from "@ottla/host";
import { replayJournal } from "../journal/replay.ts";
import { WriteJournal } from "../journal/write-journal.ts";
import { BatchCache } from "./batch-cache.ts";
import { FreeSpace } from "./free-space.ts";
import { IndexMemory } from "./index-memory.ts";
import { MarkFile } from "./mark-file.ts";
import { OpenFiles } from "./open-files.ts";
import type { LogDirectoryOptions } from "./options.ts";
import { StateJournal } from "./state-journal.ts";
import { TurnScheduler } from "./turn-scheduler.ts";

/** The resources that all logs of one directory share. */
export interface DirectoryResources {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly path: string;
  /** Collects jobs during a turn of the event loop, and runs them together after it. */
  readonly turn: TurnScheduler;
  readonly files: OpenFiles;
  readonly cache: BatchCache;
  readonly indexes: IndexMemory;
  /** The position up to which each log is synced. */
  readonly marks: MarkFile;
  /** The saved state of each log: everything except its batches, such as its start offset and its recovery point. */
  readonly states: StateJournal;
  readonly journal: WriteJournal;
  readonly space: FreeSpace;
  /** Whether an append to a full disk may use the reserve: disk space that `space` sets aside in a file. */
  readonly appendsMayUseReserve: boolean;
  /** Syncs the directory, so that new and renamed logs survive a power failure. Calls during a sync share the next one. */
  syncRootDirectory(): Promise<void>;
  /** Reports an error after which the process must restart, such as a failed sync. Only the first one is reported. */
  reportFatal(error: Error): void;
}

const DEFAULT_INDEX_BYTES = 64 << 20;

/** The names that a log may have. The other files in the directory have a dot in their names and do not match. */
export const logNamePattern = /^[A-Za-z0-9_-]+$/;

export interface OpenedResources {
  readonly resources: DirectoryResources;
  /** The names of the existing logs. */
  readonly existingLogs: Set<string>;
  /** The names of removed logs whose directories still have to be deleted. */
  readonly removedLogs: readonly string[];
  /** Whether {@link DirectoryResources.reportFatal} was called. */
  hasFailed(): boolean;
}

/** Opens the resources that the logs of a directory share, replays the journal, and lists its logs. */
export async function openDirectoryResources(options: LogDirectoryOptions): Promise<OpenedResources> {
  const { disk, clock, directory, logger } = options;
  let failed = false;
  const fatal = (error: Error): void => {
    if (failed) return;
    failed = true;
    options.onFatal(error);
  };
  const turn = new TurnScheduler(clock);
  const space = await FreeSpace.open({ disk, clock, directory, minFreeBytes: options.minFreeBytes, logger });
  let marks: MarkFile | null = null;
  try {
    marks = await MarkFile.open(disk, `${directory}/marks.slots`, turn, logger);
    const files = new OpenFiles(disk, maxOpenSegmentFiles(options), (cause) =>
      fatal(new Error(`Cannot sync a file of ${directory} before closing it`, { cause })),
    );
    const states = await StateJournal.open({ disk, directory, name: "states.journal", turn, logger, marks, space, files });
    const entries = await disk.list(directory);
    const found = new Set(entries.filter((entry) => logNamePattern.test(entry)));
    const removed = entries.flatMap((entry) => nameOfRemoved(entry) ?? []);
    await finishRemovals(removed, found, { states, marks });
    // A log with a saved state exists even if it has no directory.
    for (const name of states.names()) found.add(name);
    const directorySync = new CoalescedJob(() => files.retryIfOutOfFiles(() => disk.syncDirectory(directory)));
    const common: Omit<DirectoryResources, "journal"> = {
      disk,
      clock,
      random: options.random,
      logger,
      path: directory,
      turn,
      files,
      cache: new BatchCache(options.cacheBytes),
      indexes: new IndexMemory(options.indexBytes ?? DEFAULT_INDEX_BYTES),
      marks,
      states,
      space,
      appendsMayUseReserve: options.appendsMayUseReserve === true,
      syncRootDirectory: () => directorySync.run(),
      reportFatal: fatal,
    };
    const resources = { ...common, journal: new WriteJournal(common) };
    await replayJournal(resources).catch(async (error: unknown) => {
      await files.close();
      await states.close();
      throw error;
    });
    return { resources, existingLogs: found, removedLogs: removed, hasFailed: () => failed };
  } catch (error) {
    await space.close();
    await marks?.close().catch(() => undefined);
    throw error;
  }
}

/**
 * The number of segment files that may be open: at most half of the process's limit on file descriptors. The other half is for sockets,
 * stores and other files. If the process ran out of descriptors, appends would fail.
 * @param maxOpenFiles -1 for a number that suits the process's limit
 */
export function openSegmentFilesLimit(maxOpenFiles: number, processFilesLimit: number | undefined): number {
  const wanted = maxOpenFiles === -1 ? automaticOpenFiles(processFilesLimit) : maxOpenFiles;
  return Math.max(Math.min(wanted, Math.floor((processFilesLimit ?? Infinity) / 2)), 1);
}

function maxOpenSegmentFiles(options: LogDirectoryOptions): number {
  const { directory, processFilesLimit = Infinity, logger } = options;
  const maxOpenFiles = options.maxOpenFiles === -1 ? automaticOpenFiles(options.processFilesLimit) : options.maxOpenFiles;
  const limit = openSegmentFilesLimit(maxOpenFiles, processFilesLimit);
  if (limit < maxOpenFiles)
    logger.info(
      { directory, maxOpenFiles, processFilesLimit },
      `This process may open ${processFilesLimit} files, so ${limit} segment files stay open at once, not ${maxOpenFiles}; raise the limit (ulimit -n) for more`,
    );
  return limit;
}

/** More open files save time with many partitions, but under a low or unknown limit connections may need the descriptors. */
function automaticOpenFiles(processFilesLimit = 0): number {
  return Math.min(Math.max(Math.floor(processFilesLimit / 4), 1000), 4000);
}

const REMOVED_SUFFIX = ".deleted";

export function removedName(name: string): string {
  return `${name}${REMOVED_SUFFIX}`;
}

/** The name of the removed log whose directory was renamed to `entry`; null for other entries. */
function nameOfRemoved(entry: string): string | null {
  return entry.endsWith(REMOVED_SUFFIX) ? entry.slice(0, -REMOVED_SUFFIX.length) : null;
}

/**
 * Finishes removals that a power failure interrupted: deletes the marks and states of logs whose directories are already renamed. A name
 * that is also in `found` is skipped: a new log with that name was created since, and the mark and state are the new log's.
 */
async function finishRemovals(
  removed: readonly string[],
  found: ReadonlySet<string>,
  resources: { states: StateJournal; marks: MarkFile },
): Promise<void> {
  for (const name of removed) {
    if (found.has(name)) continue;
    await resources.marks.clear(name);
    await resources.states.remove(name);
  }
}
