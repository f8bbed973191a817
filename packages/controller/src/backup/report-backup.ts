import type { pb } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";

/** A report is kept only in memory. If the active controller changes, the next one begins a new barrier anyway. */
export function reportBackup({ backup, nodeId }: Context, command: pb.ReportBackupCommand): pb.ReportBackupReply {
  backup?.onReport(nodeId, command);
  return {};
}
