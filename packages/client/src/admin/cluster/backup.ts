import { type pb, ProtocolError } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { requireGrpc } from "../require-grpc.ts";
import type { BackupDescription } from "./api.ts";

/** A change waits for up to one interval, and its upload may take another. With a short interval an upload gets at least this long. */
const MIN_UPLOAD_MS = 30_000;

export async function describeBackup(cluster: Cluster, limits: CallLimits): Promise<BackupDescription> {
  await requireGrpc(cluster, "describeBackup", limits);
  try {
    return toBackupDescription(await cluster.call("describeBackup", { case: "describeBackup", value: {} }, limits));
  } catch (cause) {
    // A broker of an older version responds to a call that it does not know with INVALID_REQUEST.
    if (!(cause instanceof ProtocolError) || cause.error !== "INVALID_REQUEST") throw cause;
    throw new ProtocolError("UNSUPPORTED_VERSION", "Cannot describe the backup: a node runs an Ottla without backups; upgrade all nodes", {
      cause,
    });
  }
}

function toBackupDescription(answer: pb.DescribeBackupAnswer): BackupDescription {
  const { enabled, intervalMs, lagMs, newestPointMs, oldestPointMs, problems, problemCount } = answer;
  return {
    ...answer,
    behind: problemCount > 0 || (enabled && lagMs > intervalMs + Math.max(intervalMs, MIN_UPLOAD_MS)),
    newestPointMs: newestPointMs === 0 ? null : newestPointMs,
    oldestPointMs: oldestPointMs === 0 ? null : oldestPointMs,
    problems: problems.map(({ topic, partition, nodeId, reason }) => ({
      topic: topic === "" ? null : topic,
      partition: partition < 0 ? null : partition,
      nodeId: nodeId < 0 ? null : nodeId,
      reason,
    })),
  };
}
