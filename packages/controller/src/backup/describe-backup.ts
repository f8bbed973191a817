import type { pb } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";

export function describeBackup({ entry: { state }, config }: Context): pb.DescribeBackupAnswer {
  let remoteLogBytes = 0;
  let tieredBytes = 0;
  let tieredPartitions = 0;
  for (const { upload, tiered } of state.remoteLogs.all()) {
    const bytes = upload?.sizeBytes ?? 0;
    remoteLogBytes += bytes;
    if (!tiered) continue;
    tieredBytes += bytes;
    tieredPartitions++;
  }
  return {
    enabled: config.remoteStorageUrl !== "",
    url: "",
    intervalMs: config.remoteBackupIntervalMs,
    retentionMs: config.remoteBackupRetentionMs,
    newestPointMs: state.backup?.pointMs ?? 0,
    oldestPointMs: state.backup?.oldestPointMs ?? 0,
    lagMs: 0,
    storedBytes: state.backup?.storedBytes ?? 0,
    remoteLogBytes,
    tieredBytes,
    tieredPartitions,
    problems: [],
    problemCount: 0,
  };
}
