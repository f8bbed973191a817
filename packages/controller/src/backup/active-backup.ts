import type { Change } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";

export interface BackupStatus {
  readonly url: string;
  readonly lagMs: number;
  readonly problems: readonly pb.BackupProblem[];
}

/** What the active controller does about the backup during one leadership. */
export interface ActiveBackup {
  /** Null if no node is known to have remote.storage.url. */
  status(): BackupStatus | null;
  onReport(nodeId: number, command: pb.ReportBackupCommand): void;
  /** Why an upload must not be committed now; null if it may. */
  whyRejectUpload(nodeId: number, generation: number, change: pb.RemoteLogChange): string | null;
  onCommitted(index: number, changes: readonly Change[]): void;
  tick(nowMs: number): void;
  close(): void;
}
