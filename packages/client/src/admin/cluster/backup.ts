import type { pb } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { requireExtensions } from "../require-extensions.ts";
import type { BackupDescription, BackupProblem } from "./api.ts";

/** A change waits for up to one interval, and its upload may take another. With a short interval an upload gets at least this long. */
const MIN_UPLOAD_MS = 30_000;

export async function describeBackup(cluster: Cluster, limits: CallLimits): Promise<BackupDescription> {
  await requireExtensions(cluster, "describeBackup", limits);
  return toBackupDescription(await cluster.call("describeBackup", { case: "describeBackup", value: {} }, limits));
}

/** @param name that of the method of `Admin`
 * @returns the offsets that were given up */
export async function alterBackup(
  cluster: Cluster,
  name: string,
  action: Partial<pb.AlterBackupCall>,
  limits: CallLimits,
): Promise<BackupProblem[]> {
  await requireExtensions(cluster, name, limits);
  const value = { repair: false, takeOver: false, takeOverWithLoss: false, acceptLoss: undefined, ...action };
  return (await cluster.call("alterBackup", { case: "alterBackup", value }, limits)).givenUp.map(toProblem);
}

function toBackupDescription({ isWorking, ...answer }: pb.DescribeBackupAnswer): BackupDescription {
  const { enabled, intervalMs, lagMs, newestPointMs, oldestPointMs, problems, problemCount, checkedMs, verifiedMs } = answer;
  return {
    ...answer,
    behind: problemCount > 0 || (enabled && lagMs > intervalMs + Math.max(intervalMs, MIN_UPLOAD_MS)),
    newestPointMs: newestPointMs === 0 ? null : newestPointMs,
    oldestPointMs: oldestPointMs === 0 ? null : oldestPointMs,
    problems: problems.map(toProblem),
    checkedMs: checkedMs === 0 ? null : checkedMs,
    verifiedMs: verifiedMs === 0 ? null : verifiedMs,
    working: isWorking,
  };
}

function toProblem({ topic, partition, nodeId, reason, offsets }: pb.BackupProblem): BackupProblem {
  return {
    topic: topic === "" ? null : topic,
    partition: partition < 0 ? null : partition,
    nodeId: nodeId < 0 ? null : nodeId,
    reason,
    offsets: offsets ?? null,
  };
}
