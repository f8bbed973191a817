import type { Clock } from "@ottla/host";
import type { LogDirectory } from "@ottla/log";
import { type ClusterImage, isRunningOut } from "@ottla/metadata";
import { pb, uuidToBytes } from "@ottla/protocol";
import type { Partitions } from "../partition/partitions.ts";

const REPORT_EVERY_MS = 5000;
/** While a balance runs or the disk is nearly full, the controllers need a recent report of its free space before they move a replica. */
const URGENT_REPORT_EVERY_MS = 1000;
const MAX_LISTED_LOGS = 100;

interface DiskUseSources {
  readonly image: ClusterImage;
  readonly directory: LogDirectory;
  readonly partitions: Partitions;
}

/**
 * Returns a function that supplies the disk usage for a heartbeat. The controllers use it to decide which broker has room for a replica.
 */
export function diskUseReporter(clock: Clock, { image, directory, partitions }: DiskUseSources): () => pb.DiskUse | undefined {
  let reportedMs = -Infinity;
  let report: pb.DiskUse | undefined;
  return () => {
    const { freeBytes, limitBytes, low } = directory.freeSpace;
    const isUrgent = low || isRunningOut(report) || image.balance?.phase === pb.Balance_Phase.RUNNING;
    if (clock.monotonicMs() < reportedMs + (isUrgent ? URGENT_REPORT_EVERY_MS : REPORT_EVERY_MS)) return undefined;
    reportedMs = clock.monotonicMs();
    const logs = partitions.all().map(({ topicId, index, log }) => ({ topicId, partition: index, sizeBytes: log.sizeBytes }));
    logs.sort((a, b) => b.sizeBytes - a.sizeBytes);
    report = {
      spareBytes: Math.max(0, freeBytes - limitBytes),
      limitBytes,
      logBytes: logs.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
      largestLogs: logs.slice(0, MAX_LISTED_LOGS).map((log) => ({ ...log, topicId: uuidToBytes(log.topicId) })),
      hasDamage: partitions.all().some(({ log }) => log.unreadableRanges.length > 0),
    };
    return report;
  };
}
