import { abortable, type Clock, deadline } from "@ottla/host";
import type { LogDirectory } from "@ottla/log";
import type { TimedDisk } from "./timed-disk.ts";

/** Some commands wait only one second for DescribeLogDirs, so the broker waits half as long for its disk. */
const MAX_WAIT_MS = 500;

/** Measures the file system of the logs. If the disk does not answer soon, returns what the directory has measured last. */
export async function measureSpace(
  disk: TimedDisk,
  clock: Clock,
  directory: LogDirectory,
): Promise<{ freeBytes: number; totalBytes: number }> {
  // Each further measurement would block one more thread until the disk answers.
  if (disk.spaceWaitMs >= MAX_WAIT_MS) return directory.freeSpace;
  const limit = deadline(clock, MAX_WAIT_MS, "Measuring the free space");
  try {
    return await abortable(disk.space(directory.path), limit.signal);
  } catch (error) {
    if (limit.signal.aborted) return directory.freeSpace;
    throw error;
  } finally {
    limit.cancel();
  }
}
