import type { Clock, Disk, Logger, Random } from "@ottla/host";

export interface LogDirectoryOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  /** For the id of the directory and the salts of the journal. */
  readonly random: Random;
  /** The absolute path. The directory is created if it does not exist. */
  readonly directory: string;
  /** The memory for recent batches, shared by all logs of the directory. */
  readonly cacheBytes: number;
  /** The memory that the segment indexes of all logs may use together; 64 MiB by default. */
  readonly indexBytes?: number;
  /** How many segment files may be open at once. -1: a quarter of `processFilesLimit`, at least 1,000 and at most 4,000. */
  readonly maxOpenFiles: number;
  /** How many files and sockets the process may have open. Segment files use at most half of them. */
  readonly processFilesLimit?: number | undefined;
  /** The free space below which appends are refused. -1: 2 % of the file system, at least 8 MiB and at most 256 MiB. */
  readonly minFreeBytes: number;
  readonly logger: Logger;
  /**
   * Called when a sync failed. Acknowledged records are safe, but the process must restart, so that recovery finds out what the disk holds.
   */
  onFatal(error: Error): void;
  /** Whether an append to a full disk may use the space that is kept in reserve. Set it for the controllers' log, because deleting a topic
   * requires an append to that log. */
  readonly appendsMayUseReserve?: boolean;
}
