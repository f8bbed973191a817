import type { pb } from "@ottla/protocol";
import type { Context } from "../commands/context.ts";

/** Writes no records: the next active controller begins a new barrier. */
export function reportBackup({ backup, nodeId }: Context, command: pb.ReportBackupCommand): pb.ReportBackupReply {
  backup?.onReport(nodeId, command);
  return {};
}
