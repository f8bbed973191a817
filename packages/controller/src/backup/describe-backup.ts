import type { pb } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";
import { problem } from "./problems.ts";
import { lostProblems } from "./remote-damage.ts";

export const MAX_LISTED_PROBLEMS = 20;

export function describeBackup({ entry: { state }, config, backup }: Context): pb.DescribeBackupAnswer {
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
  const status = backup?.status() ?? null;
  const unreadable = `In ${tieredPartitions} of the partitions, records that tiering has removed from the disks cannot be read without remote.storage.url; set remote.storage.url to its previous value on every node, and restart the nodes`;
  const problems = status?.problems ?? [...(tieredPartitions === 0 ? [] : [problem(unreadable)]), ...lostProblems(state)];
  // The state remembers the times of restore points that the store may have lost.
  const points = status?.lacksNewestPoint === true ? null : state.backup;
  return {
    enabled: status !== null,
    url: status?.url ?? "",
    intervalMs: config.remoteBackupIntervalMs,
    retentionMs: config.remoteBackupRetentionMs,
    newestPointMs: points?.pointMs ?? 0,
    oldestPointMs: points?.oldestPointMs ?? 0,
    lagMs: status?.lagMs ?? 0,
    storedBytes: state.backup?.storedBytes ?? 0,
    remoteLogBytes,
    tieredBytes,
    tieredPartitions,
    problems: problems.slice(0, MAX_LISTED_PROBLEMS),
    problemCount: problems.length,
    warnings: [...(status?.warnings ?? [])],
    checkedMs: status?.checkedMs ?? 0,
    verifiedMs: status?.verifiedMs ?? 0,
    isWorking: status?.isWorking ?? false,
  };
}
