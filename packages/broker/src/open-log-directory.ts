import type { Disk, Host, Logger } from "@ottla/host";
import { LogDirectory } from "@ottla/log";
import { memoryBudget, type NodeConfig } from "@ottla/settings";

interface Options {
  readonly host: Host;
  readonly config: NodeConfig;
  readonly logger: Logger;
  readonly directory: string;
}

/** Opens a broker's log directory with the node's settings. */
export function openLogDirectory(
  { host, config, logger, directory }: Options,
  disk: Disk,
  onFatal: (error: Error) => void,
): Promise<LogDirectory> {
  return LogDirectory.open({
    disk,
    clock: host.clock,
    random: host.random,
    directory,
    cacheBytes: config.logCacheBytes,
    indexBytes: memoryBudget(config, "segmentIndexes"),
    maxOpenFiles: config.logOpenFilesMax,
    processFilesLimit: host.openFilesLimit,
    minFreeBytes: config.logMinFreeBytes,
    logger,
    onFatal,
  });
}
