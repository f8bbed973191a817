import { join } from "node:path";
import { type DirectoryLock, type Disk, DiskError, type Host, silentLogger } from "@ottla/host";
import { type Log, LogDirectory } from "@ottla/log";
import type { NodeConfig } from "@ottla/settings";

/** Locks a data directory during a recovery command such as `ottla recover`, so that no node starts on it.
 * @throws Error when it is not a data directory, or in use */
export async function lockDataDirectory(disk: Disk, dataDir: string): Promise<DirectoryLock> {
  // Locking creates the directory, which must not happen for a mistyped path.
  if (!(await disk.exists(join(dataDir, "meta.properties"))) && !(await disk.exists(join(dataDir, "log"))))
    throw new Error(
      `Cannot open ${dataDir}: it is not the data directory of a node (it has neither meta.properties nor log/); give the right one with --data-dir`,
    );
  try {
    return await disk.lock(dataDir);
  } catch (error) {
    if (!(error instanceof DiskError) || error.code !== "EBUSY") throw error;
    throw new Error(`Cannot open ${dataDir}: ${error.message}; stop that process first`, { cause: error });
  }
}

/** Opens the log of every partition, and closes them after `work`.
 * @param work resolves with whether anything is damaged */
export async function withLogs(
  { disk, clock, random, openFilesLimit }: Host,
  config: NodeConfig,
  path: string,
  work: (logs: readonly Log[]) => Promise<boolean>,
): Promise<void> {
  let failure: Error | undefined;
  const directory = await LogDirectory.open({
    disk,
    clock,
    random,
    directory: path,
    cacheBytes: 0,
    maxOpenFiles: config.logOpenFilesMax,
    processFilesLimit: openFilesLimit,
    minFreeBytes: config.logMinFreeBytes,
    logger: silentLogger,
    onFatal: (error) => (failure ??= error),
  });
  let undamaged = false;
  try {
    const logs: Log[] = [];
    for (const name of directory.names())
      logs.push(
        await directory.openLog(
          name,
          {
            segmentBytes: config.logSegmentBytes,
            segmentMs: config.logRollMs,
            indexIntervalBytes: config.logIndexIntervalBytes,
            retentionMs: -1,
            retentionBytes: -1,
            flush: { kind: "commit" },
          },
          // Nobody needs to be told when the log changes.
          () => {},
        ),
      );
    // Stays false if `work` throws.
    undamaged = !(await work(logs));
  } finally {
    // Opening removed the marker of a clean shutdown. It is restored if nothing is damaged, so that the next start need not recover the
    // logs.
    await directory.close((undamaged ? directory.cleanShutdown : null) ?? undefined);
  }
  if (failure) throw failure;
}
