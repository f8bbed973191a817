import type { Clock } from "@ottla/host";
import type { LogDirectory } from "@ottla/log";
import type { ClusterImage } from "@ottla/metadata";
import { pb, uuidToBytes } from "@ottla/protocol";
import type { Partitions } from "../partition/partitions.ts";

const REPORT_EVERY_MS = 1000;
const MAX_LISTED_LOGS = 100;

interface DiskUseSources {
  readonly image: ClusterImage;
  readonly directory: LogDirectory;
  readonly partitions: Partitions;
}

/** Returns the function that gives a heartbeat its report. The controllers need reports only during a balance, to see which moves fit. */
export function diskUseReporter(clock: Clock, { image, directory, partitions }: DiskUseSources): () => pb.DiskUse | undefined {
  let nextReportMs = 0;
  return () => {
    if (image.balance?.phase !== pb.Balance_Phase.RUNNING || clock.monotonicMs() < nextReportMs) return undefined;
    nextReportMs = clock.monotonicMs() + REPORT_EVERY_MS;
    const { freeBytes, limitBytes } = directory.freeSpace;
    const logs = partitions.all().map(({ topicId, index, log }) => ({ topicId, partition: index, sizeBytes: log.sizeBytes }));
    logs.sort((a, b) => b.sizeBytes - a.sizeBytes);
    return {
      spareBytes: Math.max(0, freeBytes - limitBytes),
      limitBytes,
      logBytes: logs.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
      largestLogs: logs.slice(0, MAX_LISTED_LOGS).map((log) => ({ ...log, topicId: uuidToBytes(log.topicId) })),
      hasDamage: partitions.all().some(({ log }) => log.unreadableRanges.length > 0),
    };
  };
}
